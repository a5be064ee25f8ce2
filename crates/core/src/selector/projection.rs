//! Reduces a Document to some of its fields. This selects slots, so values are never parsed and keep their text.

use super::FieldPath;
use crate::content::Content;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::Slot;

/// A set of fields. The paths are sorted, and none is below another.
#[derive(Debug, Clone)]
pub struct Projection(pub(super) Vec<Path>);

impl Projection {
    /// From comma-separated names, such as `name,address.city`. A backslash escapes the next character.
    ///
    /// # Errors
    /// When a name is empty, or looks like JSON or a JSON Pointer.
    pub fn parse(text: &str) -> Result<Projection, Rejection> {
        let mut is_escaped = false;
        let names = text.split(|character: char| {
            let is_separator = character == ',' && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
            is_separator
        });
        let paths = names.map(|name| {
            let path = FieldPath::parse(name).ok();
            path.filter(|_| !name.starts_with(['/', '[', '{', ' ']))
                .ok_or_else(|| {
                    Rejection::InvalidValue(format!(
                        "invalid field \"{name:.100}\": expected names such as name,address.city"
                    ))
                })
        });
        let paths: Vec<FieldPath> = paths.collect::<Result<_, _>>()?;
        Ok(Projection::of(&paths))
    }

    pub(super) fn of<'a>(fields: impl IntoIterator<Item = &'a FieldPath>) -> Projection {
        let mut paths = Vec::from_iter(fields.into_iter().map(FieldPath::slot));
        paths.sort_unstable();
        paths.dedup_by(|later, first| is_within(later, first));
        Projection(paths)
    }

    /// Removes the other fields. An array is one value, so a path into an array keeps all of it.
    pub fn apply(&self, slots: &mut Vec<(Path, Slot)>) {
        let is_container = |content: &Content| match content {
            Content::Object => true,
            Content::Value(value) => value.data.starts_with(b"["),
            Content::Tombstone => false,
        };
        slots.retain(|(path, slot)| {
            path.is_root()
                || self.contains(path)
                || (self.needs(path)
                    && slot
                        .siblings
                        .iter()
                        .any(|version| is_container(&version.content)))
        });
    }

    /// Whether a slot belongs to one of the fields, or is above one.
    #[must_use]
    pub fn needs(&self, path: &Path) -> bool {
        let next = self.0.get(self.0.partition_point(|field| field < path));
        path.is_root() || self.contains(path) || next.is_some_and(|field| is_within(field, path))
    }

    fn contains(&self, path: &Path) -> bool {
        let earlier = &self.0[..self.0.partition_point(|field| field <= path)];
        earlier.last().is_some_and(|field| is_within(path, field))
    }
}

fn is_within(path: &Path, parent: &Path) -> bool {
    path.as_bytes().starts_with(parent.as_bytes())
}
