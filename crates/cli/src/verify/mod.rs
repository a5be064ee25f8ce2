//! Proof that regions are equal at a vector, or the names of what differs.
//!
//! First all regions must have the same entries (`agree`); then every key's answer (`keys`) and the
//! ledger (`ledger`) are compared. Writes that go on meanwhile make regions differ for a moment, so what
//! looks different is looked at again once the regions agree. Last, the nodes compare what they have stored (`nodes`).

mod agree;
mod keys;
mod ledger;
mod nodes;

use std::time::Duration;

use atoll_api::http::Vector;
use serde::Serialize;

use crate::failure::Failure;
use crate::output;
use crate::target::Place;
use crate::wording;
pub(crate) use agree::agree;

/// Differences that are named; more are only counted.
const NAMED_MAX: usize = 100;

/// What was compared, and what differs.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Verdict {
    /// The regions.
    pub(crate) regions: Vec<String>,
    /// Members of the store that were left out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_compared: Vec<String>,
    /// What all of them had when the comparison began.
    pub(crate) vector: Vector,
    /// By collection.
    pub(crate) collections: Vec<Compared>,
    /// Rows of the ledger, in the first region.
    pub(crate) ledger_rows: u64,
    /// The stored slots, where the nodes could compare them.
    #[serde(skip_serializing_if = "Option::is_none")]
    stored: Option<nodes::Stored>,
    /// Why the nodes could not compare them before the timeout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stored_error: Option<String>,
    /// How many keys and rows differ.
    pub(crate) different: u64,
    /// The first of them.
    pub(crate) differences: Vec<Difference>,
}

/// One collection.
#[derive(Debug, Serialize)]
pub(crate) struct Compared {
    pub(crate) collection: String,
    pub(crate) keys: u64,
    pub(crate) different: u64,
    /// A key is too large to read. From its page on, only the stored records are compared.
    #[serde(rename = "tooLarge", skip_serializing_if = "std::ops::Not::not")]
    too_large: bool,
}

/// Something that is not the same everywhere.
#[derive(Debug, Serialize)]
pub(crate) struct Difference {
    /// The collection, or `ledger`.
    pub(crate) place: String,
    /// The key, or the row's id.
    pub(crate) name: String,
    /// Region → what it has, in short.
    pub(crate) seen: Vec<(String, String)>,
}

/// Compares all regions, of one collection or of all.
pub(crate) async fn verify(
    places: &[Place],
    collection: Option<&str>,
    patience: Duration,
) -> Result<Verdict, Failure> {
    let statuses = agree(places, patience).await?;
    let Some(first) = statuses.first() else {
        return Err(Failure::usage(
            "cannot verify the store: no region was found",
        ));
    };
    // The client omits a collection whose type it does not know.
    let unknown_type = places
        .iter()
        .flat_map(|place| place.client.unknown_values())
        .find(|unknown| unknown.enum_name == "DataType");
    if let (None, Some(unknown)) = (collection, unknown_type) {
        return Err(Failure::new(format!(
            "cannot verify all collections: this CLI does not know the type {:?}",
            unknown.value
        ))
        .help("upgrade the CLI, or verify one collection at a time"));
    }
    let mut verdict = Verdict {
        regions: statuses
            .iter()
            .map(|status| status.region.clone())
            .collect(),
        not_compared: Vec::new(),
        vector: first.vector.clone(),
        collections: Vec::new(),
        ledger_rows: 0,
        stored: None,
        stored_error: None,
        different: 0,
        differences: Vec::new(),
    };
    let names = first.collections.iter().map(|known| known.name.as_str());
    for name in names.filter(|name| collection.is_none_or(|wanted| *name == wanted)) {
        let (compared, differences) = keys::compare(places, name, patience).await?;
        verdict.collections.push(compared);
        verdict.take(differences);
    }
    if verdict.collections.is_empty() && collection.is_some() {
        let known: Vec<_> = first
            .collections
            .iter()
            .map(|known| known.name.as_str())
            .collect();
        return Err(Failure::usage(format!(
            "collection {} not found",
            collection.unwrap_or_default()
        ))
        .help(format!("available collections: {}", known.join(", "))));
    }
    let (rows, differences) = ledger::compare(places, collection, &statuses, patience).await?;
    verdict.ledger_rows = rows;
    verdict.take(differences);
    if let Some(place) = places.first() {
        match nodes::compare(&place.client, collection, patience).await? {
            nodes::Outcome::Compared(stored, differences) => {
                verdict.stored = Some(stored);
                // What reads show differently is told already.
                if verdict.different == 0 {
                    verdict.take(differences);
                }
            }
            nodes::Outcome::Skipped => {}
            nodes::Outcome::Failed(error) => verdict.stored_error = Some(error),
        }
    }
    let has_all_records = verdict
        .stored
        .as_ref()
        .is_some_and(|stored| stored.silent.is_empty());
    if !has_all_records
        && verdict.stored_error.is_none()
        && verdict.collections.iter().any(|one| one.too_large)
    {
        verdict.stored_error = Some(
            "a key that is too large to read requires the stored records of every region"
                .to_owned(),
        );
    }
    Ok(verdict)
}

impl Verdict {
    fn take(&mut self, differences: Vec<Difference>) {
        self.different += differences.len() as u64;
        let room = NAMED_MAX.saturating_sub(self.differences.len());
        self.differences.extend(differences.into_iter().take(room));
    }

    /// For people.
    pub(crate) fn table(&self) -> String {
        let rows: Vec<_> = self
            .collections
            .iter()
            .map(
                |Compared {
                     collection,
                     keys,
                     different,
                     too_large: _,
                 }| {
                    [
                        collection.clone(),
                        wording::count(*keys),
                        wording::count(*different),
                    ]
                },
            )
            .collect();
        let regions = self.regions.join(", ");
        let mut text = output::table(["COLLECTION", "KEYS", "DIFFERENT"], &rows);
        text.push_str(&format!(
            "\n\nLedger: {}.\n",
            wording::counted(self.ledger_rows, "row", "rows")
        ));
        if let Some(nodes::Stored {
            nodes,
            slots,
            silent,
        }) = &self.stored
        {
            text.push_str(&format!(
                "Stored: {} on {}.\n",
                wording::counted(*slots, "record", "records"),
                nodes.join(", ")
            ));
            for region in silent {
                text.push_str(&format!("? Stored records not compared: {region}\n"));
            }
        }
        for one in self.collections.iter().filter(|one| one.too_large) {
            text.push_str(&format!("? Responses compared only in part: {} has a key that is too large for a node to read\n", one.collection));
        }
        if let Some(error) = &self.stored_error {
            text.push_str(&format!("? Stored records not compared: {error}\n"));
        }
        for Difference { place, name, seen } in &self.differences {
            text.push_str(&format!("✗ {place} {}\n", wording::visible(name)));
            for (region, seen) in seen {
                text.push_str(&format!("    {region}: {}\n", wording::short(seen, 100)));
            }
        }
        if !self.not_compared.is_empty() {
            text.push_str(&format!(
                "? Not compared: {}\n",
                self.not_compared.join(", ")
            ));
        }
        match self.different {
            0 if self.stored_error.is_some() => {
                text.push_str(&format!("? Verification of {regions} is incomplete"));
            }
            0 => text.push_str(&format!(
                "✓ {regions} are equal at log positions {}",
                wording::vector(&self.vector)
            )),
            different => text.push_str(&format!(
                "✗ {} in {regions}",
                wording::counted(different, "difference", "differences")
            )),
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regions_are_not_called_equal_after_an_inconclusive_comparison() {
        let mut verdict = Verdict {
            regions: vec!["eu".to_owned(), "us".to_owned()],
            not_compared: Vec::new(),
            vector: Vector::new(),
            collections: Vec::new(),
            ledger_rows: 0,
            stored: None,
            stored_error: None,
            different: 0,
            differences: Vec::new(),
        };
        assert!(verdict.table().contains("are equal"));
        verdict.stored_error = Some("inconclusive".to_owned());
        assert!(!verdict.table().contains("are equal"));
    }
}
