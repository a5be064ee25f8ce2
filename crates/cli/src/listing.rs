//! Many things, shown as they come: nobody waits for the last one, and none is kept.

use std::fmt::Write as _;

use serde::Serialize;

use crate::failure::Failure;
use crate::output::{self, Format};
use crate::wording;

/// How a list is written as JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Json {
    /// One object with `items`.
    Whole,
    /// An object a line, for lists without an end.
    Lines,
}

/// A list that is being written, of `N` columns.
pub(crate) struct Listing<const N: usize> {
    format: Format,
    json: Json,
    heads: [&'static str; N],
    /// Characters of each column so far.
    widths: [usize; N],
    count: u64,
}

impl<const N: usize> Listing<N> {
    /// Columns begin as wide as `widths`, and grow.
    pub(crate) fn new(
        format: Format,
        json: Json,
        heads: [&'static str; N],
        widths: [usize; N],
    ) -> Self {
        Listing {
            format,
            json,
            heads,
            widths,
            count: 0,
        }
    }

    /// The text of some more items.
    fn piece<T: Serialize>(
        &mut self,
        items: &[T],
        row: impl Fn(&T) -> [String; N],
    ) -> Result<String, Failure> {
        let mut piece = String::new();
        if items.is_empty() {
            return Ok(piece);
        }
        let is_first = self.count == 0;
        self.count += items.len() as u64;
        match (self.format, self.json) {
            (Format::Table, _) => {
                let visible = |item| row(item).map(|cell| wording::visible(&cell));
                let mut rows: Vec<_> = items.iter().map(visible).collect();
                if is_first {
                    rows.insert(0, self.heads.map(str::to_owned));
                }
                for row in &rows {
                    for (width, cell) in self.widths.iter_mut().zip(row) {
                        *width = cell.chars().count().max(*width);
                    }
                }
                for row in rows {
                    let cells = row.iter().zip(self.widths);
                    let cells: Vec<_> = cells.map(|(c, width)| format!("{c:width$}")).collect();
                    let _ = writeln!(piece, "{}", cells.join("  ").trim_end());
                }
            }
            (Format::Json, json) => {
                for (index, item) in items.iter().enumerate() {
                    piece.push_str(match (json, is_first && index == 0) {
                        (Json::Lines, _) => "",
                        (Json::Whole, true) => "{\"items\": [\n",
                        (Json::Whole, false) => ",\n",
                    });
                    let item = serde_json::to_string(item);
                    piece.push_str(&item.map_err(|error| Failure::new(error.to_string()))?);
                    if json == Json::Lines {
                        piece.push('\n');
                    }
                }
            }
            (Format::Yaml, json) => {
                if is_first && json == Json::Whole {
                    piece.push_str("items:\n");
                }
                piece.push_str(&output::yaml(&items)?);
            }
        }
        Ok(piece)
    }

    /// The text after the last item; `next` is where a further list would begin.
    fn last_piece(&self, next: Option<&str>) -> Result<String, Failure> {
        let next = next.map(|next| serde_json::json!({ "next": next }));
        Ok(match (self.format, self.json) {
            (Format::Json, Json::Whole) => {
                let items = if self.count == 0 {
                    "{\"items\": ["
                } else {
                    "\n"
                };
                let next = next.map_or("}".to_owned(), |next| {
                    format!(", {}", &next.to_string()[1..])
                });
                format!("{items}]{next}\n")
            }
            (Format::Yaml, Json::Whole) => {
                let items = if self.count == 0 { "items: []\n" } else { "" };
                let next = next.map_or(Ok(String::new()), |next| output::yaml(&next))?;
                format!("{items}{next}")
            }
            (Format::Yaml, Json::Lines) if self.count == 0 => "[]\n".to_owned(),
            (Format::Table, _) | (Format::Json | Format::Yaml, Json::Lines) => String::new(),
        })
    }

    /// Shows some more items.
    pub(crate) fn show<T: Serialize>(
        &mut self,
        items: &[T],
        row: impl Fn(&T) -> [String; N],
    ) -> Result<(), Failure> {
        let piece = self.piece(items, row)?;
        if !piece.is_empty() {
            output::bytes(piece.as_bytes());
        }
        Ok(())
    }

    /// Ends it.
    pub(crate) fn end(&self, next: Option<&str>) -> Result<(), Failure> {
        output::bytes(self.last_piece(next)?.as_bytes());
        Ok(())
    }

    /// Items shown so far.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::{Value, json};

    use super::*;

    fn written(format: Format, json: Json, pages: &[Vec<Value>], next: Option<&str>) -> String {
        let mut listing = Listing::new(format, json, ["KEY", "VALUE"], [0, 0]);
        let cell = |item: &Value, name: &str| item[name].as_str().unwrap_or_default().to_owned();
        let mut text = String::new();
        for page in pages {
            let row = |item: &Value| [cell(item, "key"), cell(item, "value")];
            text += &listing.piece(page, row).unwrap();
        }
        text + &listing.last_piece(next).unwrap()
    }

    #[test]
    fn a_list_that_comes_in_pages_is_one_list() {
        let pages = [
            vec![json!({"key": "a", "value": "x"}), json!({"key": "bcde"})],
            Vec::new(),
            vec![json!({"key": "f", "value": "y"})],
        ];
        let all = json!({"items": pages.concat(), "next": "g"});
        let text = written(Format::Json, Json::Whole, &pages, Some("g"));
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), all);
        let text = written(Format::Yaml, Json::Whole, &pages, Some("g"));
        assert_eq!(serde_yaml_ng::from_str::<Value>(&text).unwrap(), all);
        let text = written(Format::Yaml, Json::Lines, &pages, None);
        assert_eq!(
            serde_yaml_ng::from_str::<Value>(&text).unwrap(),
            all["items"]
        );
        let text = written(Format::Json, Json::Lines, &pages, None);
        assert_eq!(text.lines().count(), 3);
        let text = written(Format::Table, Json::Whole, &pages, None);
        assert_eq!(text, "KEY   VALUE\na     x\nbcde\nf     y\n");
    }

    #[test]
    fn an_empty_list_is_a_list() {
        for next in [None, Some("k")] {
            for format in [Format::Json, Format::Yaml] {
                let text = written(format, Json::Whole, &[], next);
                let list: Value = serde_yaml_ng::from_str(&text).unwrap();
                assert_eq!(list["items"], json!([]), "{text}");
                assert_eq!(list.get("next").and_then(Value::as_str), next, "{text}");
            }
        }
        assert_eq!(written(Format::Table, Json::Whole, &[], None), "");
    }
}
