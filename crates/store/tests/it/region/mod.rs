//! The region's state machine over both engines: what its commands do, whatever their grouping, and what
//! is read back.
//!
//! Where a doc comment says "caught", the code was broken by hand in that way once, and the test failed.

#![allow(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    reason = "a test that cannot go on fails"
)]

mod abridged;
mod allowances;
mod budget;
mod bulk_deletes;
mod commands;
mod conflicts;
mod consensus;
mod convergence;
mod counter_gc;
mod counting;
mod deferred_deletes;
mod deferred_documents;
mod deferred_steps;
mod deleted_fields;
mod drop_copies;
mod engines;
mod escrow;
mod expired_deletes;
mod expiry;
mod grouping;
mod grown_keys;
mod grown_reads;
mod history;
mod hot_key;
mod idempotency;
mod index_backlog;
mod index_rows;
mod inline_history;
mod large;
mod level_eight;
mod level_nine;
mod levels;
mod lifetimes;
mod log;
mod long_keys;
mod members;
mod mixed;
mod old_contexts;
mod pages;
mod record_loads;
mod recovery;
mod redis_clients;
mod redis_increments;
mod redis_versions;
mod regions;
mod rejected;
mod remote;
mod repair;
mod rereads;
mod retries;
mod revisions;
mod rules;
mod searches;
mod shown;
mod sibling_limit;
mod spans;
mod stable;
mod texts;
mod transfer;
mod trim;
mod truncate;
mod typed_reads;
mod upkeep;
mod write_costs;
