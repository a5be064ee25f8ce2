//! Collections: from their documents, or from the admin API's list, to declarations.

use std::collections::BTreeMap;

use super::collection::{CollectionSpec, ConflictsSpec, DataType, Policy};
use super::collection_rules::ResolutionSpec;
use super::declare_rules::{self, Names};
use super::declared::{DeclaredCollection, DeclaredConflicts, DeclaredPolicy};
use super::definition::CollectionDefinition;
use super::error::{Fault, ManifestError, Place, Report};
use super::names::{CollectionName, RegionName};
use super::object::Document;
use super::regions::StoreDocument;

/// A document of kind Collection.
pub(crate) type CollectionDocument = Document<CollectionName, CollectionSpec>;

/// Checks the admin API's list as a manifest's collections are checked.
///
/// # Errors
/// Every fault, under a field such as `collections[1].conflicts.origins[0]`.
pub fn declare_collections(
    settings: &[impl Clone + Into<CollectionDefinition>],
    regions: &[RegionName],
) -> Result<Vec<DeclaredCollection>, Vec<ManifestError>> {
    let mut report = Report::default();
    let (place, mut declared) = (Place::default(), Vec::<DeclaredCollection>::new());
    let definitions: Vec<CollectionDefinition> = settings.iter().cloned().map(Into::into).collect();
    let documents: Vec<_> = definitions
        .iter()
        .filter(|one| one.data_type.can_be_referenced())
        .map(|one| one.name.clone())
        .collect();
    for (index, definition) in definitions.iter().enumerate() {
        let name = &definition.name;
        if declared.iter().any(|known| known.name == *name) {
            let first = Place {
                object: Some("this list".to_owned()),
                ..Place::default()
            };
            let fault = Fault::CollectionTwice {
                name: name.clone(),
                first,
            };
            report.add(&place, format!("collections[{index}].name"), fault);
        }
        let (collection, faults) = definition.declare(Names {
            regions: Some(regions),
            documents: &documents,
        });
        for (field, fault) in faults {
            report.add(&place, format!("collections[{index}].{field}"), fault);
        }
        declared.push(collection);
    }
    if report.errors.is_empty() {
        Ok(declared)
    } else {
        Err(report.errors)
    }
}

/// Checks collections among each other and against the store, if it could be read.
pub(crate) fn declare(
    documents: &[CollectionDocument],
    store: Option<&StoreDocument>,
    report: &mut Report,
) -> Vec<DeclaredCollection> {
    let regions: Option<Vec<RegionName>> = store
        .filter(|store| store.is_counted("spec.regions"))
        .map(|store| {
            store
                .object
                .spec
                .regions
                .iter()
                .map(|region| region.name.clone())
                .collect()
        });
    let targets: Vec<_> = documents
        .iter()
        .filter(|one| one.object.spec.data_type.can_be_referenced())
        .map(|one| named(one).0.clone())
        .collect();
    let mut first_places = BTreeMap::<&CollectionName, &Place>::new();
    let mut declared = Vec::new();
    for document in documents {
        let (name, field) = named(document);
        if let Some(first) = first_places.get(name) {
            let fault = Fault::CollectionTwice {
                name: name.clone(),
                first: (*first).clone(),
            };
            report.add(&document.place, field, fault);
        }
        first_places.entry(name).or_insert(&document.place);
        if let Some(store) = store {
            check_store(document, store, report);
        }
        declared.push(declare_one(
            document,
            Names {
                regions: regions.as_deref(),
                documents: &targets,
            },
            report,
        ));
    }
    declared
}

/// A collection's name in its store, and the field that says it.
fn named(document: &CollectionDocument) -> (&CollectionName, &'static str) {
    let object = &document.object;
    match &object.spec.name {
        Some(name) => (name, "spec.name"),
        None => (&object.metadata.name, "metadata.name"),
    }
}

fn check_store(document: &CollectionDocument, store: &StoreDocument, report: &mut Report) {
    let (found, expected) = (
        &document.object.spec.store_ref.name,
        &store.object.metadata.name,
    );
    if found != expected {
        let fault = Fault::OtherStore {
            found: found.clone(),
            expected: expected.clone(),
        };
        report.add(&document.place, "spec.storeRef.name", fault);
    }
    if document.object.metadata.namespace != store.object.metadata.namespace {
        let expected = match &store.object.metadata.namespace {
            Some(namespace) => format!("namespace {namespace}"),
            None => "no namespace".to_owned(),
        };
        report.add(
            &document.place,
            "metadata.namespace",
            Fault::OtherNamespace { expected },
        );
    }
}

fn declare_one(
    document: &CollectionDocument,
    names: Names<'_>,
    report: &mut Report,
) -> DeclaredCollection {
    let (declared, faults) = document
        .object
        .spec
        .definition(named(document).0.clone())
        .declare(names);
    for (field, fault) in faults {
        // What could not be read was told already, and the rest may only follow from it.
        let block = field.split(['.', '[']).next().unwrap_or_default();
        if document.is_intact(&format!("spec.{block}")) {
            report.add(&document.place, format!("spec.{field}"), fault);
        }
    }
    declared
}

impl CollectionDefinition {
    /// What it declares, which counts only if there are no faults; and those, each with its field.
    #[must_use]
    pub fn declare(&self, names: Names<'_>) -> (DeclaredCollection, Vec<(String, Fault)>) {
        let built_in = self.conflicts.as_ref().map(ResolutionSpec::built_in);
        let (conflicts, of_conflicts) =
            declare_conflicts(self.data_type, built_in.as_ref(), names.regions);
        let (rules, of_rules) = declare_rules::declare(self, names);
        let faults = of_conflicts
            .into_iter()
            .map(|(field, fault)| (format!("conflicts.{field}"), fault))
            .chain(of_rules);
        (
            DeclaredCollection {
                name: self.name.clone(),
                data_type: self.data_type,
                conflicts,
                rules,
            },
            faults.collect(),
        )
    }
}

/// What is declared, and the faults with their fields. `regions` is absent when they could not be read.
fn declare_conflicts(
    data_type: DataType,
    spec: Option<&ConflictsSpec>,
    regions: Option<&[RegionName]>,
) -> (DeclaredConflicts, Vec<(String, Fault)>) {
    let Some(ConflictsSpec {
        policy,
        origins,
        update_delete,
    }) = spec
    else {
        return Default::default();
    };
    let mut faults = Vec::new();
    if data_type.merges() {
        let given = [
            ("policy", policy.is_some()),
            ("origins", origins.is_some()),
            ("updateDelete", update_delete.is_some()),
        ];
        for (field, _) in given.into_iter().filter(|(_, is_given)| *is_given) {
            faults.push((field.to_owned(), Fault::PolicyOnMergingType { data_type }));
        }
        return (DeclaredConflicts::default(), faults);
    }
    let origins_given = origins.as_deref().unwrap_or_default();
    let policy = match policy.unwrap_or_default() {
        Policy::OriginPriority => {
            faults.extend(check_origins(origins_given, regions));
            DeclaredPolicy::OriginPriority {
                origins: origins_given.to_vec(),
            }
        }
        other => {
            if origins.is_some() {
                faults.push(("origins".to_owned(), Fault::OriginsUnused));
            }
            if other == Policy::KeepSiblings {
                DeclaredPolicy::KeepSiblings
            } else {
                DeclaredPolicy::LastWriterWins
            }
        }
    };
    (
        DeclaredConflicts {
            policy,
            update_delete: update_delete.unwrap_or_default(),
        },
        faults,
    )
}

fn check_origins(origins: &[RegionName], regions: Option<&[RegionName]>) -> Vec<(String, Fault)> {
    if origins.is_empty() {
        return vec![("policy".to_owned(), Fault::OriginsMissing)];
    }
    let mut faults = Vec::new();
    for (index, name) in origins.iter().enumerate() {
        let field = format!("origins[{index}]");
        if origins[..index].contains(name) {
            faults.push((field, Fault::OriginTwice { name: name.clone() }));
        } else if let Some(known) = regions.filter(|regions| !regions.contains(name)) {
            faults.push((
                field,
                Fault::OriginUnknown {
                    name: name.clone(),
                    known: known.to_vec(),
                },
            ));
        }
    }
    faults
}
