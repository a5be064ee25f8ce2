//! Reads live documents a page at a time.

use atoll_store::revisions::{Document, Span};

use super::Result;
use super::memory::PageMemory;
use super::shown::{Extras, Opened, PAGE, PAGE_BYTES, Shown};
use atoll_node_data::Database;

/// Live documents in order of ids or of a declared field. Each page is a snapshot of its own.
#[derive(Clone, Default)]
pub(super) struct Walk {
    pub(super) field: Option<u8>,
    pub(super) span: Span,
    /// `None`: without bodies.
    pub(super) extras: Option<Extras>,
    pub(super) is_over: bool,
}

pub(super) struct Listed {
    pub(super) place: Vec<u8>,
    pub(super) document: Document,
    pub(super) shown: Option<Shown>,
}

impl Walk {
    pub(super) fn of(span: Span) -> Walk {
        Walk {
            span,
            ..Walk::default()
        }
    }

    /// Perhaps none, among many deleted documents.
    pub(super) async fn next(
        &mut self,
        database: &Database,
        wanted: usize,
        memory: &mut PageMemory,
    ) -> Result<Vec<Listed>> {
        tokio::task::yield_now().await;
        let before = self.clone();
        let read = memory.read(database, move |reader| {
            let (mut walk, mut page, mut bytes) = (before.clone(), Vec::new(), 0);
            let rows = reader.list(walk.field, &walk.span, PAGE)?;
            walk.is_over = rows.len() < PAGE;
            for (place, document) in rows {
                if page.len() >= wanted || bytes > PAGE_BYTES {
                    walk.is_over = false;
                    break;
                }
                walk.span.pass(&place);
                let Some(opened) = document.map(|document| Opened::new(reader, document)) else {
                    continue;
                };
                let shown = walk
                    .extras
                    .as_ref()
                    .map_or(Ok(None), |extras| opened.winner(extras))?
                    .inspect(|shown| bytes += shown.bytes());
                bytes += place.len() + opened.document.id().len();
                page.push(Listed {
                    place,
                    document: opened.document,
                    shown,
                });
            }
            Ok(((walk, page), bytes))
        });
        let page;
        (*self, page) = read.await?;
        Ok(page)
    }
}
