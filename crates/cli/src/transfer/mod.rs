//! Import and export: files in and out, resumable.
//!
//! An import reads bytes, text ([`crate::input`]), records and batches, each as they come:
//!
//! - `source`: the file, opened; `format`: what it is, by its beginning
//! - `records`: lines; `elements`: JSON over several lines; `table`: CSV and TSV, using `rows`, `header` and `columns`
//! - `shape`: what a record becomes, MongoDB's by `extended_json`; `line`: the write of it, by the collection's type
//! - `reading`: records as batches; `repeats`: keys that come twice; `import`: batches in flight, in order; `checkpoint`: how far it came
//! - `counters`: sums that exceed one write; `resume` and `drops`: whether earlier writes are still in the collection
//!
//! `export` writes pages to a file that is whole or named `.part`; `form` makes CSV or gzip of it.
//! `leaves` has the lines of type Revisions, both ways;
//! `texts` those of type Text. `from_redis` reads a server in place of a file.

pub(crate) mod cells;
mod checkpoint;
mod columns;
mod counters;
mod drops;
mod dynamodb;
mod elements;
pub(crate) mod export;
mod extended_json;
mod firebase;
mod form;
pub(crate) mod format;
pub(crate) mod from_redis;
mod header;
pub(crate) mod import;
mod key;
pub(crate) mod leaves;
mod line;
pub(crate) mod numbers;
mod reading;
mod records;
mod repeats;
mod resume;
pub(crate) mod rows;
mod sending;
mod shape;
mod siblings;
pub(crate) mod source;
mod table;
#[cfg(test)]
mod tests;
mod texts;
