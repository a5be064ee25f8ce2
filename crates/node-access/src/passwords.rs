//! Argon2id, and what keeps guessing slow and cheap for the node.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher as _, PasswordVerifier as _};
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::Instant;

use atoll_api::access::TOKEN_PREFIX;
use atoll_api::http::Reason;
use atoll_node_host::surroundings::Work;

use crate::actor::NoAccess;
use crate::known::Fingerprint;
use crate::{jwt, lock};

/// From one address for one user, within [`WINDOW`].
const FAILURES_MAX: u8 = 10;
const WINDOW: Duration = Duration::from_secs(60);
/// Failures are counted in so many places, chosen by a secret hash: no flood of names makes the table grow or forget.
const PLACES: usize = 1 << 16;
/// Different passwords that wait for their turn. Suspect attempts may fill only half of the queue.
const WAITING_MAX: usize = 128;
/// After a suspect attempt fails, other suspect attempts wait this many times as long as the hash took.
const REST: u32 = 9;
const NICENESS: i32 = 10;

pub(crate) struct Passwords {
    work: Work,
    began: Instant,
    /// One hash at a time.
    turn: Arc<Semaphore>,
    /// Taken before `turn` by suspect attempts: those that follow a failure for the same user and address, or failures for many
    /// users from the address. All other attempts never wait for a pause.
    suspect_turn: Arc<Semaphore>,
    /// Those who show the same at once share one hash.
    waiting: Mutex<HashMap<Fingerprint, Arc<OnceCell<bool>>>>,
    failures: Mutex<Vec<Failures>>,
    placing: RandomState,
}

#[derive(Clone, Copy, Default)]
struct Failures {
    count: u8,
    /// In seconds since the node began.
    until: u32,
}

/// Who tries.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Attempt<'a> {
    pub(crate) from: Option<IpAddr>,
    pub(crate) user: &'a str,
}

/// A password's place among those that wait.
struct Waiting<'a> {
    of: &'a Passwords,
    shown: Fingerprint,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        lock(&self.of.waiting).remove(&self.shown);
    }
}

impl Passwords {
    pub(crate) fn new(work: Work) -> Passwords {
        Passwords {
            work,
            began: Instant::now(),
            turn: Arc::new(Semaphore::new(1)),
            suspect_turn: Arc::new(Semaphore::new(1)),
            waiting: Mutex::default(),
            failures: Mutex::default(),
            placing: RandomState::new(),
        }
    }

    pub(crate) async fn hash(&self, password: String) -> Result<String, NoAccess> {
        if !(8..=1024).contains(&password.len())
            || password.starts_with(TOKEN_PREFIX)
            || jwt::is_jwt(&password)
        {
            let detail =
                "password: must be 8 to 1,024 bytes long and must not look like a token or a JWT";
            return Err(NoAccess::new(Reason::InvalidValue, detail));
        }
        let _turn = self.turn.acquire().await;
        let hashed = self.work.run(move || hash(&password)).await.ok().flatten();
        hashed.ok_or_else(|| NoAccess::new(Reason::Internal, "the password could not be hashed"))
    }

    /// Refuses who has failed too often. This comes before any cache, which would answer guesses at no cost.
    pub(crate) fn admit(&self, attempt: Attempt<'_>) -> Result<(), NoAccess> {
        match self.count(attempt, |count| count) {
            (..FAILURES_MAX, _) => Ok(()),
            (_, seconds) => Err(NoAccess::too_many(
                seconds,
                "too many wrong passwords for this user from this address; wait, or authenticate with a token",
            )),
        }
    }

    /// Changes the failures of an attempt. Answers with them, and with the seconds until they are forgotten.
    fn count(&self, attempt: impl Hash, change: impl FnOnce(u8) -> u8) -> (u8, u32) {
        let seconds = |span: Duration| u32::try_from(span.as_secs()).unwrap_or(u32::MAX);
        let (now, place) = (
            seconds(self.began.elapsed()),
            self.placing.hash_one(attempt) % PLACES as u64,
        );
        let mut all = lock(&self.failures);
        all.resize(PLACES, Failures::default());
        let failures = &mut all[usize::try_from(place).unwrap_or_default()];
        if failures.until <= now || failures.count == 0 {
            *failures = Failures {
                count: 0,
                until: now + seconds(WINDOW),
            };
        }
        failures.count = change(failures.count);
        (failures.count, failures.until - now)
    }

    /// Whether a password is that of `known`. Without a hash it takes as long.
    pub(crate) async fn verify(
        &self,
        attempt: Attempt<'_>,
        shown: Fingerprint,
        password: &str,
        known: Option<String>,
    ) -> Result<bool, NoAccess> {
        let (mut is_repeated, mut is_suspect) = (false, true);
        let (outcome, first) = {
            let mut waiting = lock(&self.waiting);
            let is_first = !waiting.contains_key(&shown);
            if is_first {
                // It counts until it is known to be right.
                self.admit(attempt)?;
                is_repeated = self.count(attempt, |count| count + 1).0 > 1;
                let (users, _) = self.count(attempt.from, |users| {
                    users.saturating_add(u8::from(!is_repeated))
                });
                is_suspect = is_repeated || users > FAILURES_MAX;
                if waiting.len() >= WAITING_MAX / (1 + usize::from(is_suspect)) {
                    return Err(NoAccess::too_many(
                        1,
                        "too many password checks are queued; try again",
                    ));
                }
            }
            (
                Arc::clone(waiting.entry(shown).or_default()),
                is_first.then(|| Waiting { of: self, shown }),
            )
        };
        let is_right = *outcome
            .get_or_init(|| self.compare(password.to_owned(), known, is_suspect))
            .await;
        if is_right && first.is_some() {
            self.count(attempt, |count| count.saturating_sub(1));
            self.count(attempt.from, |users| {
                users.saturating_sub(u8::from(!is_repeated))
            });
        }
        Ok(is_right)
    }

    async fn compare(&self, password: String, known: Option<String>, is_suspect: bool) -> bool {
        let suspect_turn = match is_suspect {
            true => Arc::clone(&self.suspect_turn).acquire_owned().await.ok(),
            false => None,
        };
        let (turn, runtime) = (
            Arc::clone(&self.turn).acquire_owned().await,
            tokio::runtime::Handle::current(),
        );
        // The turn goes with the work, so a caller who hangs up frees nothing.
        let comparing = move || {
            let began = std::time::Instant::now();
            let is_right = match known.as_deref().map(PasswordHash::new) {
                Some(Ok(known)) => Argon2::default()
                    .verify_password(password.as_bytes(), &known)
                    .is_ok(),
                _ => std::hint::black_box(hash(&password)).is_some_and(|hash| hash.is_empty()),
            };
            let rest = began.elapsed() * REST;
            drop(turn);
            if !is_right && is_suspect {
                runtime.spawn(async move {
                    tokio::time::sleep(rest).await;
                    drop(suspect_turn);
                });
            }
            is_right
        };
        self.work
            .run(move || meekly(comparing))
            .await
            .ok()
            .flatten()
            .unwrap_or(false)
    }
}

/// Runs `work` on a thread that yields to those that serve requests. A thread cannot raise its priority again, so it is a new one.
fn meekly<T: Send>(work: impl FnOnce() -> T + Send) -> Option<T> {
    let lowered = || {
        // Elsewhere that would be the whole process.
        if cfg!(target_os = "linux") {
            let _ = rustix::process::nice(NICENESS);
        }
        work()
    };
    std::thread::scope(|scope| {
        std::thread::Builder::new()
            .spawn_scoped(scope, lowered)
            .ok()?
            .join()
            .ok()
    })
}

fn hash(password: &str) -> Option<String> {
    let hashed =
        Argon2::default().hash_password_with_salt(password.as_bytes(), &rand::random::<[u8; 16]>());
    hashed.ok().map(|hash: PasswordHash| hash.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_pause_after_wrong_passwords_does_not_block_other_users() {
        let passwords = Passwords::new(Work::Threads);
        let _pause = passwords.suspect_turn.acquire().await;
        let known = hash("correct");
        for (user, password) in [("kim", "mistyped"), ("lee", "correct")] {
            let attempt = Attempt { from: None, user };
            let outcome = passwords
                .verify(attempt, [0; 16], password, known.clone())
                .await;
            assert_eq!(outcome, Ok(password == "correct"));
            assert_eq!(passwords.turn.available_permits(), 1);
        }
    }
}
