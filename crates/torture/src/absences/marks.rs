//! Marks: writes to every type that only add, so a reader can tell of each whether it is there.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use atoll_client::{Connection, RawAnswer};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method};
use serde_json::{Value, json};

use crate::cluster::Node;
use crate::settle::patiently;
use crate::users;

const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// `atoll` in Base64.
const ATTACHMENT: &str = "YXRvbGw=";

/// A collection that takes marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Holder {
    Register,
    Document,
    Counter,
    Set,
    Map,
    Revisions,
    Text,
    /// Documents with a unique field, which are read through its index.
    Rules,
}

/// One write. Marks with one name go to one key, where the type allows it.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    pub(super) holder: Holder,
    pub(super) name: String,
    /// Below 60, and used once under a name.
    pub(super) number: u8,
}

struct Call {
    method: Method,
    path: String,
    media: &'static str,
    body: Vec<u8>,
}

impl Holder {
    pub(super) const ALL: [Holder; 8] = [
        Holder::Register,
        Holder::Document,
        Holder::Counter,
        Holder::Set,
        Holder::Map,
        Holder::Revisions,
        Holder::Text,
        Holder::Rules,
    ];

    /// Whether all marks of a name are in one key that can expire.
    pub(super) fn can_expire(self) -> bool {
        matches!(
            self,
            Holder::Document | Holder::Counter | Holder::Set | Holder::Map
        )
    }

    fn collection(self) -> String {
        format!("marks-{self:?}").to_lowercase()
    }

    pub(super) fn declared(self) -> Value {
        let name = self.collection();
        match self {
            Holder::Rules => {
                json!({"name": name, "type": "Document", "fields": [{"path": "/id", "unique": true}]})
            }
            _ => json!({"name": name, "type": format!("{self:?}")}),
        }
    }
}

impl Mark {
    /// Repeats it until it is acknowledged.
    pub(super) async fn write(&self, node: &Node, life: Option<Duration>) -> anyhow::Result<()> {
        let mut headers = HeaderMap::new();
        if let Some(life) = life {
            let after = HeaderValue::try_from(format!("{}s", life.as_secs()))?;
            headers.insert("atoll-expires-after", after);
        }
        if self.holder == Holder::Counter {
            headers.insert("idempotency-key", HeaderValue::try_from(self.id())?);
        }
        if self.holder == Holder::Revisions {
            let database = Call::json(Method::PUT, self.path(), &json!({}));
            database.until(node, &headers, &[201, 412]).await?;
        }
        // A revision that is repeated conflicts with itself.
        let done: &[u16] = match self.holder {
            Holder::Revisions => &[201, 409],
            _ => &[200],
        };
        self.writing().until(node, &headers, done).await.map(drop)
    }

    pub(super) async fn delete(&self, node: &Node) -> anyhow::Result<()> {
        let call = Call::plain(Method::DELETE, self.path());
        call.until(node, &HeaderMap::new(), &[200]).await.map(drop)
    }

    pub(super) async fn is_shown(&self, node: &Node) -> anyhow::Result<bool> {
        let (path, word) = (self.path(), self.word());
        let path = match self.holder {
            Holder::Revisions => format!("{path}/{word}/file"),
            Holder::Text => format!("{path}?text=t"),
            Holder::Rules => format!(
                "/v1/collections/{}/keys?field=/id&equals={}",
                self.holder.collection(),
                self.id()
            ),
            _ => path,
        };
        let call = Call::plain(Method::GET, path);
        let answer = call.until(node, &HeaderMap::new(), &[200, 404]).await?;
        let text = String::from_utf8_lossy(&answer.body);
        Ok(answer.status == 200
            && match self.holder {
                Holder::Counter => text.trim().parse::<u64>()? & (1 << self.number) != 0,
                Holder::Revisions => text == "atoll",
                _ => text.contains(&word),
            })
    }

    fn word(&self) -> String {
        format!("m{:02}", self.number)
    }

    fn id(&self) -> String {
        format!("{}-{}", self.name, self.word())
    }

    fn path(&self) -> String {
        let (collection, name) = (self.holder.collection(), &self.name);
        match self.holder {
            Holder::Revisions => format!("/couch/{collection}/{name}"),
            Holder::Register | Holder::Rules => {
                format!("/v1/collections/{collection}/keys/{}", self.id())
            }
            _ => format!("/v1/collections/{collection}/keys/{name}"),
        }
    }

    fn writing(&self) -> Call {
        let (path, word) = (self.path(), self.word());
        let operate = |body| Call::json(Method::POST, format!("{path}/ops"), &body);
        match self.holder {
            Holder::Register => Call::json(Method::PUT, path, &json!(word)),
            Holder::Rules => Call::json(Method::PUT, path, &json!({"id": self.id()})),
            Holder::Document => Call {
                media: "application/merge-patch+json",
                ..Call::json(Method::PATCH, path, &json!({word: true}))
            },
            Holder::Counter => operate(json!({"increment": 1_u64 << self.number})),
            Holder::Set => operate(json!({"add": [word]})),
            Holder::Map => operate(json!({"put": {word: true}})),
            Holder::Revisions => {
                let file = json!({"content_type": "text/plain", "data": ATTACHMENT});
                let document = json!({"_attachments": {"file": file}});
                Call::json(Method::PUT, format!("{path}/{word}"), &document)
            }
            // An update of Yjs: one client, one item, a string in the root `t`, no deletes.
            Holder::Text => Call {
                media: "application/octet-stream",
                body: [
                    &[1, 1, self.number + 1, 0, 4, 1, 1, b't', 3],
                    word.as_bytes(),
                    &[0],
                ]
                .concat(),
                ..operate(Value::Null)
            },
        }
    }
}

impl Call {
    fn plain(method: Method, path: String) -> Call {
        Call {
            method,
            path,
            media: "application/json",
            body: Vec::new(),
        }
    }

    fn json(method: Method, path: String, body: &Value) -> Call {
        Call {
            body: body.to_string().into(),
            ..Call::plain(method, path)
        }
    }

    async fn until(
        &self,
        node: &Node,
        headers: &HeaderMap,
        statuses: &[u16],
    ) -> anyhow::Result<RawAnswer> {
        let mut headers = headers.clone();
        headers.insert("authorization", users::bearer(users::ADMIN).parse()?);
        headers.insert("content-type", HeaderValue::from_static(self.media));
        let answer = patiently(async || {
            let mut connection = Connection::open(node.client.server(), ANSWER_WITHIN).await?;
            let body = Bytes::from(self.body.clone());
            let answer = connection
                .send_with(&self.method, &self.path, headers.clone(), body)
                .await?;
            ensure!(answer.status < 500, "{answer:?}");
            Ok(answer)
        });
        let what = || format!("{} {} at {}", self.method, self.path, node.id.name());
        let answer = answer.await.with_context(what)?;
        if !statuses.contains(&answer.status) {
            bail!("{}: {answer:?}", what());
        }
        Ok(answer)
    }
}
