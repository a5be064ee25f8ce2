//! A workload is the collections that it declares, what its clients do, and what must be true of what they were told.

mod agreeing;
mod drops;
pub(super) mod expiry;
mod majority;
mod merges;
mod mixed;
mod revisions;
pub(super) mod rights;
mod rules;
mod staying;
mod texts;
pub(super) mod users;

pub(super) use self::agreeing::agree_on_all;
use atoll_core::collection::Rules;
use atoll_core::{CollectionSpec, DataType, Level, Policy, UpdateDelete};

use super::trio::Trio;
use crate::Violation;
use crate::dice::Dice;

/// The workloads that there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Homes, indexes, constraints and soft deletes.
    Rules,
    /// CouchDB's databases and devices.
    Revisions,
    /// Texts that are typed, folded, deleted and restored.
    Texts,
    /// Keys of the other types, which expire and are renewed.
    Expiry,
    /// A Register with a merge function.
    Merges,
    /// A collection that is dropped and declared anew.
    Drops,
    /// Operations that meet an expiry.
    Staying,
    /// Users that are given rights and tokens, and removed.
    Users,
    /// Transfers that a majority decides, and a collection that it takes over and gives back.
    Majority,
    /// Counters that stay at zero or above.
    Rights,
    /// Redis' commands, with expiry and drops.
    Mixed,
}

impl Kind {
    /// In the order of their numbers.
    pub const ALL: [Kind; 11] = [
        Kind::Rules,
        Kind::Revisions,
        Kind::Texts,
        Kind::Expiry,
        Kind::Merges,
        Kind::Drops,
        Kind::Staying,
        Kind::Users,
        Kind::Majority,
        Kind::Rights,
        Kind::Mixed,
    ];

    pub(super) fn draw(self, dice: Dice) -> Result<Box<dyn Workload>, Violation> {
        Ok(match self {
            Kind::Rules => Box::new(rules::People::new(dice)?),
            Kind::Revisions => Box::new(revisions::Notes::new(dice)?),
            Kind::Texts => Box::new(texts::Pad::new(dice)?),
            Kind::Expiry => Box::new(expiry::Expiry::new(dice)),
            Kind::Merges => Box::new(merges::Stock::new(dice)?),
            Kind::Drops => Box::new(drops::Drafts::new(dice)?),
            Kind::Staying => Box::new(staying::Logins::new(dice)?),
            Kind::Users => Box::new(users::Users::new(dice)),
            Kind::Majority => Box::new(majority::Bank::new(dice)?),
            Kind::Rights => Box::new(rights::Tickets::new(dice)?),
            Kind::Mixed => Box::new(mixed::Cache::new(dice)?),
        })
    }
}

/// `place` is the region in which something happens. It may not have the workload's collections yet.
pub(super) trait Workload {
    /// The lowest level at which it works.
    fn level(&self) -> Level;

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation>;

    /// What is written before any fault.
    fn begin(&mut self, _store: &mut Trio) -> Result<(), Violation> {
        Ok(())
    }

    /// A client does something.
    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation>;

    /// What a leader does by itself. Answers whether there was something to do.
    fn keep(&mut self, _store: &mut Trio, _place: usize) -> Result<bool, Violation> {
        Ok(false)
    }

    /// What holds at every moment.
    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation>;

    /// What holds when all regions have all, and have cleared up.
    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation>;
}

/// A collection without rules.
fn plain(name: &str, data_type: DataType) -> Result<CollectionSpec, Violation> {
    Ok(CollectionSpec {
        name: name.parse().map_err(Violation::broken)?,
        data_type,
        policy: Policy::LastWriterWins,
        update_delete: UpdateDelete::UpdateWins,
        rules: Rules::default(),
    })
}
