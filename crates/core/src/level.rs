//! Levels: a number in the log that says which rules apply follows, and which formats it writes.
//!
//! Apply asks the level, never the program's version, so nodes of two versions make the same bytes of one command.

use std::fmt;

/// A set of rules and formats. A store's level only rises.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Level(pub u8);

impl Level {
    /// That of the first release, which knows no levels.
    pub const FIRST: Level = Level(1);
    /// Versions keep their region's time, equal values agree, and Documents stay whole.
    pub const SECOND: Level = Level(2);
    /// The log is truncated, tombstones are swept, and regions copy state and return writes.
    pub const THIRD: Level = Level(3);
    /// Collections may have rules: fields, homes, soft deletes, merge functions, generated keys.
    pub const FOURTH: Level = Level(4);
    /// Collections of type Revisions. Their entries are those of level 1, so a region may have them before the store is here.
    pub const FIFTH: Level = Level(5);
    /// Collections of type Text, in the same way.
    pub const SIXTH: Level = Level(6);
    /// Keys expire, slots have checksums and are repaired, and a store can begin from an archive.
    pub const SEVENTH: Level = Level(7);
    /// What regions that were let go rest on is kept, numbered keys are exclusive creations, and two stores become one again.
    pub const EIGHTH: Level = Level(8);
    /// Merge functions get the base that writers saw, operations carry expiry, and what the constants below name.
    pub const NINTH: Level = Level(9);
    /// Every change to apply since 0.3.0.
    pub const TENTH: Level = Level(10);
    /// The log's size is tracked, and the log is truncated. New gates name their feature, as these do.
    pub const RETENTION: Level = Level::THIRD;
    /// A region's state can be copied to another region or to an archive.
    pub const STATE_TRANSFER: Level = Level::THIRD;
    /// An unreachable region can be removed automatically, and a removed region rejoins.
    pub const REJOINING: Level = Level::THIRD;
    /// Collections can have rules.
    pub const RULES: Level = Level::FOURTH;
    /// Keys expire.
    pub const EXPIRY: Level = Level::SEVENTH;
    /// Slots have checksums, and nodes compare and repair them.
    pub const COMPARING: Level = Level::SEVENTH;
    /// A region can begin with an archive.
    pub const RESTORING: Level = Level::SEVENTH;
    /// Versions keep the changes that led to them.
    pub const MERGED_BASES: Level = Level::NINTH;
    /// Operations and soft deletes keep their key's expiry, and references heed it.
    pub const EXPIRY_EVERYWHERE: Level = Level::NINTH;
    /// Keys can be checked and touched, and a batch can have a key chosen.
    pub const CHECKS: Level = Level::NINTH;
    /// Fields can have a type, be required, hold arrays, and have a second field in their index.
    pub const TYPED_FIELDS: Level = Level::NINTH;
    /// Collections can be dropped.
    pub const DROPS: Level = Level::NINTH;
    /// All nodes merge whatever Yjs writes, and can keep deleted content.
    pub const EXACT_TEXTS: Level = Level::NINTH;
    /// A local document goes with a delete of its database that it has not seen, and half a character hides no field from an index.
    pub const EXACT_REVISIONS: Level = Level::NINTH;
    /// Users, and a store that is closed to others. Every node of every region enforces them.
    pub const ACCESS: Level = Level::NINTH;
    /// Writes by a majority, and Counters with a minimum.
    pub const MAJORITY: Level = Level::NINTH;
    /// Collections of type Mixed, and Redis' commands.
    pub const MIXED: Level = Level::NINTH;
    /// A drop is a request: it has an idempotency key, and consensus orders it with a `Majority` collection's writes.
    pub const DROP_REQUESTS: Level = Level::TENTH;
    /// Consensus enforces the rules that most voters declare, and uses the id ranges of all regions.
    pub const AGREED_RULES: Level = Level::TENTH;
    /// Consensus deletes expired keys that would make a write violate a constraint.
    pub const EXPIRED_HOLDERS: Level = Level::TENTH;
    /// An entry that apply writes in reaction to another entry does not advance the hybrid clock to the leader's wall time.
    pub const REACTION_TIME: Level = Level::TENTH;
    /// A rejected write removes no expired key.
    pub const TENTATIVE_SWEEPS: Level = Level::TENTH;
    /// A removal can delete an expired key, so that a corrected clock does not restore the key.
    pub const EXPIRED_DELETES: Level = Level::TENTH;
    /// Nodes send Redis scripts to the leader that decides their keys.
    pub const FORWARDED_SCRIPTS: Level = Level::TENTH;
    /// Routine repairs do not displace the record of a repair that removed the last copy of a value.
    pub const LAST_COPIES: Level = Level::TENTH;
    /// The ledger keeps the result and the user of a requested resolution.
    pub const RESOLVERS: Level = Level::TENTH;
    /// A quorum of regions distributes unowned stock, instead of the first region.
    pub const ESCROW_QUORUM: Level = Level::TENTH;
    /// Only garbage collection removes an expired escrow counter.
    pub const ESCROW_EXPIRY: Level = Level::TENTH;
    /// A write that replaces one copy of a retried request replaces all copies.
    pub const RETRIES: Level = Level::TENTH;
    /// Issuers have settings that 0.3.0 cannot read, and a revocation can include the tokens that a token created.
    pub const IDENTITIES: Level = Level::TENTH;
    /// Collections can have `databaseAdmins`.
    pub const DATABASE_ADMINS: Level = Level::TENTH;
    /// One write drops all elements of a large set or list, and a large expired key is removed in parts.
    pub const BULK_DELETES: Level = Level::TENTH;
    /// A Map operation reads a set field only up to its first element, and removes a field once, however often it names the field.
    pub const SHORT_MAP_READS: Level = Level::TENTH;
    /// The draft of a batch does not read history or cleared fields again for each operation.
    pub const SHORT_DRAFTS: Level = Level::TENTH;
    /// A PATCH can append to a Mixed key.
    pub const MIXED_APPENDS: Level = Level::TENTH;
    /// Documents have the operation `merge`.
    pub const DOCUMENT_MERGES: Level = Level::TENTH;
    /// In a batch, a delete has the home of a write to its key that directly precedes it.
    pub const DELETES_FOLLOW_HOME: Level = Level::TENTH;
    /// Operations accept the flag `oversized`.
    pub const OVERSIZED_WRITES: Level = Level::TENTH;
    /// Deleted and expired counters are garbage-collected.
    pub const COUNTER_GC: Level = Level::TENTH;
    /// Anti-entropy compares many chunks in one request.
    pub const SPAN_DIGESTS: Level = Level::TENTH;
    /// A short history is stored in its slot's record.
    pub const INLINE_HISTORY: Level = Level::TENTH;
    /// Mixed keys can be streams.
    pub const STREAMS: Level = Level::TENTH;
    /// Repeated inserts at one place of a list do not exhaust its positions.
    pub const DENSE_POSITIONS: Level = Level::TENTH;
    /// A Document's root does not count as a field, and Redis commands stop as soon as their values cannot fit into an entry.
    pub const EXACT_LIMITS: Level = Level::TENTH;
    /// A command skips its remaining requests or remote entries once it has done much work, and the leader proposes them again.
    pub const BOUNDED_COMMANDS: Level = Level::TENTH;
    /// Once a command has moved many rows of array and compound indexes, background steps move the rest. Builds count rows too.
    pub const INDEX_BACKLOG: Level = Level::TENTH;
    /// A request has a memory [allowance](crate::Allowance), and Redis commands keep only the names of a Set or Map in memory.
    pub const ALLOWANCES: Level = Level::TENTH;
    /// Login sessions are signed cookies, whose keys are stored with the users.
    pub const SIGNED_COOKIES: Level = Level::TENTH;
    /// A write can be conditional on a selector.
    pub const SELECTORS: Level = Level::TENTH;
    /// Fractional increments add up, and equal results of other read-modify-write commands conflict.
    pub const READ_MODIFY_WRITES: Level = Level::TENTH;
    /// An expiry applies to one lifetime of a key.
    pub const LIFETIMES: Level = Level::TENTH;
    /// A Redis write restarts its collection's `expiresAfter`.
    pub const REDIS_RENEWALS: Level = Level::TENTH;
    /// The fields of a deleted object lose against concurrent writes to the same fields.
    pub const DELETED_FIELDS: Level = Level::TENTH;
    /// Policy changes and repairs are recorded for the change feed, whose cursors describe the consumer's copy.
    pub const FEED_COPIES: Level = Level::TENTH;
    /// The greatest that this program knows.
    pub const NEWEST: Level = Level::TENTH;

    /// The level of that number, if this program knows it.
    #[must_use]
    pub fn known(number: u32) -> Option<Level> {
        let level = Level(number.try_into().ok()?);
        (Level::FIRST..=Level::NEWEST)
            .contains(&level)
            .then_some(level)
    }
}

impl Default for Level {
    fn default() -> Self {
        Level::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
