//! Keeps one runtime worker in reserve, to take over from workers that the disk has blocked.
//!
//! Tokio would wake an idle worker for most requests. This task occupies the worker instead, so the reserve costs requests nothing.
//! Once a disk call is blocked, the task releases the worker, which then polls the sockets and steals the queued tasks.
//! Later disk calls leave their worker first, so they cannot block the spare one.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::disk_calls::Sampler;
use crate::disk_health::DiskHealth;

/// A takeover needs two samples, which must fit into Raft's election timeout.
const SAMPLE_EVERY: Duration = Duration::from_millis(100);
const STOLEN_WITHIN: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(crate) struct Spare {
    is_reserved: AtomicBool,
    has_taken_over: AtomicBool,
}

impl Spare {
    pub(crate) fn is_reserved(&self) -> bool {
        self.is_reserved.load(SeqCst)
    }

    pub(crate) fn has_taken_over(&self) -> bool {
        self.has_taken_over.load(SeqCst)
    }
}

/// Must be a task of its own, on a runtime with at least two workers.
pub async fn run(disk: DiskHealth, stop: CancellationToken) {
    let (spare, mut sampler) = (disk.spare(), Sampler::default());
    let mut is_needed = || {
        let is_blocked = sampler.oldest(disk.calls()) > 0;
        spare.has_taken_over.store(is_blocked, SeqCst);
        is_blocked
    };
    while !stop.is_cancelled() {
        if !is_needed()
            && let Some(marker) = reserve()
        {
            spare.is_reserved.store(true, SeqCst);
            loop {
                std::thread::sleep(SAMPLE_EVERY);
                if is_needed() || marker.is_finished() || stop.is_cancelled() {
                    break;
                }
            }
            spare.is_reserved.store(false, SeqCst);
        }
        stop.run_until_cancelled(tokio::time::sleep(SAMPLE_EVERY))
            .await;
    }
}

/// Tries to move all other tasks off the current worker.
///
/// Returns an empty task in the worker's LIFO slot, which no other worker can steal. That task finishes only if this thread
/// does not own the worker, or if the runtime shuts down.
fn reserve() -> Option<JoinHandle<()>> {
    // Makes tasks that have yielded stealable. Another thread may win the worker meanwhile.
    tokio::task::block_in_place(|| ());
    // The second task pushes the first to the end of the queue, which wakes another worker.
    let [last_in_queue, marker] = [(); 2].map(|()| tokio::spawn(async {}));
    std::thread::sleep(STOLEN_WITHIN);
    (last_in_queue.is_finished() && !marker.is_finished()).then_some(marker)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use super::*;
    use crate::surroundings::Work;

    const MINUTE: Duration = Duration::from_secs(60);

    async fn reserved(disk: &DiskHealth) {
        let polling = async {
            while !disk.spare().is_reserved() {
                tokio::time::sleep(STOLEN_WITHIN).await;
            }
        };
        tokio::time::timeout(MINUTE, polling).await.unwrap();
    }

    /// The task is never stopped, so this also shows that the runtime can shut down.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn tasks_run_while_a_sync_and_reads_are_blocked_and_the_worker_is_reserved_again() {
        let disk = DiskHealth::new(Work::Threads);
        tokio::spawn(run(disk.clone(), CancellationToken::new()));
        for are_syncs in [[true, false, false], [false, false, true]] {
            reserved(&disk).await;
            let blocked = are_syncs.map(|is_sync| {
                let ((begin, begun), (release, released)) = (sync_channel(1), sync_channel(1));
                let hang = move || {
                    begin.send(()).unwrap();
                    released.recv_timeout(MINUTE)
                };
                let disk = disk.clone();
                let task = tokio::spawn(async move {
                    if is_sync {
                        disk.sync_fast(hang).await.unwrap()
                    } else {
                        disk.call(hang)
                    }
                });
                begun.recv_timeout(MINUTE).unwrap();
                (release, task)
            });
            tokio::spawn(tokio::time::sleep(STOLEN_WITHIN))
                .await
                .unwrap();
            for (release, task) in blocked {
                release.send(()).unwrap();
                assert_eq!(task.await.unwrap(), Ok(()));
            }
        }
        reserved(&disk).await;
    }
}
