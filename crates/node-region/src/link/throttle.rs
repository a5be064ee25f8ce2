//! Keeps an outgoing link's batches to the bandwidth limit. Control frames are neither charged nor delayed.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use atoll_node_host::traffic::Path;
use atoll_replication::mux::Sender;

pub(super) struct Throttle {
    path: Arc<Path>,
    resumes_at: Option<Instant>,
}

impl Throttle {
    pub(super) fn new(path: Arc<Path>) -> Throttle {
        Throttle {
            path,
            resumes_at: None,
        }
    }

    /// Charges what `sender` has sent, and sets what its next chunk may contain.
    pub(super) fn regulate(&mut self, sender: &mut Sender) {
        let sent_bytes = sender.take_sent_batch_bytes();
        if self.path.limit().is_none() {
            self.resumes_at = None;
        } else if sent_bytes > 0 {
            self.resumes_at = self.path.charge(sent_bytes);
        }
        self.resumes_at = self.resumes_at.filter(|at| *at > Instant::now());
        sender.limit_fragments(self.resumes_at.map_or(self.path.piece_bytes(), |_| 0));
    }

    /// The time until [`Throttle::regulate`] is due.
    pub(super) fn wakeup(&self) -> Duration {
        self.resumes_at.map_or(Duration::MAX, |at| {
            at.saturating_duration_since(Instant::now())
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use atoll_node_host::traffic::Traffic;
    use atoll_replication::mux::Signal;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn batches_keep_to_the_limit_and_control_frames_never_wait() {
        for multiplexes in [true, false] {
            let path = Traffic::new(Some(10_000)).path(&"us".parse().unwrap());
            let (mut throttle, mut sender) = (Throttle::new(path), Sender::default());
            if multiplexes {
                sender.switch();
            }
            let began = Instant::now();
            sender.push_batch(vec![0; 205_000].into(), Duration::ZERO);
            for _ in 0..1000 {
                throttle.regulate(&mut sender);
                sender.on_signal(Signal::Echo, began.elapsed());
                if sender.next_chunk(began.elapsed()).is_some() {
                    continue;
                }
                if sender.batch_bytes() > 0 {
                    break;
                }
                sender.push_control(Bytes::from_static(b"heartbeat"));
                assert!(sender.next_chunk(began.elapsed()).is_some());
                tokio::time::sleep(throttle.wakeup()).await;
            }
            assert!(sender.batch_bytes() > 0);
            assert_eq!(began.elapsed().as_secs(), 20);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn removing_the_limit_releases_a_waiting_link() {
        let traffic = Traffic::new(Some(10_000));
        let mut throttle = Throttle::new(traffic.path(&"us".parse().unwrap()));
        let mut sender = Sender::default();
        sender.push_batch(vec![0; 5_000].into(), Duration::ZERO);
        assert!(sender.next_chunk(Duration::ZERO).is_some());
        throttle.regulate(&mut sender);
        assert_eq!(sender.batch_bytes(), 0);
        traffic.limit.set(None);
        throttle.regulate(&mut sender);
        assert_eq!(sender.batch_bytes(), Sender::default().batch_bytes());
    }
}
