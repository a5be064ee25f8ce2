//! Databases of documents with CouchDB's revision trees, made of [pieces](crate::piece). See docs/develop/revisions.md.

mod ancestry;
mod arena;
mod body;
mod change;
mod database;
mod edit;
mod indexed;
pub mod keys;
mod rev;
mod sequence;
mod tree;

pub use self::ancestry::{ANCESTORS_MAX, Ancestry};
pub use self::body::{Attachment, Body, CHUNK_BYTES, Upload};
pub use self::change::{Answer, Change, Edit, Edits, Local, Writer, makes_room};
pub use self::database::{Database, Order};
pub use self::rev::Rev;
pub use self::sequence::{Position, Sequence};
pub use self::tree::{Head, Stored, Tree};
