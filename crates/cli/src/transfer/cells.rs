//! The options for reading a table.

use std::collections::BTreeMap;

use atoll_api::manifest::{FieldDefinition, FieldType};

use super::numbers::Decimal;
use super::rows::{Cell, Quoting};

/// How cells are read. By default each is text as it stands, so `007` and `1e5` stay what they are.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cells {
    /// Cells that are numbers, `true` or `false` become such.
    pub(crate) are_numbers_read: bool,
    /// Empty cells are left out in all columns, and not only in those of `columns`.
    pub(crate) are_empty_absent: bool,
    /// The columns that are declared fields or were given a type.
    pub(crate) columns: BTreeMap<String, Column>,
    /// The column names, if the file's header does not supply them.
    pub(crate) names: Vec<String>,
    pub(crate) header_line: Option<u64>,
    pub(crate) delimiter: Option<u8>,
    pub(crate) quoting: Option<Quoting>,
    pub(crate) decimal: Option<Decimal>,
    /// The marker for a missing value.
    pub(crate) null: Option<String>,
}

/// What is known of a column.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Column {
    pub(crate) kind: Option<FieldType>,
    /// Its cells are JSON arrays.
    pub(crate) is_array: bool,
    /// Somebody named it, so it has to be there.
    pub(crate) is_named: bool,
}

impl Cells {
    /// Adds a collection's fields at the top of its Documents. What was named counts first.
    pub(crate) fn declare(&mut self, fields: &[FieldDefinition]) {
        for field in fields {
            let Some(name) = field
                .path
                .strip_prefix('/')
                .filter(|name| !name.contains('/'))
            else {
                continue;
            };
            let name = name.replace("~1", "/").replace("~0", "~");
            self.columns.entry(name).or_insert(Column {
                kind: (field.kind).or(field.references.as_ref().map(|_| FieldType::String)),
                is_array: field.each == Some(true),
                is_named: false,
            });
        }
    }

    /// Whether an option describes the syntax of a table.
    pub(crate) fn describes_syntax(&self) -> bool {
        !self.names.is_empty()
            || self.header_line.is_some()
            || self.delimiter.is_some()
            || self.quoting.is_some()
            || self.decimal.is_some()
            || self.null.is_some()
    }

    pub(super) fn is_null(&self, cell: &Cell) -> bool {
        !cell.is_quoted && cell.text == self.null.as_deref().unwrap_or("\\N")
    }
}
