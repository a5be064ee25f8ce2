//! Removals of users, tokens and issuers that some region has not confirmed. That region may still accept the credentials.

use atoll_api::access::Administration;
use atoll_api::http::PendingRemoval;
use atoll_core::Content;
use atoll_node_access::removal_in;
use atoll_store::{access, query};

use crate::{Data, DataError, Retains};

impl Data {
    /// Newest first. Only the leader knows what the other regions have.
    pub async fn pending_removals(&self) -> Result<Vec<PendingRemoval>, DataError> {
        self.check_administers(Administration::Grant)?;
        let found = self.long_read(
            Retains::PAGE,
            |data, read| {
                let vectors = data.node().confirmed_vectors(&query::applied(read)?.stable);
                let mut removals: Vec<PendingRemoval> = Vec::new();
                access::each_version(read, &mut |key, version| {
                    let lacking = vectors
                        .iter()
                        .filter(|(_, vector)| !vector.covers(version.dot));
                    let not_yet = Vec::from_iter(lacking.map(|(region, _)| region.clone()));
                    let value = match &version.content {
                        Content::Value(value) => Some(&value.data[..]),
                        Content::Object | Content::Tombstone => None,
                    };
                    if !not_yet.is_empty()
                        && let Some((kind, name)) = removal_in(key.as_str(), value)
                    {
                        let mut removal = PendingRemoval::default();
                        (removal.kind, removal.name) = (kind.to_owned(), name.to_owned());
                        (removal.time, removal.not_yet) = (version.written().to_string(), not_yet);
                        removals.push(removal);
                    }
                })?;
                removals.sort_by(|a, b| b.time.cmp(&a.time));
                Ok(removals)
            },
            |_, removals, _| Ok(removals),
        );
        found.await
    }
}
