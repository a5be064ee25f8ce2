//! The settings of the async runtime's threads.

use std::time::Duration;

use tokio::runtime::Builder;

/// Unoptimized builds have large stack frames. Rust's default is 2 MiB.
const THREAD_STACK_BYTES: usize = 8 << 20;
/// Idle blocking threads get tasks in turn, so with Tokio's 10 s, ten tasks per second would keep 100 threads alive after a burst.
/// Each thread holds its stack and an allocator cache, whose objects keep their pages from being returned.
const IDLE_THREAD_LIFETIME: Duration = Duration::from_millis(100);

/// Without `worker_threads`, Tokio chooses the number.
pub(crate) fn builder(worker_threads: Option<usize>) -> Builder {
    let mut builder: Builder = Builder::new_multi_thread();
    builder.enable_all().thread_name("atoll");
    builder.thread_stack_size(THREAD_STACK_BYTES);
    builder.thread_keep_alive(IDLE_THREAD_LIFETIME);
    if let Some(threads) = worker_threads {
        builder.worker_threads(threads);
    }
    builder
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Barrier, mpsc};

    use super::*;

    #[test]
    fn light_work_does_not_keep_the_threads_of_a_burst_alive() {
        const BURST: usize = 64;
        let (stop, stopped) = mpsc::sync_channel(BURST);
        let mut builder = builder(Some(1));
        builder.on_thread_stop(move || stop.try_send(()).unwrap_or_default());
        let runtime = builder.build().unwrap();
        let barrier = Arc::new(Barrier::new(BURST + 1));
        for barrier in std::iter::repeat_n(Arc::clone(&barrier), BURST) {
            runtime.spawn_blocking(move || barrier.wait());
        }
        barrier.wait();
        let mut count = 0;
        for _ in 0..1000 {
            runtime.block_on(runtime.spawn_blocking(|| ())).unwrap();
            std::thread::sleep(Duration::from_millis(20));
            count += stopped.try_iter().count();
            if count >= BURST / 2 {
                return;
            }
        }
        panic!("only {count} threads have ended");
    }
}
