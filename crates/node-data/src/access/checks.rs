//! Refuses what the caller may not read or write. Rights come before all else, so no answer tells what there is.

use std::sync::Arc;

use atoll_api::access::Administration;
use atoll_api::http::Reason;
use atoll_core::constraint::UniqueField;
use atoll_core::intent::{Action, Intent, Refusal, Rejection};
use atoll_core::permission::Verb;
use atoll_core::text::VERSION_KEYS;
use atoll_core::{CollectionName, IdempotencyKey};
use atoll_node_access::Standing;
use atoll_store::{Catalog, Request};

use crate::commit::{Receipt, Write};
use crate::{Data, DataError, WriteError};

impl Data {
    /// Refuses what may not be done with all keys that begin with `keys`.
    pub fn check_right(
        &self,
        verb: Verb,
        collection: &CollectionName,
        keys: &str,
    ) -> Result<(), DataError> {
        Ok(self.access().check(self.actor(), verb, collection, keys)?)
    }

    /// The caller's standing, where it bounds what they do with data.
    pub fn bounds(&self) -> Result<Option<Arc<Standing>>, DataError> {
        let access = self.access();
        match access.lets_do_all(self.actor()) {
            true => Ok(None),
            false => Ok(Some(access.own_standing(self.actor())?)),
        }
    }

    /// Refuses a collection in which the caller may do nothing. `verb` is for the words.
    pub fn check_concerned(
        &self,
        verb: Verb,
        collection: &CollectionName,
    ) -> Result<(), DataError> {
        match self.bounds()? {
            Some(standing) if !standing.rights.concern(collection.as_str()) => {
                Ok(standing.check(verb, collection.as_str(), "")?)
            }
            _ => Ok(self
                .access()
                .admit_to_collection(self.actor(), verb, collection.as_str())?),
        }
    }

    /// Refuses somebody who has not signed in to a closed store.
    pub fn check_sees_state(&self) -> Result<(), DataError> {
        match self.bounds()? {
            Some(standing) if standing.name.is_none() => {
                Err(standing.refusal("view the store's status").into())
            }
            _ => Ok(()),
        }
    }

    pub fn check_administers(&self, needed: Administration) -> Result<(), DataError> {
        Ok(self.standing()?.check_administers(needed)?)
    }

    /// Refuses what passes by, or changes, the functions that judge a database's documents.
    pub fn check_is_above_validators(&self, what: &str) -> Result<(), DataError> {
        match self.bounds()? {
            Some(standing) if standing.administration.is_none() => Err(standing
                .refusal(&format!("{what}, which requires `administration: Operate`"))
                .into()),
            _ => Ok(()),
        }
    }

    /// Enforces a collection's `databaseAdmins`.
    pub fn check_administers_databases(
        &self,
        collection: &CollectionName,
        what: &str,
    ) -> Result<(), DataError> {
        let catalog = self.node().catalog();
        match catalog.collections.get(collection) {
            Some(spec) if spec.rules.protects_databases => self.check_is_above_validators(what),
            _ => Ok(()),
        }
    }

    /// The leader, and a home, do this again just before they commit.
    pub(crate) fn check_write(&self, request: &Request) -> Result<(), DataError> {
        let (access, intents) = (self.access(), &request.intents);
        if access.lets_do_all(self.actor())
            && !access.is_used()
            && !intents.iter().any(|one| one.collection.is_access())
        {
            return Ok(());
        }
        let catalog = self.node().catalog();
        for (place, intent) in intents.iter().enumerate() {
            if intent.collection.is_access() {
                access.check_record(self.actor(), intent.key.as_str())?;
                continue;
            }
            let verb = if intent.action == Action::Check {
                Verb::Read
            } else {
                Verb::Write
            };
            // The store may choose any key.
            let key = if request.generates_key && place == 0 {
                ""
            } else {
                judged_key(&catalog, intent, intents)
            };
            let mut checked = access.check(self.actor(), verb, &intent.collection, key);
            // The outcome of a selector reveals the value.
            if checked.is_ok() && intent.condition.is_some() {
                checked = access.check(self.actor(), Verb::Read, &intent.collection, key);
            }
            checked.map_err(|refusal| DataError::NoAccess {
                refusal,
                operation: (intents.len() > 1).then_some(place),
            })?;
        }
        Ok(())
    }

    /// Counts a write against the rate limits of its keys. The leader checks the permissions of a forwarded write, but no limits.
    pub(crate) fn check_write_rate(&self, request: &Request) -> Result<(), DataError> {
        if self.actor().is_metered()
            && let Err(error) = self.check_write(request)
            && error.reason() == Reason::TooManyRequests
        {
            return Err(error);
        }
        Ok(())
    }

    /// Makes a write the caller's. Answers with what [`Data::shown_to_caller`] needs, if anything is to be hidden.
    pub(crate) fn sign(&self, write: &mut Write) -> Option<Signed> {
        let access = self.access();
        write.by.proof = self.actor().carried();
        if !access.is_used() {
            return None;
        }
        let given = write.request.idempotency.clone();
        if let Some(own) = given
            .as_ref()
            .and_then(|key| access.own_key(self.actor(), key.as_str()))
        {
            write.request.idempotency = own.parse().ok();
        }
        let standing = self.bounds().ok().flatten();
        let reads = |one: &Intent, keys| {
            standing
                .as_ref()
                .is_none_or(|it| it.rights.allows(Verb::Read, one.collection.as_str(), keys))
        };
        let intents = &write.request.intents;
        write.by.decided_with = access.is_closed().then(|| self.node().vector());
        Some(Signed {
            given,
            reads_own: intents.iter().all(|one| reads(one, one.key.as_str())),
            reads_all: intents.iter().all(|one| reads(one, "")),
            standing,
        })
    }

    /// An outcome without what the caller may not read.
    pub(crate) fn shown_to_caller(&self, signed: &Signed, result: &mut Result<Receipt, DataError>) {
        match result {
            Ok(receipt) => drop(receipt.written.count.take_if(|_| !signed.reads_own)),
            Err(DataError::Write(WriteError::Rejected(Rejection::IdempotencyKeyReused(key)))) => {
                *key = signed
                    .given
                    .as_ref()
                    .map_or_else(String::new, ToString::to_string);
            }
            Err(DataError::Write(WriteError::Rejected(Rejection::Rule {
                refusal: Refusal::NotUnique,
                detail,
                unique_field,
                ..
            }))) if !signed.reads_all => {
                *detail = UniqueField::redacted(unique_field.as_deref(), detail);
            }
            Err(DataError::Write(WriteError::Rejected(Rejection::Rule {
                refusal: Refusal::StillReferenced,
                detail,
                ..
            }))) => {
                let catalog = self.node().catalog();
                let mut referring = catalog
                    .indexes
                    .iter()
                    .filter(|index| index.field.references.is_some());
                if (signed.standing.as_ref()).is_some_and(|it| {
                    referring
                        .any(|index| !it.rights.allows(Verb::Read, index.collection.as_str(), ""))
                }) {
                    "another key refers to this key; the referring key must be changed or deleted first"
                        .clone_into(detail);
                }
            }
            Err(DataError::Write(WriteError::Rejected(Rejection::Rule {
                refusal: Refusal::BoundReached,
                detail,
                ..
            }))) if !signed.reads_own => {
                "the decrement exceeds the available stock".clone_into(detail);
            }
            Err(_) => {}
        }
    }
}

/// What is known of a write's caller when it is sent.
pub(crate) struct Signed {
    given: Option<IdempotencyKey>,
    standing: Option<Arc<Standing>>,
    /// Whether they may read the keys that they write, and all others of those collections.
    reads_own: bool,
    reads_all: bool,
}

/// The key by which an intent is allowed: a chunk goes by its database, and an old version by its text.
fn judged_key<'a>(catalog: &Catalog, intent: &'a Intent, all: &'a [Intent]) -> &'a str {
    let key = intent.key.as_str();
    if let Some(owner) = key
        .strip_prefix('~')
        .filter(|_| catalog.has_revisions(&intent.collection))
    {
        return owner;
    }
    let is_text = |other: &&Intent| {
        other.collection == intent.collection && !other.key.as_str().starts_with(VERSION_KEYS)
    };
    match key.starts_with(VERSION_KEYS) && catalog.has_texts(&intent.collection) {
        true => all
            .iter()
            .find(is_text)
            .map_or(key, |text| text.key.as_str()),
        false => key,
    }
}
