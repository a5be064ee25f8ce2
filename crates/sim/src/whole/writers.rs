//! Clients whose writes add up to something known. Each sends one batch at a time, under an idempotency key, until it stands.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use atoll_api::http::{header, media_type};
use atoll_client::{Connection, Network};
use atoll_core::token::{self, TokenKind};
use atoll_core::{Dot, StoreId, VersionVector};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method};
use serde_json::{Value, json};

use crate::dice::Dice;

const PATIENCE: Duration = Duration::from_secs(3);

/// What all writers were told.
#[derive(Default)]
pub(super) struct Tally {
    /// Each has added 1 to `votes/all`.
    pub(super) batches: RefCell<Vec<Acknowledged>>,
    /// The keys of `pages`, and elements of `tags/all`, that were made and not deleted. Each is one writer's own.
    pub(super) names: RefCell<BTreeSet<String>>,
    /// The document and the revision of each leaf that was pushed to `notes/all`.
    pub(super) leaves: RefCell<BTreeSet<(String, String)>>,
    /// What was typed into `pads/all`.
    pub(super) typed: RefCell<Vec<String>>,
    /// The region that has written on an old copy. It lacked some of its names there, and has used dots again.
    pub(super) on_a_copy: Cell<Option<&'static str>>,
    pub(super) is_paused: Cell<bool>,
    pub(super) under_way: Cell<usize>,
}

/// A batch, and what it did to a key that all write.
pub(super) struct Acknowledged {
    pub(super) dot: Dot,
    /// What its region had when it answered.
    pub(super) seen: VersionVector,
    pub(super) shared: String,
    pub(super) deletes: bool,
}

pub(super) struct Writer {
    pub(super) region: &'static str,
    pub(super) servers: Vec<String>,
    pub(super) store: StoreId,
    pub(super) network: Network,
    pub(super) dice: Dice,
    pub(super) tally: Rc<Tally>,
}

impl Writer {
    /// Writes until the schedule ends.
    pub(super) async fn run(mut self) {
        let mut mine: Vec<String> = Vec::new();
        for n in 0..=u64::MAX {
            tokio::time::sleep(self.dice.ms(50, 700)).await;
            if self.tally.is_paused.get() {
                continue;
            }
            let name = format!("{}-{n}", self.region);
            let is_on_a_copy = self.tally.on_a_copy.get() == Some(self.region);
            let (shared, deletes) = (
                format!("shared-{}", self.dice.below(12)),
                self.dice.one_in(3) || is_on_a_copy,
            );
            let gone = (!mine.is_empty() && !is_on_a_copy && self.dice.one_in(2))
                .then(|| mine.swap_remove(self.dice.index(mine.len())));
            let put = |key: &str| json!({"collection": "pages", "key": key, "put": name});
            let delete = |key: &str| json!({"collection": "pages", "key": key, "delete": true});
            let mut operations = vec![
                if deletes {
                    delete(&shared)
                } else {
                    put(&shared)
                },
                put(&name),
                json!({"collection": "votes", "key": "all", "ops": {"increment": 1}}),
                json!({"collection": "tags", "key": "all", "ops": {"add": [name], "remove": gone.as_slice()}}),
            ];
            operations.extend(gone.as_deref().map(delete));
            let (dot, seen) = self
                .insist(&name, &json!({ "operations": operations }))
                .await;
            self.tally.batches.borrow_mut().push(Acknowledged {
                dot,
                seen,
                shared,
                deletes,
            });
            self.push(&format!("note-{}", n % 20), &format!("1-{name}"))
                .await;
            self.type_in(format!("<{name}>")).await;
            let mut names = self.tally.names.borrow_mut();
            names.retain(|name| Some(name) != gone.as_ref());
            names.insert(name.clone());
            mine.push(name);
        }
    }

    /// Pushes a leaf as a device does, once: it counts if it is acknowledged.
    async fn push(&mut self, id: &str, rev: &str) {
        let server = self.dice.pick(&self.servers).clone();
        let pushed = async {
            let mut connection = Connection::open_in(&self.network, &server, PATIENCE).await?;
            connection
                .send_with(
                    &Method::PUT,
                    "/couch/notes/all",
                    HeaderMap::new(),
                    "".into(),
                )
                .await?;
            let path = format!("/couch/notes/all/{id}?new_edits=false&rev={rev}");
            connection
                .send_with(&Method::PUT, &path, HeaderMap::new(), "{}".into())
                .await
        };
        self.tally.under_way.update(|count| count + 1);
        if pushed.await.is_ok_and(|answer| answer.status == 201) {
            self.tally
                .leaves
                .borrow_mut()
                .insert((id.to_owned(), rev.to_owned()));
        }
        self.tally.under_way.update(|count| count - 1);
    }

    /// Sends one update of Yjs, once: a new client puts a short string into the root `t`.
    async fn type_in(&mut self, word: String) {
        let client = self.dice.draw().to_le_bytes().map(|byte| byte | 0x80);
        let length = [u8::try_from(word.len()).unwrap_or_default()];
        let update = [
            &[1, 1],
            &client[..6],
            &[1, 0, 4, 1, 1, b't'],
            &length,
            word.as_bytes(),
            &[0],
        ]
        .concat();
        let server = self.dice.pick(&self.servers).clone();
        let typed = async {
            let mut connection = Connection::open_in(&self.network, &server, PATIENCE).await?;
            let headers =
                HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(media_type::BYTES))]);
            connection
                .send_with(
                    &Method::POST,
                    "/v1/collections/pads/keys/all/ops",
                    headers,
                    update.into(),
                )
                .await
        };
        self.tally.under_way.update(|count| count + 1);
        if typed.await.is_ok_and(|answer| answer.status == 200) {
            self.tally.typed.borrow_mut().push(word);
        }
        self.tally.under_way.update(|count| count - 1);
    }

    async fn insist(&mut self, name: &str, batch: &Value) -> (Dot, VersionVector) {
        self.tally.under_way.update(|count| count + 1);
        loop {
            if let Some(stands) = self.send(name, batch).await {
                self.tally.under_way.update(|count| count - 1);
                return stands;
            }
            tokio::time::sleep(self.dice.ms(100, 600)).await;
        }
    }

    async fn send(&mut self, name: &str, batch: &Value) -> Option<(Dot, VersionVector)> {
        let server = self.dice.pick(&self.servers).clone();
        let mut connection = Connection::open_in(&self.network, &server, PATIENCE)
            .await
            .ok()?;
        let mut headers =
            HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(media_type::JSON))]);
        headers.insert(header::IDEMPOTENCY_KEY, name.parse().ok()?);
        let sent = connection.send_with(
            &Method::POST,
            "/v1/batch",
            headers,
            batch.to_string().into(),
        );
        let answer = sent.await.ok().filter(|answer| answer.status == 200)?;
        let text = |name| answer.headers.get(name)?.to_str().ok();
        let seen = token::read(TokenKind::Session, self.store, text(header::SESSION)?).ok()?;
        Some((text(header::DOT)?.parse().ok()?, seen))
    }
}
