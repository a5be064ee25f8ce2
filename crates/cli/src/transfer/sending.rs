//! Sends the writes of an import. Those whose reference finds no target wait until the end: it may come later, or refer to them.

use std::collections::HashSet;

use atoll_api::http::{BatchItem, BatchItems, Reason};
use atoll_api::manifest::DataType;
use atoll_client::{Client, ClientError, WriteOptions};
use atoll_node::split::{PAYLOAD_BYTES_MAX, needs_level_ten, split};
use futures_util::future::join_all;

use super::{counters, siblings};
use crate::failure::Failure;

/// Writes of one key each that are on their way at once.
const WRITES_AT_ONCE: usize = 32;
/// Of the writes that wait.
const WAITING_BYTES_MAX: usize = 256 << 20;
/// Of those that are tried as one batch.
const TOGETHER_BYTES_MAX: usize = 8 << 20;
const TOGETHER_MAX: usize = 5000;
/// Fields or elements per part of a large key, and parts per request. Small nodes and long field names need the later sizes.
const PART_SIZES: [(usize, usize); 4] = [(8000, 8), (8000, 1), (500, 1), (32, 1)];

/// The write of one record. With `delete` beside its value, the Document is written and then soft-deleted.
#[derive(Clone)]
pub(crate) struct Numbered {
    pub(crate) number: u64,
    pub(crate) write: BatchItem,
}

/// Where writes go, and what their numbers count.
#[derive(Clone, Copy)]
pub(crate) struct Sender<'a> {
    pub(crate) client: &'a Client,
    pub(crate) unit: &'static str,
    pub(crate) data_type: DataType,
    /// JSON pointers to the fields that the collection's rules use.
    pub(crate) declared: &'a [String],
}

impl Numbered {
    fn bytes(&self) -> usize {
        let write = &self.write;
        let json = write
            .put
            .as_ref()
            .or(write.patch.as_ref())
            .or(write.ops.as_ref());
        256 + json.map_or(0, |json| json.get().len())
    }

    fn operations(&self) -> impl Iterator<Item = BatchItem> {
        let (mut write, mut delete) = (self.write.clone(), BatchItem::default());
        (delete.collection, delete.key) = (write.collection.clone(), write.key.clone());
        delete.delete = std::mem::take(&mut write.delete);
        let has_change = !delete.delete || write.change().is_ok();
        let excess = counters::take_excess(&mut write).unwrap_or_default();
        has_change
            .then_some(write)
            .into_iter()
            .chain(excess)
            .chain(delete.delete.then_some(delete))
    }
}

impl Sender<'_> {
    /// As one batch; else one by one, since only nodes know the homes. Answers with those that wait.
    pub(crate) async fn send(self, writes: Vec<Numbered>) -> Result<Vec<Numbered>, Failure> {
        let has_siblings = |one: &Numbered| siblings::of(&one.write, self.data_type).is_some();
        if !fits_request(&writes) || writes.iter().any(has_siblings) {
            return self.each(writes).await;
        }
        match self.together(&writes).await {
            Ok(()) => Ok(Vec::new()),
            Err(error) if may_go_alone(&error) => self.each(writes).await,
            Err(error) => Err(self.failed(error, &writes)),
        }
    }

    /// Refuses to keep more than memory should hold.
    pub(crate) fn check_room(self, waiting: &[Numbered]) -> Result<(), Failure> {
        if waiting.iter().map(Numbered::bytes).sum::<usize>() <= WAITING_BYTES_MAX {
            return Ok(());
        }
        let fault = format!("{} records refer to keys that do not exist", waiting.len());
        Err(Failure::new(fault).help("import the referenced keys first"))
    }

    /// Tries those that wait, in both directions, for as long as that helps.
    pub(crate) async fn finish(self, waiting: &mut Vec<Numbered>) -> Result<(), Failure> {
        loop {
            let before = waiting.len();
            let fits = before <= TOGETHER_MAX
                && waiting.iter().map(Numbered::bytes).sum::<usize>() <= TOGETHER_BYTES_MAX;
            let writes = Vec::from_iter(waiting.iter().rev().cloned());
            *waiting = match fits {
                _ if before == 0 => return Ok(()),
                true => self.send(writes).await?,
                false => self.each(writes).await?,
            };
            if waiting.len() == before {
                waiting.sort_by_key(|one| one.number);
                let first = &waiting[..1];
                self.alone(&first[0])
                    .await
                    .map_err(|error| self.failed(error, first))?;
                waiting.remove(0);
            }
        }
    }

    async fn together(self, writes: &[Numbered]) -> Result<(), ClientError> {
        let operations = writes.iter().flat_map(Numbered::operations).collect();
        let (batch, options) = (BatchItems { operations }, WriteOptions::default());
        self.client.batch_items(&batch, &options).await.map(drop)
    }

    /// Writes one key, in parts if the key exceeds the limits of one write.
    async fn alone(self, one: &Numbered) -> Result<(), ClientError> {
        if let Some(versions) = siblings::of(&one.write, self.data_type) {
            return Box::pin(siblings::write(self.client, &one.write, versions)).await;
        }
        let (whole, mut rejection) = (std::slice::from_ref(one), None);
        if fits_request(whole) {
            match self.together(whole).await {
                Err(error) if is_too_large(&error) => rejection = Some(error),
                result => return result,
            }
        }
        for (slots_max, parts_max) in PART_SIZES {
            let Some(parts) = split(&one.write, self.data_type, self.declared, slots_max) else {
                break;
            };
            // The first part must not replace a key that cannot be completed.
            let is_gated = parts
                .iter()
                .any(|part| needs_level_ten(part, self.data_type));
            if is_gated && !self.has_level_ten().await? {
                break;
            }
            let number = one.number;
            let parts: Vec<Numbered> = parts
                .into_iter()
                .map(|write| Numbered { number, write })
                .collect();
            match self.in_parts(&parts, parts_max).await {
                Err(error) if is_too_large(&error) => rejection = Some(error),
                result => return result,
            }
        }
        match rejection {
            Some(error) => Err(error),
            // The server's response names the limit.
            None => self.together(whole).await,
        }
    }

    async fn has_level_ten(self) -> Result<bool, ClientError> {
        let status = Box::pin(self.client.status()).await?;
        Ok(status.level.is_some_and(|level| level.now >= 10))
    }

    async fn in_parts(self, mut parts: &[Numbered], parts_max: usize) -> Result<(), ClientError> {
        while !parts.is_empty() {
            let mut count = parts.len().min(parts_max);
            while count > 1 && !fits_request(&parts[..count]) {
                count -= 1;
            }
            self.together(&parts[..count]).await?;
            parts = &parts[count..];
        }
        Ok(())
    }

    /// Writes of one key keep their order.
    async fn each(self, writes: Vec<Numbered>) -> Result<Vec<Numbered>, Failure> {
        let (mut rest, mut waiting) = (writes.into_iter().peekable(), Vec::<Numbered>::new());
        while rest.peek().is_some() {
            let (mut keys, mut sent) = (HashSet::new(), Vec::new());
            while keys.len() < WRITES_AT_ONCE
                && let Some(one) = rest.next_if(|next| !keys.contains(&next.write.key))
            {
                keys.insert(one.write.key.clone());
                sent.push(async move { (self.alone(&one).await, one) });
            }
            waiting.retain(|earlier| !keys.contains(&earlier.write.key));
            for (answer, one) in join_all(sent).await {
                match answer {
                    Err(error) if error.reason() == Some(Reason::MissingReference) => {
                        waiting.push(one);
                    }
                    answer => answer.map_err(|error| self.failed(error, &[one]))?,
                }
            }
        }
        Ok(waiting)
    }

    fn failed(self, error: ClientError, writes: &[Numbered]) -> Failure {
        let numbers = writes
            .iter()
            .flat_map(|one| one.operations().map(|_| one.number));
        let (numbers, unit) = (Vec::from_iter(numbers), self.unit);
        let operation = error.problem().and_then(|problem| problem.operation);
        let operation = if writes.len() == 1 {
            Some(0)
        } else {
            operation
        };
        let place = match operation.and_then(|operation| numbers.get(operation)) {
            Some(number) => format!("{unit} {number}"),
            None => range(&numbers, unit),
        };
        Failure::from(error).during(place)
    }
}

/// A server can close the connection instead of responding to an oversized request.
fn fits_request(writes: &[Numbered]) -> bool {
    writes.iter().map(Numbered::bytes).sum::<usize>() <= PAYLOAD_BYTES_MAX
}

fn is_too_large(error: &ClientError) -> bool {
    error.reason() == Some(Reason::TooLarge)
}

fn may_go_alone(error: &ClientError) -> bool {
    matches!(
        error.reason(),
        Some(Reason::SeveralHomes | Reason::MissingReference | Reason::TooLarge)
    )
}

pub(crate) fn range(numbers: &[u64], unit: &str) -> String {
    format!(
        "{unit}s {} to {}",
        numbers.first().copied().unwrap_or_default(),
        numbers.last().copied().unwrap_or_default()
    )
}
