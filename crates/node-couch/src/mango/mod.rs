//! Mango: queries by selector, and the indexes that clients create for them.

mod find;
mod indexes;
mod plan;
mod projection;
mod query;
mod selector;

pub(crate) use self::find::find;
pub(crate) use self::indexes::{create_index, delete_designs, delete_index, list_indexes};
pub(crate) use self::plan::explain;
pub(crate) use self::projection::Projection;
pub(crate) use self::selector::parse_selector;
pub(crate) use atoll_core::selector::{FieldPath as Path, Selector};
