//! Import: records become batches, several of them in flight; the checkpoint follows in order.

use std::collections::{HashSet, VecDeque};

use super::sending::{Numbered, Sender, range};
use atoll_api::http::CollectionStatus;
use atoll_api::manifest::DataType;
use atoll_api::manifest::{CollectionDefinition, Deletes};
use atoll_client::Client;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesOrdered;
use indicatif::ProgressBar;

use super::checkpoint::{Checkpoint, Reached};
use super::reading::{Batch, Reading};
use super::source::Origin;
use super::{drops, leaves, resume, texts};
use crate::failure::Failure;
use crate::{output, wording};

/// What to import, and how.
#[derive(Clone, Debug)]
pub(crate) struct Import {
    pub(crate) collection: String,
    pub(crate) origin: Origin,
    /// Skip what comes before this line or element (from 1), and ignore the checkpoint.
    pub(crate) from_line: Option<u64>,
    pub(crate) batch_lines: usize,
    pub(crate) batches_in_flight: usize,
    /// Hears what the file was taken for.
    pub(crate) tell: fn(&str),
}

/// What an import did.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Imported {
    /// Lines or elements skipped because an earlier import had written them.
    pub(crate) skipped: u64,
    /// Keys written now.
    pub(crate) written: u64,
    /// Documents that are no data.
    #[serde(skip_serializing_if = "is_none")]
    pub(crate) passed_over: u64,
    /// Records that a later one with the same key has replaced.
    #[serde(skip_serializing_if = "is_none")]
    pub(crate) replaced: u64,
    /// What is counted by `skipped`.
    #[serde(skip)]
    pub(crate) unit: &'static str,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
fn is_none(count: &u64) -> bool {
    *count == 0
}

impl Import {
    /// Writes every record, or says which one could not be.
    pub(crate) async fn run(&self, client: &Client) -> Result<Imported, Failure> {
        let collection = collection_of(client, &self.collection).await?;
        let (data_type, rules) = (
            collection.data_type,
            collection.rules.map(|rules| rules.definition),
        );
        let mut origin = self.origin.clone();
        let home = rules
            .as_ref()
            .and_then(|rules| rules.writes.as_ref()?.home.as_ref()?.field.clone());
        let mut declared: Vec<String> = home.into_iter().collect();
        if let Some(mut fields) = rules
            .as_ref()
            .and_then(CollectionDefinition::field_definitions)
        {
            origin.cells.declare(&fields);
            fields.sort_by_key(|field| field.required != Some(true));
            declared.extend(fields.iter().map(|field| field.path.clone()));
        }
        let store = client.members().await?.store;
        let drops_before = drops::list(client, &self.collection).await?;
        // A pipe cannot be read twice.
        let checkpoint = self
            .origin
            .file
            .as_deref()
            .filter(|file| file.is_file())
            .map(Checkpoint::beside);
        let earlier: Option<Reached> = match (&checkpoint, self.from_line) {
            (Some(checkpoint), None) => checkpoint.read()?,
            _ => None,
        };
        let start = Reached::nothing(&store, &self.collection);
        let (origin, from) = (&origin, self.from_line);
        let has_soft_deletes = rules.is_some_and(|rules| rules.deletes == Some(Deletes::Soft));
        let open = |earlier: Option<&Reached>| -> Result<Reading, Failure> {
            let reading = Reading::open(origin, data_type, &start, earlier, from);
            let mut reading =
                reading.map_err(|failure| failure.more_help("nothing was written"))?;
            reading.has_soft_deletes = has_soft_deletes;
            Ok(reading)
        };
        let mut reading = open(earlier.as_ref())?;
        if earlier.as_ref() == Some(&reading.reached) {
            let last = reading.reached.lines;
            reading = open(None)?;
            if Box::pin(resume::can_skip(client, &mut reading, data_type, last)).await? {
                reading.reset_counts();
            } else {
                output::note(
                    "Cannot confirm that the collection still has all records of the interrupted import. Starting from the first line.",
                );
                reading = open(None)?;
            }
        }
        (self.tell)(&reading.told(origin));
        let skipped = reading.reached.lines;
        let mut flight = Flight {
            client,
            data_type,
            declared: &declared,
            checkpoint,
            unit: reading.unit(),
            sent: FuturesOrdered::new(),
            keys: VecDeque::new(),
            reached: skipped,
            written: 0,
            waiting: Vec::new(),
            has_waited: false,
        };
        let bar = reading.bar();
        let sent = self.send_all(&mut reading, &mut flight, &bar).await;
        bar.finish_and_clear();
        reading.tell_passed_over();
        reading.repeats.tell();
        for warning in reading.warnings() {
            output::note(&wording::visible(&warning));
        }
        if let Err(failure) = sent {
            flight.settle().await;
            return Err(flight.stopped(failure));
        }
        if let Some(checkpoint) = &flight.checkpoint {
            checkpoint.remove()?;
        }
        drops::check_none_since(client, &self.collection, drops_before.as_deref()).await?;
        Ok(Imported {
            skipped,
            written: flight.written.saturating_sub(reading.repeats.count),
            replaced: reading.repeats.count,
            passed_over: reading.passed_over,
            unit: flight.unit,
        })
    }

    async fn send_all(
        &self,
        reading: &mut Reading,
        flight: &mut Flight<'_>,
        bar: &ProgressBar,
    ) -> Result<(), Failure> {
        loop {
            let batch = match reading.batch(self.batch_lines) {
                Ok(Some(batch)) => batch,
                end => {
                    while !flight.sent.is_empty() {
                        flight.land(bar).await?;
                    }
                    end?;
                    return flight.finish().await;
                }
            };
            while flight.sent.len() >= self.batches_in_flight || flight.overlaps(&batch) {
                flight.land(bar).await?;
            }
            flight.launch(batch);
        }
    }
}

/// Batches that are on their way, in the order of their records.
struct Flight<'a> {
    client: &'a Client,
    data_type: DataType,
    declared: &'a [String],
    checkpoint: Option<Checkpoint>,
    unit: &'static str,
    sent: FuturesOrdered<BoxFuture<'a, Result<Landed, Failure>>>,
    keys: VecDeque<HashSet<String>>,
    /// Everything up to this line or element is written.
    reached: u64,
    written: u64,
    waiting: Vec<Numbered>,
    /// From the first record on that waits, the checkpoint stays.
    has_waited: bool,
}

/// A batch that is written.
struct Landed {
    keys: u64,
    waiting: Vec<Numbered>,
    reached: Reached,
    bytes_read: u64,
}

impl<'a> Flight<'a> {
    fn launch(&mut self, batch: Batch) {
        let keys = batch
            .operations
            .iter()
            .map(|operation| operation.key.clone());
        let (keys, before) = (HashSet::from_iter(keys), self.waiting.len());
        self.waiting
            .retain(|earlier| !keys.contains(&earlier.write.key));
        self.written += (before - self.waiting.len()) as u64;
        self.keys.push_back(keys);
        let sent = send(self.sender(), batch);
        self.sent.push_back(Box::pin(sent));
    }

    fn sender(&self) -> Sender<'a> {
        Sender {
            client: self.client,
            unit: self.unit,
            data_type: self.data_type,
            declared: self.declared,
        }
    }

    /// Writes the records that have waited for the targets of their references.
    async fn finish(&mut self) -> Result<(), Failure> {
        let before = self.waiting.len();
        let finished = self.sender().finish(&mut self.waiting).await;
        self.written += (before - self.waiting.len()) as u64;
        finished
    }

    /// Whether a key of the batch is on its way: of two records of one key the later must stand. Revisions keep their
    /// order altogether: a design document may refuse what comes before it.
    fn overlaps(&self, batch: &Batch) -> bool {
        if self.data_type == DataType::Revisions {
            return !self.sent.is_empty();
        }
        let mut operations = batch.operations.iter();
        operations.any(|operation| self.keys.iter().any(|keys| keys.contains(&operation.key)))
    }

    /// Waits for the oldest batch.
    async fn land(&mut self, bar: &ProgressBar) -> Result<(), Failure> {
        let Some(sent) = self.sent.next().await else {
            return Ok(());
        };
        self.keys.pop_front();
        let Landed {
            keys,
            waiting,
            reached,
            bytes_read,
        } = sent?;
        self.written += keys;
        bar.set_position(bytes_read);
        self.has_waited |= !waiting.is_empty();
        if self.has_waited {
            self.waiting.extend(waiting);
            return self.sender().check_room(&self.waiting);
        }
        self.reached = reached.lines;
        match &self.checkpoint {
            Some(checkpoint) => Ok(checkpoint.write(&reached)?),
            None => Ok(()),
        }
    }

    /// Waits for what was sent after a batch that failed: it may be written, but it is not the end of all that is.
    async fn settle(&mut self) {
        while let Some(sent) = self.sent.next().await {
            if let Ok(Landed { keys, .. }) = sent {
                self.written += keys;
            }
        }
    }

    /// Says what was written before, and how to go on.
    fn stopped(&self, failure: Failure) -> Failure {
        let unit = self.unit;
        let written = wording::counted(self.written, "key was", "keys were");
        let so_far = match self.reached {
            0 => format!("{written} written"),
            reached => {
                format!("{written} written, and the import is complete up to {unit} {reached}")
            }
        };
        let on = match (&self.checkpoint, self.reached) {
            (_, 0) => "run the same command again".to_owned(),
            (Some(_), _) => "run the same command again to resume".to_owned(),
            (None, reached) => format!("run the command again with --from-line {}", reached + 1),
        };
        failure.more_help(format!("{so_far}; fix the error, then {on}"))
    }
}

async fn send(sender: Sender<'_>, batch: Batch) -> Result<Landed, Failure> {
    let Sender {
        client,
        unit,
        data_type,
        ..
    } = sender;
    let mut waiting = Vec::new();
    let Batch {
        operations,
        numbers,
        reached,
        bytes_read,
    } = batch;
    let keys = if data_type == DataType::Revisions {
        leaves::write(client, &operations)
            .await
            .map_err(|failure| failure.during(range(&numbers, unit)))?;
        operations.len()
    } else if data_type == DataType::Text {
        for (line, number) in operations.iter().zip(&numbers) {
            texts::write(client, line)
                .await
                .map_err(|failure| failure.during(format!("{unit} {number}")))?;
        }
        operations.len()
    } else {
        let writes =
            (numbers.iter().zip(operations)).map(|(&number, write)| Numbered { number, write });
        waiting = sender.send(writes.collect()).await?;
        numbers.len() - waiting.len()
    };
    Ok(Landed {
        keys: keys as u64,
        waiting,
        reached,
        bytes_read,
    })
}

/// The collection's type, by which records are read.
pub(crate) async fn data_type_of(client: &Client, collection: &str) -> Result<DataType, Failure> {
    Ok(collection_of(client, collection).await?.data_type)
}

async fn collection_of(client: &Client, collection: &str) -> Result<CollectionStatus, Failure> {
    let status = client.status().await?;
    let known = status.collections.iter();
    let found = known.clone().find(|known| known.name == collection);
    found.cloned().ok_or_else(|| {
        let names: Vec<_> = known.map(|known| known.name.as_str()).collect();
        Failure::usage(format!(
            "collection {collection} not found in store {}",
            status.store
        ))
        .help(format!("available collections: {}", names.join(", ")))
    })
}

impl Imported {
    /// In a sentence.
    pub(crate) fn told(&self) -> String {
        let written = wording::counted(self.written, "key", "keys");
        let unit = self.unit;
        match self.skipped {
            0 => format!("{written} written"),
            skipped => format!(
                "{written} written, after skipping the first {}",
                wording::counted(skipped, unit, &format!("{unit}s"))
            ),
        }
    }
}
