//! Runs `yrs` in a worker process. On unexpected input, the library can loop forever, panic or exhaust memory.

use std::time::Duration;

use bytes::Bytes;
use prost::{Message, Oneof};

use atoll_api::http::RootKind;
use atoll_core::intent::Rejection;
use atoll_isolation::{Callback, Program, Stopped};

use super::{document, shown, undo};
use crate::workers::Queue;
use crate::{Data, DataError};

pub const PROGRAM: Program = Program {
    name: "yjs",
    time_max: Duration::from_secs(20),
    run,
};

#[derive(Message)]
struct JobPb {
    #[prost(bytes = "bytes", tag = "1")]
    update: Bytes,
    #[prost(oneof = "Task", tags = "2, 3, 4, 5, 6, 7")]
    task: Option<Task>,
}

/// The first four render the root of the given name.
#[derive(Oneof)]
enum Task {
    #[prost(string, tag = "2")]
    Text(String),
    #[prost(string, tag = "3")]
    Map(String),
    #[prost(string, tag = "4")]
    Array(String),
    #[prost(string, tag = "5")]
    Xml(String),
    #[prost(bytes, tag = "6")]
    RevertTo(Vec<u8>),
    #[prost(message, tag = "7")]
    Decode(()),
}

impl Data {
    /// One root of a text as plain text, JSON or XML.
    pub async fn render_text(
        &self,
        update: Bytes,
        kind: RootKind,
        name: String,
    ) -> Result<Bytes, DataError> {
        let task = match kind {
            RootKind::Text => Task::Text(name),
            RootKind::Map => Task::Map(name),
            RootKind::Array => Task::Array(name),
            RootKind::Xml => Task::Xml(name),
        };
        self.run_yrs(update, task).await
    }

    /// The update that reverts a text from `now` to `then`, or `None` if their content is equal.
    pub(crate) async fn revert_text(
        &self,
        then: Bytes,
        now: Bytes,
    ) -> Result<Option<Bytes>, DataError> {
        let update = self.run_yrs(now, Task::RevertTo(then.into())).await?;
        Ok((!update.is_empty()).then_some(update))
    }

    /// Whether `yrs` decodes an update without repairs.
    pub(super) async fn yrs_decodes(&self, update: Bytes) -> Result<bool, DataError> {
        let output = self.run_yrs(update, Task::Decode(())).await?;
        Ok(output.first() == Some(&1))
    }

    async fn run_yrs(&self, update: Bytes, task: Task) -> Result<Bytes, DataError> {
        let input = JobPb {
            update,
            task: Some(task),
        }
        .encode_to_vec();
        match self.run_isolated(Queue::Texts, PROGRAM, input).await? {
            Ok(output) => Ok(output.into()),
            Err(limit @ (Stopped::Time | Stopped::Memory)) => {
                let message: String = describe_limit(&limit, self.memory().plan().limit_bytes);
                Err(Rejection::TooLarge(message).into())
            }
            Err(Stopped::Crashed) => Err(DataError::NotMerged),
            Err(Stopped::MemoryInUse | Stopped::Aborted | Stopped::Unavailable(_)) => {
                Err(DataError::FunctionsBusy)
            }
        }
    }
}

/// A killed worker does not reveal its need, so the figure is a lower bound.
fn describe_limit(limit: &Stopped, node_bytes: Option<usize>) -> String {
    let need: String = match node_bytes {
        Some(bytes) if *limit == Stopped::Memory => format!(
            ", and the request needs a node with at least {} MiB of memory",
            (bytes >> 20) + 1
        ),
        _ => String::new(),
    };
    format!("cannot load this text on the server: {limit}{need}; read it as a Yjs update instead")
}

fn run(input: &[u8], _: &mut Callback<'_>) -> Option<Vec<u8>> {
    let JobPb { update, task } = JobPb::decode(input).ok()?;
    let render = |kind, name: &str| {
        shown::root(&update, kind, name)
            .ok()
            .map(String::into_bytes)
    };
    match task? {
        Task::Text(name) => render(RootKind::Text, &name),
        Task::Map(name) => render(RootKind::Map, &name),
        Task::Array(name) => render(RootKind::Array, &name),
        Task::Xml(name) => render(RootKind::Xml, &name),
        Task::RevertTo(then) => {
            let reverting = undo::back_to(&Bytes::from(then), &update).ok()?;
            Some(reverting.unwrap_or_default().into())
        }
        Task::Decode(()) => Some(vec![u8::from(document::reads(&update))]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lack_of_memory_names_a_larger_node() {
        let node_bytes: Option<usize> = Some(256 << 20);
        assert!(describe_limit(&Stopped::Memory, node_bytes).contains("at least 257 MiB"));
        assert!(!describe_limit(&Stopped::Time, node_bytes).contains("MiB"));
    }
}
