//! Skips the polls of a future that has not been woken.
//!
//! `select!` polls all of its branches at every step of a busy task, and each poll of a stop signal takes two locks.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll, Wake, Waker};

/// Behaves like `future`. It allocates twice, so it suits only futures that outlast many polls.
pub fn when_woken<F: Future>(future: F) -> WhenWoken<F> {
    WhenWoken {
        future: Box::pin(future),
        signal: None,
    }
}

/// The future of [`when_woken`].
#[must_use]
pub struct WhenWoken<F> {
    future: Pin<Box<F>>,
    signal: Option<Arc<Signal>>,
}

struct Signal {
    is_woken: AtomicBool,
    task: Waker,
}

impl<F: Future> Future for WhenWoken<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.get_mut();
        if let Some(signal) = &this.signal
            && !signal.is_woken.load(SeqCst)
            && signal.task.will_wake(context.waker())
        {
            return Poll::Pending;
        }
        let signal = Arc::new(Signal {
            is_woken: AtomicBool::new(false),
            task: context.waker().clone(),
        });
        this.signal = Some(Arc::clone(&signal));
        let waker = Waker::from(signal);
        this.future.as_mut().poll(&mut Context::from_waker(&waker))
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.task.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::poll_fn;

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn only_a_wake_up_or_another_task_polls_the_future_again() {
        let wakers = RefCell::new(Vec::<Waker>::new());
        let mut future = when_woken(poll_fn(|context| {
            wakers.borrow_mut().push(context.waker().clone());
            Poll::<()>::Pending
        }));
        for polls_before in [0_usize, 2] {
            let task = Arc::new(Signal {
                is_woken: AtomicBool::new(false),
                task: Waker::noop().clone(),
            });
            let waker = Waker::from(Arc::clone(&task));
            let mut poll = || -> usize {
                assert!(
                    future
                        .poll_unpin(&mut Context::from_waker(&waker))
                        .is_pending()
                );
                wakers.borrow().len() - polls_before
            };
            assert_eq!([poll(), poll()], [1, 1]);
            wakers.borrow()[polls_before].wake_by_ref();
            assert!(task.is_woken.load(SeqCst));
            assert_eq!([poll(), poll()], [2, 2]);
        }
    }
}
