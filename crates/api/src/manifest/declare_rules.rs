//! Checks the rules of a collection, and says what would fit where they make no sense.

use std::sync::Arc;

use atoll_core::collection::Rules;
use atoll_core::field::{Field, FieldType};
use atoll_core::generated::{IdRange, Ids};
use atoll_core::home::{self, Homes};
use atoll_core::{Path, expiry};

use super::collection::{CollectionDeletionPolicy, DataType, DatabaseAdmins, DeletedContent};
use super::collection_rules::{
    Deletes, HomeBy, HomeSpec, IdKind, IdsSpec, PolicyKind, RangeSpec, ResolutionSpec, WhenAway,
    WritesAt, WritesSpec,
};
use super::decode::DecodeFault;
use super::definition::CollectionDefinition;
use super::error::{Fault, list};
use super::field::FieldDefinition;
use super::names::{CollectionName, RegionName};
use super::time_span::TimeSpan;

const FIELDS_MAX: usize = 32;
const RANGES_MAX: usize = 64;
const POINTER_BYTES_MAX: usize = 256;
const SOURCE_BYTES_MAX: usize = 64 << 10;
/// Also what stands between a region's name and its number.
const SEPARATOR: &str = "-";

/// What rules may name.
#[derive(Clone, Copy, Debug)]
pub struct Names<'a> {
    /// The store's regions; `None` when they could not be read.
    pub regions: Option<&'a [RegionName]>,
    /// Its collections of type Document.
    pub documents: &'a [CollectionName],
}

struct Check<'a> {
    names: Names<'a>,
    data_type: DataType,
    faults: Vec<(String, Fault)>,
}

/// The rules, and the faults with their fields.
pub(super) fn declare(
    definition: &CollectionDefinition,
    names: Names<'_>,
) -> (Rules, Vec<(String, Fault)>) {
    let CollectionDefinition {
        name: _,
        data_type,
        conflicts,
        writes,
        deletes,
        ids,
        expires_after,
        deletion_policy,
        deleted_content,
        database_admins,
        min,
        ..
    } = definition.clone();
    let mut check = Check {
        names,
        data_type,
        faults: Vec::new(),
    };
    let (conflicts, writes) = (conflicts.unwrap_or_default(), writes.unwrap_or_default());
    let rules = Rules {
        fields: check.fields(definition.field_definitions().unwrap_or_default()),
        writes_when_away: writes.when_away == Some(WhenAway::WriteHere),
        by_majority: writes.at == Some(WritesAt::Majority),
        has_minimum: min.is_some(),
        homes: check.homes(writes),
        has_soft_deletes: deletes == Some(Deletes::Soft),
        ids: check.ids(ids.unwrap_or_default()),
        expires_after_ms: expires_after.map(TimeSpan::as_millis),
        is_dropped_with_object: deletion_policy == Some(CollectionDeletionPolicy::Delete),
        keeps_deleted_content: deleted_content == Some(DeletedContent::Keep),
        protects_databases: database_admins == Some(DatabaseAdmins::Administrators),
        keeps_base: conflicts.base == Some(true),
        merge: check.merge(conflicts),
    };
    check.refuse_if(
        !data_type.in_core().has_plain_keys() && (rules.homes.is_some() || rules.by_majority),
        "writes.at",
        &format!(
            "not supported for type {}, which accepts writes in every region: remove this field",
            data_type.name()
        ),
    );
    check.refuse_if(
        rules
            .expires_after_ms
            .is_some_and(|ms| !(1..=expiry::AFTER_MS_MAX).contains(&ms)),
        "expiresAfter",
        "must be greater than zero and at most 100 years, such as 30m",
    );
    if let Some(Err(why)) = expires_after.map(|_| expiry::check_type(data_type.into())) {
        check.refuse_if(true, "expiresAfter", &why.to_string());
    }
    check.refuse_if(
        database_admins.is_some() && data_type != DataType::Revisions,
        "databaseAdmins",
        "only supported for type Revisions: remove this field",
    );
    check.refuse_if(
        deleted_content.is_some() && data_type != DataType::Text,
        "deletedContent",
        "only supported for type Text: remove this field",
    );
    check.refuse_if(
        expires_after.is_some() && data_type == DataType::Mixed,
        "expiresAfter",
        "not supported for type Mixed: remove this field, and set a TTL with EXPIRE or SET with EX",
    );
    check.minimum(min, expires_after.is_some());
    check.needs_documents(rules.has_soft_deletes, "deletes");
    check.refuse_if(!numbers_stay_at_home(&rules), "ids.type", "a numbered key could be generated outside its home region: use type Region with home.by Prefix, or home.by Field, or a single home region, or type UUID");
    (rules, check.faults)
}

fn numbers_stay_at_home(Rules { homes, ids, .. }: &Rules) -> bool {
    homes
        .as_ref()
        .filter(|homes| *ids != Ids::Uuid && homes.regions.len() != 1)
        .is_none_or(|homes| match &homes.by {
            home::HomeBy::Key => false,
            home::HomeBy::Prefix(separator) => *ids == Ids::Region && separator == SEPARATOR,
            home::HomeBy::Field(_) => true,
        })
}

impl Check<'_> {
    fn refuse_if(&mut self, is_wrong: bool, field: &str, message: &str) {
        if is_wrong {
            self.faults.push((
                field.to_owned(),
                DecodeFault::Invalid {
                    message: message.to_owned(),
                }
                .into(),
            ));
        }
    }

    fn needs_documents(&mut self, is_given: bool, field: &str) {
        let message = format!(
            "only supported for type Document, but the collection has type {}: remove this field",
            self.data_type.name()
        );
        self.refuse_if(
            is_given && self.data_type != DataType::Document,
            field,
            &message,
        );
    }

    fn minimum(&mut self, min: Option<i64>, expires: bool) {
        let Some(min) = min else { return };
        let is_counter = self.data_type == DataType::Counter;
        self.refuse_if(
            !is_counter,
            "min",
            "only supported for type Counter: remove this field",
        );
        self.refuse_if(
            min != 0,
            "min",
            "the only supported minimum is 0: use 0, and offset your values",
        );
        self.refuse_if(
            expires,
            "expiresAfter",
            "a Counter with a minimum cannot expire: remove min or expiresAfter",
        );
    }

    fn region(&mut self, name: RegionName, field: String) -> atoll_core::RegionName {
        if let Some(known) = self.names.regions.filter(|known| !known.contains(&name)) {
            self.faults.push((
                field,
                Fault::OriginUnknown {
                    name: name.clone(),
                    known: known.to_vec(),
                },
            ));
        }
        name.into()
    }

    fn path(&mut self, pointer: &str, field: &str) -> Path {
        let path = Path::from_pointer(pointer).filter(|_| pointer.len() <= POINTER_BYTES_MAX);
        self.refuse_if(path.is_none(), field, &format!("must be a JSON Pointer of at most {POINTER_BYTES_MAX} bytes, such as /email or /address/city"));
        path.unwrap_or_default()
    }

    fn fields(&mut self, specs: Vec<FieldDefinition>) -> Vec<Field> {
        let has_revisions = self.data_type == DataType::Revisions;
        self.needs_documents(!specs.is_empty() && !has_revisions, "fields");
        self.refuse_if(
            specs.len() > FIELDS_MAX,
            "fields",
            &format!("too many indexed fields: declare at most {FIELDS_MAX}"),
        );
        let mut fields = Vec::<Field>::new();
        for (
            n,
            FieldDefinition {
                path,
                unique,
                references,
                enforce,
                kind,
                required,
                each,
                then,
            },
        ) in specs.into_iter().take(FIELDS_MAX).enumerate()
        {
            self.refuse_if(
                has_revisions && (unique.is_some() || references.is_some() || enforce.is_some()),
                &format!("fields[{n}]"),
                "type Revisions does not support constraints, because offline writes are never rejected: set only path",
            );
            let at = format!("fields[{n}].path");
            let path = self.path(&path, &at);
            let lies_in = |inner: &Path, outer: &Path| {
                !outer.is_root() && inner.as_bytes().starts_with(outer.as_bytes())
            };
            let is_twice = fields
                .iter()
                .any(|other| lies_in(&path, &other.path) || lies_in(&other.path, &path));
            self.refuse_if(
                is_twice,
                &at,
                "this field, or a parent or child of it, is already declared: remove one",
            );
            if let Some(target) = &references {
                let message = format!(
                    "{target} is not a collection of type Document: declare it, or use one of {}",
                    list(self.names.documents)
                );
                self.refuse_if(
                    !self.names.documents.contains(target),
                    &format!("fields[{n}].references"),
                    &message,
                );
            }
            let then = then.map(|then| self.path(&then, &format!("fields[{n}].then")));
            let field = Field {
                kind: kind.map(Into::into),
                is_required: required == Some(true),
                has_elements: each == Some(true),
                then,
                path,
                is_unique: unique == Some(true),
                references: references.map(Into::into),
                is_enforced: enforce != Some(false),
            };
            self.typed(&field, &format!("fields[{n}]"));
            fields.push(field);
        }
        fields
    }

    fn typed(&mut self, field: &Field, at: &str) {
        let overlaps = |then: &Path| {
            let (first, second) = (field.path.as_bytes(), then.as_bytes());
            !then.is_root() && (first.starts_with(second) || second.starts_with(first))
        };
        let is_text = field.kind.is_none_or(|kind| kind == FieldType::String);
        for (is_wrong, part, message) in [
            (
                self.data_type == DataType::Revisions && field.is_typed(),
                "",
                "type Revisions is queried with _find and does not support index options or constraints: set only path",
            ),
            (
                field.has_elements && field.constraints().next().is_some(),
                ".each",
                "constraints on array elements are not supported: remove unique and references, or remove each",
            ),
            (
                field.is_required && !field.is_enforced,
                ".required",
                "has no effect with `enforce: false`: remove one of the two",
            ),
            (
                field.references.is_some() && !is_text,
                ".type",
                "a foreign key must be a string: use type String, or remove type",
            ),
            (
                field.then.as_ref().is_some_and(overlaps),
                ".then",
                "must not be the indexed field or its parent or child: choose another field",
            ),
        ] {
            self.refuse_if(is_wrong, &format!("{at}{part}"), message);
        }
    }

    fn homes(
        &mut self,
        WritesSpec {
            at,
            home,
            when_away,
        }: WritesSpec,
    ) -> Option<Homes> {
        if at != Some(WritesAt::Home) {
            self.refuse_if(
                home.is_some() || when_away.is_some(),
                "writes.at",
                "home and whenAway require `at: Home`: set it, or remove both fields",
            );
            return None;
        }
        let HomeSpec {
            by,
            separator,
            field,
            regions,
        } = home.unwrap_or_default();
        self.refuse_if(
            separator.is_some() && by != Some(HomeBy::Prefix),
            "writes.home.separator",
            "requires `by: Prefix`: set it, or remove this field",
        );
        self.refuse_if(
            separator.as_deref() == Some(""),
            "writes.home.separator",
            "must not be empty: use a separator such as \"-\"",
        );
        self.refuse_if(
            field.is_some() && by != Some(HomeBy::Field),
            "writes.home.field",
            "requires `by: Field`: set it, or remove this field",
        );
        self.refuse_if(
            regions.as_ref().is_some_and(Vec::is_empty),
            "writes.home.regions",
            "must not be empty: list a region, or omit this field to use all regions",
        );
        self.needs_documents(by == Some(HomeBy::Field), "writes.home.by");
        let by = match by {
            None | Some(HomeBy::Key) => home::HomeBy::Key,
            Some(HomeBy::Prefix) => {
                home::HomeBy::Prefix(separator.unwrap_or_else(|| SEPARATOR.to_owned()))
            }
            Some(HomeBy::Field) => {
                home::HomeBy::Field(self.path(&field.unwrap_or_default(), "writes.home.field"))
            }
        };
        let regions = regions.into_iter().flatten().enumerate();
        let mut regions: Vec<_> = regions
            .map(|(n, name)| self.region(name, format!("writes.home.regions[{n}]")))
            .collect();
        regions.sort_unstable();
        regions.dedup();
        Some(Homes { by, regions })
    }

    fn ids(&mut self, IdsSpec { kind, ranges }: IdsSpec) -> Ids {
        let is_put = matches!(self.data_type, DataType::Register | DataType::Document);
        self.refuse_if(
            kind.is_some() && !is_put,
            "ids",
            "generated keys are only supported for types Register and Document: remove this field",
        );
        self.refuse_if(
            ranges.is_some() && kind != Some(IdKind::Range),
            "ids.ranges",
            "requires `type: Range`: set it, or remove this field",
        );
        match kind {
            None | Some(IdKind::Uuid) => Ids::Uuid,
            Some(IdKind::Region) => Ids::Region,
            Some(IdKind::Range) => Ids::Ranges(self.ranges(&ranges.unwrap_or_default())),
        }
    }

    fn ranges(&mut self, specs: &[RangeSpec]) -> Vec<IdRange> {
        self.refuse_if(
            !(1..=RANGES_MAX).contains(&specs.len()),
            "ids.ranges",
            &format!(
                "must list 1 to {RANGES_MAX} ranges such as {{region: eu, from: 1, to: 1000000}}"
            ),
        );
        let mut ranges = Vec::new();
        for (n, RangeSpec { region, from, to }) in specs.iter().take(RANGES_MAX).enumerate() {
            let at = format!("ids.ranges[{n}]");
            self.refuse_if(
                !(1..=*to).contains(from),
                &at,
                "`from` must be at least 1 and no greater than `to`",
            );
            if let Some(other) = specs[..n]
                .iter()
                .find(|other| other.from <= *to && *from <= other.to)
            {
                self.refuse_if(
                    true,
                    &at,
                    &format!(
                        "overlaps the range {} to {} of {}: start above {1}",
                        other.from, other.to, other.region
                    ),
                );
            }
            ranges.push(IdRange {
                region: self.region(region.clone(), format!("{at}.region")),
                from: from.cast_unsigned(),
                to: to.cast_unsigned(),
            });
        }
        ranges
    }

    fn merge(
        &mut self,
        ResolutionSpec {
            policy,
            merge,
            base,
            ..
        }: ResolutionSpec,
    ) -> Option<Arc<str>> {
        let is_custom = policy == Some(PolicyKind::Custom);
        self.refuse_if(
            base.is_some() && self.data_type.merges(),
            "conflicts.base",
            "this data type merges automatically: remove this field",
        );
        self.refuse_if(
            is_custom && merge.is_none(),
            "conflicts.policy",
            "policy Custom requires a merge function: add merge.source",
        );
        self.refuse_if(
            !is_custom && merge.is_some(),
            "conflicts.merge",
            "requires `policy: Custom`: set it, or remove this field",
        );
        let source = merge?.source;
        self.refuse_if(
            source.len() > SOURCE_BYTES_MAX,
            "conflicts.merge.source",
            &format!("the merge function is too long: shorten it to {SOURCE_BYTES_MAX} bytes"),
        );
        Some(source.into())
    }
}
