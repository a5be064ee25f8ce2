//! The listener's settings from environment variables.

use std::borrow::Cow;

use atoll_core::types::mixed::Reply;

use crate::notifications::setting::KeyspaceEvents;

const EVENTS_VARIABLE: &str = "ATOLL_REDIS_KEYSPACE_EVENTS";
const RETRY_VARIABLE: &str = "ATOLL_REDIS_RETRY_ERROR";

/// Settings of the Redis listener.
#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// The initial value of `notify-keyspace-events`.
    pub(crate) events: KeyspaceEvents,
    /// Many clients of a standalone server retry `LOADING`, but know `TRYAGAIN` only from Redis Cluster.
    prefers_loading: bool,
}

impl Options {
    /// `variable` returns the value of a variable, which is empty if unset.
    ///
    /// # Errors
    /// A message that names the invalid variable.
    pub fn from_variables(variable: impl Fn(&str) -> String) -> Result<Options, String> {
        let events = variable(EVENTS_VARIABLE).parse::<KeyspaceEvents>();
        Ok(Options {
            events: events.map_err(|why| format!("{EVENTS_VARIABLE}: {why}"))?,
            prefers_loading: match variable(RETRY_VARIABLE).as_str() {
                "" | "TRYAGAIN" => false,
                "LOADING" => true,
                other => {
                    return Err(format!(
                        "{RETRY_VARIABLE} must be TRYAGAIN or LOADING, not {other:?}"
                    ));
                }
            },
        })
    }

    /// The reply for one of Atoll's own errors.
    pub(crate) fn error_reply(self, error: Cow<'static, str>) -> Reply {
        Reply::Error(match error.strip_prefix("TRYAGAIN ") {
            Some(why) if self.prefers_loading => format!("LOADING {why}").into(),
            _ => error,
        })
    }
}
