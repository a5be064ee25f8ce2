//! Where a whole request is decided ([`atoll_core::home`]). Apply has the last word; a node asks first, to know where to send.

use std::collections::BTreeSet;

use atoll_core::drops::Dropping;
use atoll_core::generated::Ids;
use atoll_core::home::{Declaration, HomeBy, Place, StoredHomes, Subject};
use atoll_core::intent::{Action, Intent, Refusal, Rejection};
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, Level, MemberState, RegionName, ReplicaId, VersionVector};

use crate::catalog::Catalog;
use crate::command::Request;
use crate::engine::Read;
use crate::error::StoreError;
use crate::transaction::Transaction;

/// The home of a request, which may be this region, or `None` if any region may decide it.
pub type Placed = Result<Option<RegionName>, Rejection>;

/// What a region goes by.
#[derive(Clone, Copy)]
pub struct Placement<'a> {
    /// Its catalog.
    pub catalog: &'a Catalog,
    /// Its replica id.
    pub me: ReplicaId,
    /// What it knows to be stable.
    pub stable: &'a VersionVector,
}

impl Catalog {
    /// What a region has to declare now. One that joins claims nothing, and need not say so.
    #[must_use]
    pub fn declaration_due(&self, me: ReplicaId, is_read_only: bool) -> Option<Declaration> {
        self.regions
            .state(me)
            .filter(|state| matches!(state, MemberState::Active | MemberState::Draining))?;
        self.claims.due(
            me,
            is_read_only,
            self.collections.values(),
            self.wanted_rules(me),
            &self.regions,
        )
    }

    /// Whether any of a request's keys may have a home, or be the majority's. Rights are shared wherever they are.
    #[must_use]
    pub fn has_homes_for(&self, request: &Request) -> bool {
        let has_homes =
            |name| (self.collections.get(name)).is_some_and(|it| self.claims.concern(it));
        (collections(request).any(has_homes) && !request.is_share()) || self.needs_majority(request)
    }

    /// Whether any of a request's collections is the majority's, or may be on its way there or back.
    #[must_use]
    pub fn needs_majority(&self, request: &Request) -> bool {
        let is_named = |name| {
            let mut all = self.claims.0.values().flatten();
            self.is_meant_for_majority(name) || all.any(|(_, it)| it.majority.contains(name))
        };
        collections(request).any(is_named) && !request.is_share()
    }

    /// Whether a collection is declared, proposed or decided to be the majority's.
    #[must_use]
    pub fn is_meant_for_majority(&self, name: &CollectionName) -> bool {
        (self.collections.get(name)).is_some_and(|spec| spec.rules.by_majority)
            || self.agreement.may_hold(name)
    }

    /// Whether it is decided that the majority writes one of a request's collections. It also orders a drop as soon as any
    /// member asks for that, so that a collection can be dropped although its handover never completes.
    #[must_use]
    pub fn is_held(&self, request: &Request) -> bool {
        if let Some(Dropping { collection, .. }) = request.as_drop() {
            let mut members = self.regions.present();
            return self.is_meant_for_majority(&collection)
                || members.any(|one| self.claims.majority(one.replica).contains(&collection));
        }
        collections(request).any(|name| self.agreement.holds(name)) && !request.is_share()
    }

    /// The region that leads the current term of cross-region consensus.
    #[must_use]
    pub fn consensus_leader(&self) -> Option<&RegionName> {
        self.regions.name(self.agreement.term()?.leader)
    }

    /// Whether one of a request's collections has a minimum.
    #[must_use]
    pub fn has_minimum_for(&self, request: &Request) -> bool {
        collections(request).any(|name| self.has_minimum(name))
    }

    /// Whether a collection consists of escrow counters.
    #[must_use]
    pub fn has_minimum(&self, name: &CollectionName) -> bool {
        self.collections
            .get(name)
            .is_some_and(|spec| spec.rules.has_minimum)
    }
}

/// A run of intents of one collection counts once.
fn collections(request: &Request) -> impl Iterator<Item = &CollectionName> {
    let runs = (request.intents).chunk_by(|a, b| a.collection == b.collection);
    runs.map(|run| &run[0].collection)
}

impl Placement<'_> {
    /// Places a request by the stored state.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn of(&self, read: &dyn Read, request: &Request) -> Result<Placed, StoreError> {
        self.within(&Transaction::new(read, 0), request)
    }

    /// The regions that may have written a key last, or any key of the collection: its homes, and those that still claim it.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn deciders(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        key: Option<&Key>,
    ) -> Result<BTreeSet<RegionName>, StoreError> {
        let (state, mut deciders) = (Transaction::new(read, 0), BTreeSet::new());
        for member in lens.regions.present() {
            let Some(homes) = self.catalog.claims.homes(member.replica, &lens.spec.name) else {
                continue;
            };
            // Any home may have given a key its value of the field.
            match key.filter(|_| !matches!(homes.by, HomeBy::Field(_))) {
                Some(key) => deciders.extend(homes.of(&state, lens, Subject::Key(key))?.cloned()),
                None => deciders.extend(homes.regions.iter().cloned()),
            }
        }
        Ok(deciders)
    }

    /// Whether the majority decides a request. Keys that any region may write can be in it.
    pub(crate) fn is_of_majority(&self, request: &Request) -> Result<bool, Rejection> {
        let (catalog, is_held) = (self.catalog, self.catalog.is_held(request));
        for (operation, Intent { collection, .. }) in request.intents.iter().enumerate() {
            if catalog.agreement.holds(collection) || (is_held && request.is_drop()) {
                continue;
            }
            if catalog.is_meant_for_majority(collection)
                || catalog.claims.has_left(self.me, self.stable, collection)
            {
                let detail =
                    format!("collection {collection} is switching to or from majority writes");
                return Err(Refusal::NotInForce.of(Some(operation), detail));
            }
            let spec = catalog.collections.get(collection).filter(|_| is_held);
            if spec.is_some_and(|spec| catalog.claims.concern(spec) || spec.rules.has_minimum) {
                let detail = format!(
                    "this batch requires cross-region consensus, which collection {collection} does not use; split the batch, or set `writes.at: Majority` on that collection too"
                );
                return Err(Refusal::SeveralHomes.of(Some(operation), detail));
            }
        }
        Ok(is_held)
    }

    pub(crate) fn within(
        &self,
        state: &Transaction<'_>,
        request: &Request,
    ) -> Result<Placed, StoreError> {
        if self.catalog.needs_majority(request) {
            match self.is_of_majority(request) {
                Ok(false) => {}
                Ok(true) => return Ok(Ok(self.catalog.consensus_leader().cloned())),
                Err(rejection) => return Ok(Err(rejection)),
            }
        }
        if request.is_drop() {
            return Ok(Ok(None));
        }
        let mut found: Option<(RegionName, &Key)> = None;
        let mut known: StoredHomes<'_> = StoredHomes::default();
        for (operation, intent) in request.intents.iter().enumerate() {
            let refuse = |refusal: Refusal, detail| Ok(Err(refusal.of(Some(operation), detail)));
            let (collection, key) = (&intent.collection, intent.key.as_str());
            // The previous write can set the home field, which the state does not have yet.
            if self.catalog.level >= Level::DELETES_FOLLOW_HOME
                && intent.action == Action::Delete
                && let Some(previous) = request.intents[..operation].last()
                && previous.collection == intent.collection
                && previous.key == intent.key
            {
                continue;
            }
            let home = match self.place(state, request, intent, &mut known)? {
                Place::Anywhere => None,
                Place::Here => self.catalog.regions.name(self.me).cloned(),
                Place::At(home) => Some(home),
                Place::Nowhere => {
                    return refuse(
                        Refusal::HomeAway,
                        format!(
                            "no home region of {collection} is an active member; declare other home regions"
                        ),
                    );
                }
                Place::Unsettled(rivals) => {
                    return refuse(
                        Refusal::NotInForce,
                        match rivals.first() {
                            Some(rival) => format!(
                                "region {rival} still claims key {key:?}, because it has different home regions for {collection}"
                            ),
                            None => format!(
                                "the home regions of {collection} have changed, and the change has not reached all regions yet"
                            ),
                        },
                    );
                }
            };
            match (home, &found) {
                (Some(home), None) => found = Some((home, &intent.key)),
                (Some(home), Some((first, other))) if home != *first => {
                    let detail = format!(
                        "key {key:?} has home region {home}, and key {:?} has home region {first}; split the batch, or \
                         give its keys one home region: `by: Prefix` with one prefix, or `by: Field` with one value",
                        other.as_str()
                    );
                    return refuse(Refusal::SeveralHomes, detail);
                }
                _ => {}
            }
        }
        Ok(Ok(found.map(|(home, _)| home)))
    }

    fn place<'a>(
        &'a self,
        state: &Transaction<'_>,
        request: &Request,
        intent: &Intent,
        known: &mut StoredHomes<'a>,
    ) -> Result<Place, StoreError> {
        let claims = &self.catalog.claims;
        let is_bound = |lens: &Lens<'_>| {
            claims.concern(lens.spec) && !(request.is_away && lens.spec.rules.writes_when_away)
        };
        let Some(lens) = self.catalog.lens(&intent.collection).filter(is_bound) else {
            return Ok(Place::Anywhere);
        };
        // A key that will begin with the name of the region that makes it is at home there.
        let rules = &lens.spec.rules;
        if request.generates_key
            && std::ptr::eq(intent, &request.intents[0])
            && rules.ids == Ids::Region
            && rules
                .homes
                .as_ref()
                .is_some_and(|homes| matches!(homes.by, HomeBy::Prefix(_)))
            && let Some(sequence) = lens
                .regions
                .name(self.me)
                .and_then(|name| rules.ids.sequences(name).pop())
        {
            return claims.place(
                state,
                &lens,
                self.me,
                self.stable,
                Subject::Key(&sequence.name()),
                known,
            );
        }
        claims.place(
            state,
            &lens,
            self.me,
            self.stable,
            Subject::Write(intent),
            known,
        )
    }
}

/// The home of a write or key by the stored state, whatever is claimed.
///
/// # Errors
/// When the state cannot be read.
pub fn home_by<'a>(
    read: &dyn Read,
    lens: &Lens<'_>,
    homes: &'a atoll_core::home::Homes,
    subject: Subject<'_>,
) -> Result<Option<&'a RegionName>, StoreError> {
    homes.of(&Transaction::new(read, 0), lens, subject)
}
