//! A connection that goes on in another protocol. It stays in its task, so it keeps its place and ends with the node.

use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

/// Comes with each request that asks for an upgrade.
#[derive(Clone)]
pub struct Upgrade {
    next: Arc<Mutex<Option<BoxFuture<'static, ()>>>>,
    ending: CancellationToken,
}

impl Upgrade {
    pub(super) fn new(ending: CancellationToken) -> Upgrade {
        Upgrade {
            next: Arc::default(),
            ending,
        }
    }

    /// Says what runs once the answer is sent. It is to end in order when the token is cancelled.
    pub fn go_on(&self, next: impl FnOnce(CancellationToken) -> BoxFuture<'static, ()>) {
        *self.next.lock().unwrap_or_else(PoisonError::into_inner) = Some(next(self.ending.clone()));
    }

    /// Runs that, if there is any, and tells it to end when the connection has `outlived` its certificates.
    pub(super) async fn run(self, outlived: impl Future<Output = ()>) {
        let Some(mut next) = self
            .next
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
        else {
            return;
        };
        tokio::select! {
            () = &mut next => return,
            () = outlived => self.ending.cancel(),
        }
        next.await;
    }
}
