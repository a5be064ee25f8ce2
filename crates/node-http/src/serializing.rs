//! Serializes responses. A long one must not keep the worker from health checks, and its length is unknown in advance.

use std::io::{self, Write};

use serde::Serialize;
use tokio::sync::Semaphore;

use atoll_node_host::surroundings::Work;

/// Takes less than a millisecond to serialize.
const SHORT_BYTES: usize = 256 << 10;
/// No reservation covers a response until it is serialized.
static THREADS: Semaphore = Semaphore::const_new(1);

/// Like [`serde_json::to_vec`]. A long value is serialized again, while another thread serves requests.
pub fn to_json(value: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut short = Short(Vec::with_capacity(128));
    match serde_json::to_writer(&mut short, value) {
        Ok(()) => Ok(short.0),
        // On a runtime with one thread, as in the simulator, this runs in line.
        Err(error) if error.is_io() => {
            Work::Threads.run_bounded(&THREADS, || serde_json::to_vec(value))
        }
        Err(error) => Err(error),
    }
}

/// Fails beyond [`SHORT_BYTES`].
struct Short(Vec<u8>);

impl Write for Short {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > SHORT_BYTES {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;
    use std::time::Duration;

    use super::*;

    /// Whether another task can run while this value is serialized.
    struct OtherTaskRuns;

    impl Serialize for OtherTaskRuns {
        fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            let (sender, receiver) = sync_channel(1);
            tokio::spawn(async move { sender.send(()) });
            to.serialize_bool(receiver.recv_timeout(Duration::from_secs(30)).is_ok())
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_long_value_leaves_the_worker_to_other_tasks() {
        assert_eq!(to_json(&["short"]).unwrap(), br#"["short"]"#);
        let long = "x".repeat(SHORT_BYTES);
        let expected = format!(r#"["{long}",true]"#);
        let json = tokio::spawn(async move { to_json(&(long, OtherTaskRuns)) });
        assert!(json.await.unwrap().unwrap() == expected.as_bytes());
    }
}
