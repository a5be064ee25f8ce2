//! Shows and changes users and issuers.

use std::net::IpAddr;
use std::time::Duration;

use atoll_api::access::{
    AccessState, Administration, IssuerDefinition, JwtExplanation, NewPassword, NewToken,
    StoredIssuer, TokenRequest, User, UserList, UserSpec,
};
use atoll_api::http::{Reason, WriteConcern};
use atoll_core::Level;
use atoll_node_access::{Author, Book, Edit, Minting, NoAccess, Shown};

use crate::commit::{Receipt, Write};
use crate::{Data, DataError};

/// Access records may take a sixth of the memory limit, so a region with half that limit can hold them too.
const LIMIT_PER_RECORD_BYTE: usize = 6;

/// How a change is made.
#[derive(Clone, Default)]
pub struct Change {
    pub concern: WriteConcern,
    /// For the concern.
    pub within: Duration,
    /// See `User::managed_by`.
    pub manager: Option<String>,
}

type Changed = Result<Receipt, DataError>;

fn author<'a>(name: &'a str, manager: Option<&'a str>) -> Author<'a> {
    Author {
        name,
        manager,
        drawn: rand::random(),
    }
}

impl Data {
    pub fn access_state(&self) -> Result<AccessState, DataError> {
        let mut state = AccessState::default();
        self.read_users(|book| {
            (state.users, state.issuers) = (book.user_count(), book.issuer_count());
        })?;
        let status = self.access().status();
        (state.closed, state.closed_by_config) = (status.closed, status.closed_by_config);
        state.without_credentials = self.access().anonymous_uses();
        state.refusals = self.access().audit.recent();
        state.subject_overlaps = self.access().subject_overlaps();
        Ok(state)
    }

    pub fn explain_jwt(&self, jwt: &str) -> Result<JwtExplanation, DataError> {
        self.read_users(|book| book.explain(jwt, self.node().host().clock.wall_ms()))
    }

    /// Below this feature level, the settings that resolve an overlap are unavailable.
    fn rejects_overlaps(&self) -> bool {
        self.node().catalog().level >= Level::IDENTITIES
    }

    pub fn users(&self, start: &str, limit: usize) -> Result<UserList, DataError> {
        self.read_users(|book| book.users(start, limit, self.node().host().clock.wall_ms()))
    }

    pub fn user(&self, name: &str) -> Result<Option<User>, DataError> {
        self.check_is_or_grants(name)?;
        self.check_whole()?;
        Ok(self
            .access()
            .book()
            .user(name, self.node().host().clock.wall_ms()))
    }

    pub fn issuer(&self, name: &str) -> Result<Option<StoredIssuer>, DataError> {
        let issuer: Option<StoredIssuer> = self.read_users(|book| book.issuer(name))?;
        Ok(issuer.map(|one| self.with_problem(one)))
    }

    /// What `show` makes of each issuer. All of them together can be too large to keep parsed.
    pub fn issuers<T>(&self, show: impl Fn(StoredIssuer) -> T) -> Result<Vec<T>, DataError> {
        // One lock for all of them would delay a change of the book, and all requests behind that change.
        let stored = |name: &String| self.access().book().issuer(name);
        let names: Vec<String> = self.read_users(Book::issuer_names)?;
        let issuers = names.iter().filter_map(stored);
        Ok(issuers.map(|one| show(self.with_problem(one))).collect())
    }

    fn with_problem(&self, mut issuer: StoredIssuer) -> StoredIssuer {
        issuer.problem = self.problem_of(&issuer.name);
        issuer
    }

    /// Every node keeps all records in memory. Logins, revocations and removals skip this check.
    fn check_growth(&self, book: &Book, edits: &[Edit]) -> Result<(), NoAccess> {
        let needed: usize = book.grown_bytes(edits).unwrap_or(0) * LIMIT_PER_RECORD_BYTE;
        if (self.memory().plan().limit_bytes).is_some_and(|limit| needed > limit) {
            let detail: String = format!(
                "the users, tokens and issuers need nodes with at least {} MiB of memory; remove some, or raise the memory limit",
                needed.div_ceil(1 << 20)
            );
            return Err(NoAccess::new(Reason::TooLarge, detail));
        }
        Ok(())
    }

    fn read_users<T>(&self, read: impl FnOnce(&Book) -> T) -> Result<T, DataError> {
        self.check_administers(Administration::Grant)?;
        self.check_whole()?;
        Ok(read(&self.access().book()))
    }

    /// Refuses all but a user itself, and those who may grant.
    pub fn check_is_or_grants(&self, name: &str) -> Result<(), DataError> {
        match self.access().is_user(self.actor(), name) {
            true => Ok(()),
            false => self.check_administers(Administration::Grant),
        }
    }

    pub async fn close(&self, closed: bool, how: Change) -> Changed {
        self.check_administers(Administration::Grant)?;
        let node = self.node();
        if closed && let Err(why) = node.config().check_can_close() {
            let detail = format!("closed: {why}");
            return Err(NoAccess::new(Reason::InvalidValue, detail).into());
        }
        if !closed {
            self.learn_own_baseline().await?;
        }
        let replica = node.replica();
        let outcome = self
            .edit_users(how, |_| {
                Ok(Book::close(closed, replica, node.vector().get(replica)))
            })
            .await;
        if let Ok(Receipt {
            seen_by: Some(seen_by),
            ..
        })
        | Err(DataError::ConcernNotMet { seen_by, .. }) = &outcome
            && !closed
        {
            Box::pin(self.check_opened(seen_by)).await?;
        }
        outcome
    }

    pub async fn put_user(&self, name: &str, spec: UserSpec, how: Change) -> Changed {
        self.check_administers(Administration::Grant)?;
        let (by, manager) = (self.standing()?, how.manager.clone());
        let by = by.principal().unwrap_or_else(|| by.who().to_owned());
        let author = author(&by, manager.as_deref());
        self.edit_users(how, |book| {
            let edits = book.put_user(name, spec.clone(), author)?;
            self.check_growth(book, &edits)?;
            if self.rejects_overlaps() {
                book.check_user_overlaps(name, &spec)?;
            }
            Ok(edits)
        })
        .await
    }

    pub async fn remove_user(&self, name: &str, how: Change) -> Changed {
        self.check_administers(Administration::Grant)?;
        let by = self.standing()?;
        let by = by.principal().unwrap_or_else(|| by.who().to_owned());
        self.edit_users(how, |book| book.remove_user(name, author(&by, None)))
            .await
    }

    pub async fn add_token(
        &self,
        name: &str,
        request: TokenRequest,
        how: Change,
    ) -> Result<(Receipt, NewToken), DataError> {
        self.check_is_or_grants(name)?;
        let minting = self.derived_token(request)?;
        self.change_users(how, |book| {
            if self.rejects_overlaps() {
                book.check_token_overlaps(name)?;
            }
            let (edits, new) = book.add_token(name, minting)?;
            self.check_growth(book, &edits)?;
            Ok((edits, new))
        })
        .await
    }

    /// Adds a token that the caller chose. Users cannot do this for themselves, because they could bring back a revoked token.
    pub async fn import_token(
        &self,
        name: &str,
        token: &str,
        request: TokenRequest,
        how: Change,
    ) -> Result<(Receipt, NewToken), DataError> {
        self.check_administers(Administration::Grant)?;
        let minting = self.derived_token(request)?;
        self.change_users(how, |book| {
            if self.rejects_overlaps() {
                book.check_token_overlaps(name)?;
            }
            let (edits, new) = book.import_token(name, token, minting)?;
            self.check_growth(book, &edits)?;
            Ok((edits, new))
        })
        .await
    }

    pub(super) fn minting(&self) -> Minting {
        Minting {
            request: TokenRequest::default(),
            secret: rand::random(),
            now_ms: self.node().host().clock.wall_ms(),
            until_ms: None,
            rests_on: None,
            created_by: Vec::new(),
        }
    }

    /// A token that expires no later than the caller's credential.
    fn derived_token(&self, request: TokenRequest) -> Result<Minting, DataError> {
        let creator = self.standing()?;
        Ok(Minting {
            request,
            until_ms: creator.credential_until_ms,
            created_by: creator.lineage.clone(),
            ..self.minting()
        })
    }

    /// Also revokes the tokens that the token created. Only for administrators, because those may belong to other users.
    pub async fn revoke_token_tree(&self, name: &str, id: &str, how: Change) -> Changed {
        self.check_administers(Administration::Grant)?;
        self.node()
            .check_level(Level::IDENTITIES, "cascading revocations")?;
        self.edit_users(how, |book| book.revoke_token_tree(name, id))
            .await
    }

    pub async fn revoke_token(&self, name: &str, id: &str, how: Change) -> Changed {
        self.check_is_or_grants(name)?;
        self.edit_users(how, |book| book.revoke_token(name, id))
            .await
    }

    /// `from` is where the request came from: a wrong old password counts as a failure to sign in.
    pub async fn put_password(
        &self,
        name: &str,
        new: NewPassword,
        from: Option<IpAddr>,
        how: Change,
    ) -> Changed {
        self.check_is_or_grants(name)?;
        // The caller knows the password, so even that of another user would prolong the caller's access.
        let mut until_ms = self.standing()?.credential_until_ms;
        if let Some(password) = &new.old_password {
            let shown = self
                .sign_in_strictly(
                    Shown::Password {
                        user: name,
                        password,
                    },
                    from,
                )
                .await?;
            if !matches!(
                shown.actor().proof(),
                atoll_node_access::Proof::Password { .. }
            ) {
                return Err(NoAccess::unauthorized(
                    "oldPassword must be the current password, not a token",
                )
                .into());
            }
            until_ms = self
                .access()
                .own_standing(shown.actor())?
                .credential_until_ms;
        } else if self.check_administers(Administration::Grant).is_err() {
            let detail = "oldPassword is required; send the current password, or ask an administrator to set the new one";
            return Err(NoAccess::new(Reason::Forbidden, detail).into());
        }
        let hash = self.access().hash(new.password).await?;
        self.edit_users(how, |book| {
            if self.rejects_overlaps() {
                book.check_password_overlaps(name)?;
            }
            book.put_password(name, hash, until_ms)
        })
        .await
    }

    /// It stands also if its keys cannot be fetched now. [`Data::issuers`] says why.
    pub async fn put_issuer(&self, name: &str, issuer: IssuerDefinition, how: Change) -> Changed {
        self.check_administers(Administration::Grant)?;
        if !issuer.is_basic() {
            self.node().check_level(
                Level::IDENTITIES,
                "issuer settings that were added in 0.4.0",
            )?;
        }
        let manager = how.manager.clone();
        let author = author("", manager.as_deref());
        let receipt = self
            .edit_users(how, |book| {
                let edits = book.put_issuer(name, issuer.clone(), author)?;
                self.check_growth(book, &edits)?;
                if self.rejects_overlaps() {
                    book.check_issuer_overlaps(name, &issuer)?;
                }
                Ok(edits)
            })
            .await?;
        self.fetch(name).await;
        Ok(receipt)
    }

    pub async fn remove_issuer(&self, name: &str, how: Change) -> Changed {
        self.check_administers(Administration::Grant)?;
        self.edit_users(how, |book| book.remove_issuer(name)).await
    }

    /// A token of a user who may do everything, for whoever runs this node in their own process. It takes the place of its others.
    pub async fn appoint(&self, name: &str, spec: UserSpec) -> Result<NewToken, DataError> {
        let (data, author) = (self.as_node(), author(name, None));
        data.edit_users(Change::default(), |book| book.put_user(name, spec, author))
            .await?;
        data.catch_up().await?;
        let former = data.user(name)?.map(|user| user.tokens).unwrap_or_default();
        let (_, token) = data
            .add_token(name, TokenRequest::default(), Change::default())
            .await?;
        for one in former {
            data.revoke_token(name, &one.id, Change::default()).await?;
        }
        Ok(token)
    }

    pub(super) async fn edit_users(
        &self,
        how: Change,
        decide: impl FnOnce(&Book) -> Result<Vec<Edit>, NoAccess>,
    ) -> Changed {
        Ok(self
            .change_users(how, |book| Ok((decide(book)?, ())))
            .await?
            .0)
    }

    /// Writes what is decided by the book, with the context of that book: a removal that arrives meanwhile stands beside it.
    pub(super) async fn change_users<T>(
        &self,
        how: Change,
        decide: impl FnOnce(&Book) -> Result<(Vec<Edit>, T), NoAccess>,
    ) -> Result<(Receipt, T), DataError> {
        let (node, editor) = (self.node(), self.standing()?);
        node.check_level(Level::ACCESS, "users")?;
        self.check_whole()?;
        self.check_concern(how.concern)?;
        let turn = self.0.users.changing.lock().await;
        let context = node.vector();
        let (edits, answer) = {
            let book = self.access().book();
            let (edits, answer) = decide(&book)?;
            // With certificates there is always an administrator.
            if node.host().tls.is_none() && editor.administration == Some(Administration::Grant) {
                book.check_not_locked_out(&edits, &editor.users, node.host().clock.wall_ms())?;
            }
            (edits, answer)
        };
        let grants = Vec::from_iter(edits.iter().filter_map(Edit::granted));
        let intents = edits
            .into_iter()
            .map(|edit| edit.intent(&context))
            .collect::<Result<_, _>>()?;
        let mut receipt = Box::pin(self.write(Write::of(intents))).await.result?;
        drop(turn);
        for grant in grants {
            self.audit("grant", &editor, grant);
        }
        receipt.seen_by = self
            .confirm(&receipt.written, how.concern, how.within)
            .await?;
        Ok((receipt, answer))
    }
}
