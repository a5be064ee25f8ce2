//! One HTTP request to one node. Unlike the SDK, it adds no retry and no idempotency key.

use std::time::Duration;

use anyhow::bail;
use atoll_api::http::{Problem, Reason};
use atoll_client::{Connection, RawAnswer};
use http::{HeaderMap, HeaderValue, Method};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::clients::leaves_unchanged;
use crate::cluster::Node;
use crate::history::Answer;
use crate::users;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
pub(crate) struct Call {
    method: Method,
    path: String,
    headers: HeaderMap,
    body: String,
}

/// The result of one attempt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Reply {
    pub(crate) node: String,
    /// `None` without an HTTP response.
    pub(crate) status: Option<u16>,
    /// A read of an absent key succeeds with null.
    pub(crate) answer: Answer<Value>,
}

impl Call {
    /// A request by the administrator.
    pub(crate) fn new(method: Method, path: impl Into<String>) -> Call {
        let call = Call {
            method,
            path: path.into(),
            headers: HeaderMap::new(),
            body: String::new(),
        };
        call.by(Some(users::ADMIN)).header("atoll-timeout", "8s")
    }

    pub(crate) fn get(collection: &str, key: &str) -> Call {
        Call::new(Method::GET, key_path(collection, key))
    }

    pub(crate) fn put(collection: &str, key: &str, value: &Value) -> Call {
        Call::new(Method::PUT, key_path(collection, key)).json(value)
    }

    pub(crate) fn add(collection: &str, key: &str, amount: i64) -> Call {
        Call::new(Method::POST, key_path(collection, key) + "/ops")
            .json(&serde_json::json!({"increment": amount}))
    }

    pub(crate) fn json(mut self, body: &Value) -> Call {
        self.body = body.to_string();
        self.header("content-type", "application/json")
    }

    pub(crate) fn header(mut self, name: &'static str, value: &str) -> Call {
        self.headers.insert(
            name,
            HeaderValue::from_str(value).expect("our headers are ASCII"),
        );
        self
    }

    pub(crate) fn by(mut self, user: Option<&str>) -> Call {
        self.headers.remove("authorization");
        match user {
            Some(user) => self.header("authorization", &users::bearer(user)),
            None => self,
        }
    }

    pub(crate) async fn send(&self, node: &Node) -> Reply {
        let (status, answer) = match Connection::open(node.client.server(), TIMEOUT).await {
            Err(error) => (None, Answer::Refused(error.to_string())),
            Ok(mut connection) => {
                let (headers, body) = (self.headers.clone(), self.body.clone().into());
                match connection
                    .send_with(&self.method, &self.path, headers, body)
                    .await
                {
                    Ok(response) => (Some(response.status), self.classify(&response)),
                    Err(error) => (None, Answer::Unknown(error.to_string())),
                }
            }
        };
        Reply {
            node: node.id.name(),
            status,
            answer,
        }
    }

    /// The response's body, or an error unless the request succeeded.
    pub(crate) async fn fetch(&self, node: &Node) -> anyhow::Result<Value> {
        let reply = self.send(node).await;
        match reply.answer {
            Answer::Ok(value) => Ok(value),
            Answer::Refused(why) | Answer::Unknown(why) => {
                bail!("{} {} at {}: {why}", self.method, self.path, reply.node)
            }
        }
    }

    fn classify(&self, response: &RawAnswer) -> Answer<Value> {
        let text = String::from_utf8_lossy(&response.body).into_owned();
        if response.status < 400 {
            return Answer::Ok(
                serde_json::from_slice(&response.body).unwrap_or(Value::String(text)),
            );
        }
        let Ok(problem) = serde_json::from_str::<Problem>(&text) else {
            return Answer::Unknown(text);
        };
        let why = format!("{}: {}", problem.reason_word, problem.detail);
        match problem.reason() {
            Some(Reason::NotFound) if self.method == Method::GET => Answer::Ok(Value::Null),
            Some(reason) if leaves_unchanged(reason) => Answer::Refused(why),
            _ => Answer::Unknown(why),
        }
    }
}

fn key_path(collection: &str, key: &str) -> String {
    format!("/v1/collections/{collection}/keys/{key}")
}
