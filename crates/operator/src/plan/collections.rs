//! What each region is to be told of its collections.
//!
//! The type of a collection is a fact of the store: it never changes, and a region that comes later gets the same. So a
//! region keeps the types that it has, and learns those that are new to it from the others, whatever is declared by now.

use atoll_api::http::DefinitionList;
use atoll_api::manifest::{
    CollectionDefinition, CollectionDeletionPolicy, DataType, DeclaredRegion, RegionName,
};

use super::{Chore, World};
use crate::observe::{NodeReport, Observed};

/// What a region is to be told of collections. What it has and nobody declares any more stays: there is data in it.
pub(super) fn declaring(world: &World<'_>, region: &DeclaredRegion) -> Option<Chore> {
    let seen = world.seen(&region.name).filter(|seen| seen.is_active())?;
    let said = seen.said()?;
    let declared = &world.declared.collections;
    let is_declared =
        |has: &&CollectionDefinition| declared.iter().any(|wanted| wanted.name == has.name);
    let left = said.collections.iter().filter(|has| !is_declared(has));
    let settled = declared
        .iter()
        .map(|wanted| taken(wanted, said, world.observed))
        .filter(|wanted| said.knows(wanted.data_type) || said.collection(&wanted.name).is_some());
    let mut wanted: Vec<_> = settled.chain(left).cloned().collect();
    wanted.sort_by(|a, b| a.name.as_str().cmp(b.name.as_str()));
    let mut has = said.collections.clone();
    has.sort_by(|a, b| a.name.as_str().cmp(b.name.as_str()));
    (has != wanted && said.leader.is_some()).then(|| Chore::PutCollections {
        region: region.name.clone(),
        collections: DefinitionList {
            collections: wanted,
        },
    })
}

/// What a region is to have in place of what is declared: the same, unless the store has another type.
fn taken<'a>(
    wanted: &'a CollectionDefinition,
    said: &'a NodeReport,
    observed: &'a Observed,
) -> &'a CollectionDefinition {
    let known = said.collection(&wanted.name).or_else(|| {
        let others = observed.answering();
        // One that goes with its object is being dropped, and must not come back.
        let mut others = others.filter_map(|(_, other)| other.collection(&wanted.name));
        others.find(|other| other.deletion_policy != Some(CollectionDeletionPolicy::Delete))
    });
    known
        .filter(|known| known.data_type != wanted.data_type)
        .unwrap_or(wanted)
}

/// The first region that has a collection with another type than is declared, and which.
pub(crate) fn of_other_type<'a>(
    wanted: &CollectionDefinition,
    observed: &'a Observed,
) -> Option<(&'a RegionName, DataType)> {
    observed.answering().find_map(|(region, said)| {
        let has = said.collection(&wanted.name)?;
        (has.data_type != wanted.data_type).then_some((region, has.data_type))
    })
}

#[cfg(test)]
mod tests {
    use atoll_api::manifest::DataType;

    use super::super::scenarios::{STORE, at_rest, declared, world};
    use super::super::{Chore, plan};

    /// What each region is told: its name, and the types of its collections.
    fn told(eu: &str, us: &str) -> Vec<(String, Vec<DataType>)> {
        let collection = |name: &str| {
            format!(
                "---\napiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: {{ name: {name} }}\n\
                 spec: {{ storeRef: {{ name: shop }}, type: Set }}\n"
            )
        };
        let store = format!("{STORE}{}{}", collection("pages"), collection("tags"));
        let mut text = at_rest();
        for has in [eu, us] {
            let has = format!("isConverged: yes, it is\n      collections: [{has}]");
            text = text.replacen("isConverged: true", &has, 1);
        }
        let text = text.replace("yes, it is", "true");
        let chores = plan(&declared(&store), &world(&text)).chores.into_iter();
        let told = chores.filter_map(|chore| match chore {
            Chore::PutCollections {
                region,
                collections,
            } => {
                let all = collections.collections.iter().map(|c| c.data_type);
                Some((region.to_string(), all.collect()))
            }
            _ => None,
        });
        told.collect()
    }

    /// Caught: a collection that was deleted and made again with another type. The regions kept the old one, and one that
    /// was added later took the new one: they differed for ever. No other new collection was declared meanwhile.
    #[test]
    fn a_region_takes_the_types_that_the_store_has_and_others_go_on() {
        let (register, set) = (DataType::Register, DataType::Set);
        let old = "{name: pages, type: Register}";
        let both = vec![register, set];
        let expected = [("eu".to_owned(), both.clone()), ("us".to_owned(), both)];
        assert_eq!(told(old, ""), expected);
        assert_eq!(told(old, old), expected);
        let new = vec![set, set];
        let expected = [("eu".to_owned(), new.clone()), ("us".to_owned(), new)];
        assert_eq!(told("", ""), expected);
    }
}
