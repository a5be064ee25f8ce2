//! A collection whose type and rules are drawn from the seed.

use serde_json::{Value, json};

use super::coverage::Feature;
use crate::dice::Dice;

/// A data type, and the way in which clients use the type.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Kind {
    #[default]
    Register,
    Document,
    Counter,
    /// A Counter with `min: 0`.
    Stock,
    Set,
    Map,
    RedisString,
    RedisSet,
    RedisCounter,
    Revisions,
    Text,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Placement {
    #[default]
    Anywhere,
    /// By key. With `unique`, all keys have the same home region.
    Home,
    /// By the unique field, so that one key can have several home regions.
    HomeByField,
    /// With `whenAway: WriteHere`.
    HomeOrHere,
    Majority,
}

/// What an administrator does to the collection during the fault.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Change {
    Truncate,
    DropAndDeclare,
    /// Declares another `writes.at`, and adds an index to Documents.
    Redeclare,
    Restore,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Collection {
    pub(super) number: usize,
    pub(super) kind: Kind,
    pub(super) placement: Placement,
    /// The collection's `expiresAfter`. For `Mixed`, clients set this TTL with every write.
    pub(super) ttl_ms: Option<u64>,
    pub(super) is_unique: bool,
    pub(super) keeps_siblings: bool,
    /// Whether clients delete keys and remove elements.
    pub(super) has_deletes: bool,
    pub(super) change: Option<Change>,
}

impl Kind {
    /// Whether a write replaces the key's value, instead of adding to the value.
    pub(super) fn is_single_valued(self) -> bool {
        matches!(self, Kind::Register | Kind::Document | Kind::RedisString)
    }

    pub(super) fn is_mixed(self) -> bool {
        matches!(
            self,
            Kind::RedisString | Kind::RedisSet | Kind::RedisCounter
        )
    }

    pub(super) fn is_counter(self) -> bool {
        matches!(self, Kind::Counter | Kind::RedisCounter)
    }

    pub(super) fn supports_redis(self) -> bool {
        self.supports_rules() && !matches!(self, Kind::Document | Kind::Stock)
    }

    pub(super) fn supports_rules(self) -> bool {
        !matches!(self, Kind::Revisions | Kind::Text)
    }
}

impl Collection {
    pub(super) fn draw(number: usize, dice: &mut Dice) -> Collection {
        use Kind::{
            Counter, Document, Map, RedisCounter, RedisSet, RedisString, Register, Revisions, Set,
            Stock, Text,
        };
        use Placement::{Anywhere, Home, HomeByField, HomeOrHere, Majority};
        let kind = *dice.pick(&[
            Register,
            Register,
            Document,
            Document,
            Document,
            Counter,
            Stock,
            Stock,
            Set,
            Map,
            RedisString,
            RedisSet,
            RedisCounter,
            Revisions,
            Text,
        ]);
        let plain = Collection {
            number,
            kind,
            ..Collection::default()
        };
        if !kind.supports_rules() {
            return plain;
        }
        let is_unique = kind == Document && !dice.one_in(3);
        let other = if is_unique { HomeByField } else { HomeOrHere };
        // Few collections are unique, so `HomeByField` needs a larger share of them.
        let home = if is_unique { HomeByField } else { Home };
        let changes = [
            Change::Truncate,
            Change::DropAndDeclare,
            Change::Redeclare,
            Change::Restore,
        ];
        Collection {
            placement: *dice.pick(&[
                Anywhere, Anywhere, Anywhere, Home, home, Majority, Majority, other,
            ]),
            ttl_ms: (kind != Stock && dice.one_in(3)).then(|| dice.between(2, 6) * 1000),
            is_unique,
            keeps_siblings: kind == Register && dice.one_in(3),
            has_deletes: kind != Stock && !dice.one_in(4),
            change: match kind {
                Stock => dice.one_in(4).then_some(Change::Redeclare),
                _ => dice.one_in(3).then(|| *dice.pick(&changes)),
            },
            ..plain
        }
    }

    pub(super) fn name(&self) -> String {
        format!("c{}", self.number)
    }

    pub(super) fn is_dropped(&self) -> bool {
        matches!(self.change, Some(Change::Truncate | Change::DropAndDeclare))
    }

    /// The placement, if it applies throughout the schedule.
    pub(super) fn fixed_placement(&self) -> Option<Placement> {
        (self.change != Some(Change::Redeclare)).then_some(self.placement)
    }

    pub(super) fn definition(&self) -> Value {
        let data_type = match self.kind {
            Kind::Stock => "Counter".into(),
            kind if kind.is_mixed() => "Mixed".into(),
            kind => format!("{kind:?}"),
        };
        let mut definition = json!({"name": self.name(), "type": data_type});
        let writes = match self.placement {
            Placement::Anywhere => None,
            Placement::Home if self.is_unique => {
                Some(json!({"at": "Home", "home": {"regions": ["us"]}}))
            }
            Placement::Home => Some(json!({"at": "Home"})),
            Placement::HomeByField => {
                Some(json!({"at": "Home", "home": {"by": "Field", "field": "/seat"}}))
            }
            Placement::HomeOrHere => Some(json!({"at": "Home", "whenAway": "WriteHere"})),
            Placement::Majority => Some(json!({"at": "Majority"})),
        };
        let index = json!([{"path": "/seat", "unique": self.is_unique}]);
        for (field, value) in [
            ("writes", writes),
            ("min", (self.kind == Kind::Stock).then(|| json!(0))),
            (
                "expiresAfter",
                self.ttl_ms
                    .filter(|_| !self.kind.is_mixed())
                    .map(|ms| json!(format!("{ms}ms"))),
            ),
            ("fields", (self.kind == Kind::Document).then_some(index)),
            (
                "conflicts",
                self.keeps_siblings
                    .then(|| json!({"policy": "KeepSiblings"})),
            ),
        ] {
            if let Some(value) = value {
                definition[field] = value;
            }
        }
        definition
    }

    /// The definition after [`Change::Redeclare`].
    pub(super) fn second_definition(&self) -> Value {
        let placement = match (self.placement, self.number % 2) {
            (Placement::Anywhere | Placement::Majority, 0) => Placement::Home,
            (Placement::Majority, _) | (_, 0) => Placement::Anywhere,
            _ => Placement::Majority,
        };
        let mut definition = Collection { placement, ..*self }.definition();
        if let Some(Value::Array(fields)) = definition.get_mut("fields") {
            fields.push(json!({"path": "/value"}));
        }
        definition
    }

    /// What an acknowledged write to this collection has exercised.
    pub(super) fn features(&self) -> impl Iterator<Item = Feature> {
        let data_type = match self.kind {
            Kind::Register => Feature::Register,
            Kind::Document => Feature::Document,
            Kind::Counter => Feature::Counter,
            Kind::Stock => Feature::Escrow,
            Kind::Set => Feature::Set,
            Kind::Map => Feature::Map,
            Kind::RedisString | Kind::RedisSet | Kind::RedisCounter => Feature::Mixed,
            Kind::Revisions => Feature::Revisions,
            Kind::Text => Feature::Text,
        };
        let placement = match self.placement {
            Placement::Anywhere => Feature::Anywhere,
            Placement::Home => Feature::Home,
            Placement::HomeByField => Feature::HomeByField,
            Placement::HomeOrHere => Feature::HomeOrHere,
            Placement::Majority => Feature::Majority,
        };
        [data_type, placement]
            .into_iter()
            .chain(self.is_unique.then_some(Feature::Unique))
            .chain(self.ttl_ms.map(|_| Feature::Expiry))
    }
}
