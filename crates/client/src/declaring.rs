//! Makes a store's users and issuers what its manifests declare, for the operator and for `atoll dev`.

use std::collections::BTreeMap;

use http::Method;
use serde::Serialize;

use atoll_api::access::{Issuer, IssuerDefinition, NewToken, Token, TokenRequest, User};
use atoll_api::compat::Document;
use atoll_api::http::Receipt;
use atoll_api::manifest::DeclaredUser;

use crate::{Client, ClientError, WriteOptions};

/// What is declared. What `manager` has made and is not named here is removed; what others have made is left alone.
#[derive(Clone, Debug, Default)]
pub struct AccessDeclaration<'a> {
    /// See [`User::managed_by`].
    pub manager: &'a str,
    /// `None` when they are not known: none is changed then.
    pub users: Option<Vec<&'a DeclaredUser>>,
    /// Users whose declaration cannot be read. They stay as they are.
    pub unread: Vec<String>,
    /// By name; `None` for one that cannot be read, and stays.
    pub issuers: BTreeMap<String, Option<Issuer>>,
    /// `None`: as it is.
    pub closed: Option<bool>,
}

/// What came of it.
#[derive(Debug, Default)]
pub struct AccessDeclared {
    /// All that the store has now.
    pub users: BTreeMap<String, User>,
    /// The declared users that the store has not taken.
    pub refused: BTreeMap<String, ClientError>,
    /// What else has failed.
    pub failures: Vec<String>,
}

/// Whose tokens those of a binding are. Their notes say it.
#[derive(Clone, Copy, Debug)]
pub struct BindingOwner<'a> {
    /// Who keeps the binding: a cluster's operator.
    pub keeper: &'a str,
    /// The object that it is for. One that is made again gets none of the tokens of the last.
    pub object: &'a str,
}

impl BindingOwner<'_> {
    #[doc(hidden)]
    #[must_use]
    pub fn has_kept(&self, token: &Token) -> bool {
        token.note.starts_with(&format!("binding {}/", self.keeper))
    }

    #[doc(hidden)]
    #[must_use]
    pub fn notes(&self) -> String {
        format!("binding {}/{} revision ", self.keeper, self.object)
    }
}

impl Client {
    /// Takes rights away first, and goes on where one thing fails.
    ///
    /// # Errors
    /// When the store's users cannot be read.
    pub async fn declare_access(
        &self,
        wanted: &AccessDeclaration<'_>,
    ) -> Result<AccessDeclared, ClientError> {
        let (state, mut done, plainly) = (
            self.access().await?,
            AccessDeclared::default(),
            WriteOptions::default(),
        );
        let by_name = |users: Vec<User>| {
            BTreeMap::from_iter(users.into_iter().map(|user| (user.name.clone(), user)))
        };
        if state.users > 0 {
            done.users = by_name(self.users().await?);
        }
        let declared = BTreeMap::from_iter(
            wanted
                .users
                .iter()
                .flatten()
                .map(|user| (&user.name, &user.spec)),
        );
        let is_ours = |user: &User| user.managed_by.as_deref() == Some(wanted.manager);
        let is_gone = |user: &&User| {
            wanted.users.is_some()
                && is_ours(user)
                && !declared.contains_key(&user.name)
                && !wanted.unread.contains(&user.name)
        };
        let mut has_changed = false;
        for User { name, .. } in done.users.values().filter(is_gone) {
            has_changed = true;
            done.failures.extend(
                self.remove_user(name, &plainly)
                    .await
                    .err()
                    .map(|error| format!("cannot remove user {name}: {error}")),
            );
        }
        if let Some(closed) = wanted
            .closed
            .filter(|closed| *closed != state.closed || state.closed_by_config)
        {
            done.failures.extend(
                self.set_closed(closed, &plainly)
                    .await
                    .err()
                    .map(|error| format!("spec.access.closed: {error}")),
            );
        }
        if state.issuers > 0 || !wanted.issuers.is_empty() {
            done.failures.extend(
                self.declare_issuers(wanted.manager, &wanted.issuers)
                    .await?,
            );
        }
        for (name, spec) in declared {
            if !done
                .users
                .get(name)
                .is_some_and(|has| is_ours(has) && has.versions.is_empty() && has.spec == *spec)
            {
                has_changed = true;
                done.refused.extend(
                    self.put_managed(Document::User, ["users", name], spec, wanted.manager)
                        .await
                        .err()
                        .map(|error| (name.clone(), error)),
                );
            }
        }
        if has_changed {
            done.users = by_name(self.users().await?);
        }
        Ok(done)
    }

    /// The same of issuers alone. Answers with what has failed.
    ///
    /// # Errors
    /// When the store's issuers cannot be read.
    pub async fn declare_issuers(
        &self,
        manager: &str,
        wanted: &BTreeMap<String, Option<Issuer>>,
    ) -> Result<Vec<String>, ClientError> {
        let (stored, mut definitions) = (self.stored_issuers().await?, BTreeMap::new());
        for (name, issuer) in wanted {
            let definition = issuer.as_ref().map(|issuer| stored.complete(name, issuer));
            definitions.insert(name.clone(), definition);
        }
        self.declare_issuer_definitions(manager, &definitions).await
    }

    /// Like [`Client::declare_issuers`], but declares all settings.
    ///
    /// # Errors
    /// When the store's issuers cannot be read.
    pub async fn declare_issuer_definitions(
        &self,
        manager: &str,
        wanted: &BTreeMap<String, Option<IssuerDefinition>>,
    ) -> Result<Vec<String>, ClientError> {
        let (has, mut failures) = (self.stored_issuers().await?.issuers, Vec::new());
        let ours = || {
            has.iter()
                .filter(|one| one.managed_by.as_deref() == Some(manager))
        };
        for gone in ours().filter(|one| !wanted.contains_key(&one.name)) {
            let removing = self
                .remove_issuer(&gone.name, &WriteOptions::default())
                .await;
            failures.extend(
                removing
                    .err()
                    .map(|error| format!("cannot remove issuer {}: {error}", gone.name)),
            );
        }
        for (name, issuer) in wanted.iter().filter(|(_, issuer)| issuer.is_some()) {
            if !ours().any(|one| one.name == *name && one.issuer == *issuer) {
                let putting = self
                    .put_managed(Document::Issuer, ["issuers", name], issuer, manager)
                    .await;
                failures.extend(putting.err().map(|error| format!("issuer {name}: {error}")));
            }
        }
        Ok(failures)
    }

    #[doc(hidden)]
    pub async fn put_managed(
        &self,
        document: Document,
        below: [&str; 2],
        spec: &impl Serialize,
        manager: &str,
    ) -> Result<Receipt, ClientError> {
        let request = self
            .about_access(Method::PUT, &below)?
            .query("managedBy", Some(manager));
        self.json(&self.replace(request, document, below[1], spec).await?)
    }

    /// A new token for a binding, unless the one with the id `held` counts and is of this `revision`. Earlier ones work for a day.
    ///
    /// # Errors
    /// As any request.
    pub async fn bind(
        &self,
        user: &User,
        owner: BindingOwner<'_>,
        revision: u32,
        held: Option<&str>,
    ) -> Result<Option<NewToken>, ClientError> {
        self.unbind(user, owner).await?;
        let note = format!("{}{revision}", owner.notes());
        let lasting = || {
            user.tokens.iter().filter(|token| {
                token.note.starts_with(&owner.notes()) && token.expires_at.is_none()
            })
        };
        if lasting().any(|token| token.note == note && Some(&*token.id) == held) {
            return Ok(None);
        }
        let replaces = lasting().map(|token| token.id.clone()).collect();
        self.create_token(
            &user.name,
            &TokenRequest {
                expires_in: None,
                note,
                replaces,
            },
        )
        .await
        .map(Some)
    }

    /// Revokes the tokens that this keeper has made for other objects than this one.
    ///
    /// # Errors
    /// As any request.
    pub async fn unbind(&self, user: &User, owner: BindingOwner<'_>) -> Result<(), ClientError> {
        for token in user
            .tokens
            .iter()
            .filter(|token| owner.has_kept(token) && !token.note.starts_with(&owner.notes()))
        {
            self.revoke_token(&user.name, &token.id, &WriteOptions::default())
                .await?;
        }
        Ok(())
    }
}
