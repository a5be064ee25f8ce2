//! Which items a read must return, and which it must not return.

use super::super::collection::Kind;
use super::super::store::CLOCK_ERROR_MS;
use super::super::world::{Checked, ensure};
use super::{Action, Items, KeyHistory, Operation};
use crate::Violation;
use crate::whole::invariants::linearizable::{self, Step};

/// One clock sets an expiry time, and another clock evaluates it.
const SKEW_MS: u64 = 2 * CLOCK_ERROR_MS.unsigned_abs();

pub(super) fn check(key: &KeyHistory<'_>) -> Checked {
    for read in key.all().filter(|one| one.completion.is_some()) {
        let returned = match &read.action {
            Action::Read(items) => items,
            Action::Create(_) => &Items::new(),
            _ => continue,
        };
        for &item in returned {
            check_returned(key, read, item)?;
        }
        for write in key.all() {
            let Some(item) = write.written().filter(|item| !returned.contains(item)) else {
                continue;
            };
            let is_lost = has_seen(key, read, item)
                && !may_be_removed(key, write, item, read, returned)
                && !may_have_expired(key, write, read);
            ensure(!is_lost, "no-loss", || {
                format!("{}: {read} lacks {write}", key.name)
            })?;
        }
    }
    check_linearizable(key)
}

pub(super) fn unreplaced(key: &KeyHistory<'_>) -> Items {
    let kept = |write: &Operation| {
        let item = write.written().filter(|_| write.completion.is_some())?;
        (!key.all().any(|other| may_remove(key, other, write, item))).then_some(item)
    };
    key.all().filter_map(kept).collect()
}

fn check_returned(key: &KeyHistory<'_>, read: &Operation, item: u64) -> Checked {
    let name = &key.name;
    let Some(write) = key
        .all()
        .find(|one| one.written() == Some(item) && one.began_ms <= read.ended_ms())
    else {
        return Err(Violation::new(
            "no-phantom",
            format!("{name}: {read} has {item}, which was rejected or never written"),
        ));
    };
    ensure(
        read.began_ms <= latest_expiry_ms(key, write),
        "expiry",
        || format!("{name}: {read} has the expired {write}"),
    )?;
    for removal in key
        .all()
        .filter(|one| removes(key, one, item) && key.precedes(one, read))
    {
        let is_voided = removal.action == Action::Drop && !key.may_precede(removal, write);
        let revives = |other: &Operation| match other.action {
            Action::Restore { backup_ms } => {
                write.began_ms <= backup_ms && other.began_ms <= read.ended_ms()
            }
            // An update that is concurrent with a delete keeps the whole Document.
            Action::Touch => {
                removal.action == Action::Delete
                    && !other.is_ordered
                    && are_concurrent(key, other, removal)
            }
            _ => false,
        };
        let is_removed = (is_voided || has_seen(key, removal, item))
            && !key.all().any(revives)
            && !may_miss_renewal(key, write, removal)
            && !may_know_only_void_copy(key, write, item, removal);
        ensure(!is_removed, "no-resurrection", || {
            format!("{name}: {read} has {write}, despite {removal}")
        })?;
    }
    Ok(())
}

/// A removal that finds the key expired writes nothing, so a concurrent renewal brings the item back.
fn may_miss_renewal(key: &KeyHistory<'_>, write: &Operation, removal: &Operation) -> bool {
    matches!(removal.action, Action::Delete | Action::Remove(_))
        && !removal.is_ordered
        && removal
            .completion
            .as_ref()
            .is_some_and(|end| end.dot.is_none())
        && may_have_expired(key, write, removal)
        && key.all().any(|other| {
            !std::ptr::eq(other, removal) && may_renew(other) && are_concurrent(key, other, removal)
        })
}

/// A drop can void one copy of a request and keep another. A removal that knows only the void copy spares the other one.
fn may_know_only_void_copy(
    key: &KeyHistory<'_>,
    write: &Operation,
    item: u64,
    removal: &Operation,
) -> bool {
    let knows_kept_copy = |dropping: &Operation| {
        key.precedes(dropping, write)
            || key.precedes(dropping, removal) && key.precedes(write, removal)
            || key.all().any(|read| {
                returns(read, item) && key.precedes(dropping, read) && key.precedes(read, removal)
            })
    };
    write.may_have_copies
        && removal.action != Action::Drop
        && key.all().any(|one| {
            one.action == Action::Drop
                && !one.is_ordered
                && key.may_precede(one, write)
                && !knows_kept_copy(one)
        })
}

fn are_concurrent(key: &KeyHistory<'_>, one: &Operation, other: &Operation) -> bool {
    !key.precedes(one, other) && !key.precedes(other, one)
}

/// A read that returned the item proves the write, even if the writer got no response.
fn has_seen(key: &KeyHistory<'_>, operation: &Operation, item: u64) -> bool {
    key.all().any(|proof| {
        (proof.written() == Some(item) || returns(proof, item)) && key.precedes(proof, operation)
    })
}

fn returns(operation: &Operation, item: u64) -> bool {
    matches!(&operation.action, Action::Read(items) if items.contains(&item))
}

/// Whether the operation removes the item, provided that it has seen the item.
fn removes(key: &KeyHistory<'_>, operation: &Operation, item: u64) -> bool {
    match operation.action {
        Action::Write(other) | Action::Create(other) => {
            other != item && key.collection.kind.is_single_valued()
        }
        Action::Remove(removed) => removed == item,
        Action::Delete | Action::Drop => true,
        Action::Touch
        | Action::Restore { .. }
        | Action::Read(_)
        | Action::AdjustStock(_)
        | Action::ReadStock(_) => false,
    }
}

fn may_remove(key: &KeyHistory<'_>, operation: &Operation, write: &Operation, item: u64) -> bool {
    // A drop wins over concurrent writes, and so does the exclusive creation of a Document.
    let wins = operation.action == Action::Drop
        || matches!(operation.action, Action::Create(_)) && key.collection.kind == Kind::Document;
    removes(key, operation, item)
        && if wins {
            !key.precedes(operation, write)
        } else {
            key.may_precede(write, operation)
        }
}

fn may_be_removed(
    key: &KeyHistory<'_>,
    write: &Operation,
    item: u64,
    read: &Operation,
    returned: &Items,
) -> bool {
    let has_winner = key.collection.kind.is_single_valued()
        && !key.collection.keeps_siblings
        && !returned.is_empty();
    let visible = key
        .all()
        .filter(|one| !std::ptr::eq(*one, read) && key.may_precede(one, read));
    visible.clone().any(|other| {
        let is_winner = other.written().is_some_and(|own| returned.contains(&own))
            || matches!(other.action, Action::Restore { .. });
        // Writes that may have replaced each other do not explain an absent key.
        let explains = other.written().is_none()
            || !returned.is_empty()
            || key.collection.ttl_ms.is_some()
            || visible.clone().any(|last| {
                matches!(last.action, Action::Delete | Action::Drop) && !key.precedes(last, other)
            });
        // The reader may have only a copy that the drop has voided, and not yet the retry.
        let voids_copy = other.action == Action::Drop
            && key.collection.kind.is_counter()
            && !write.is_ordered
            && write
                .completion
                .as_ref()
                .is_none_or(|end| end.dot.is_none())
            && !key.precedes(write, read);
        voids_copy
            || explains && may_remove(key, other, write, item)
            || has_winner && is_winner && !key.precedes(other, write)
    })
}

fn may_renew(operation: &Operation) -> bool {
    operation.written().is_some() || matches!(operation.action, Action::Touch | Action::Remove(_))
}

/// The item is gone if the reader, or an earlier writer, may have found the key expired.
fn may_have_expired(key: &KeyHistory<'_>, write: &Operation, read: &Operation) -> bool {
    let Some(ttl_ms) = key.collection.ttl_ms else {
        return false;
    };
    let writers = key
        .all()
        .filter(|one| may_renew(one) && key.may_precede(one, read));
    writers.chain([read]).any(|observer| {
        let renewals = key.all().filter(|one| {
            one.written().is_some() && key.precedes(write, one) && key.precedes(one, observer)
        });
        let renewed_ms = renewals.fold(write.began_ms, |latest, one| latest.max(one.began_ms));
        renewed_ms + ttl_ms <= observer.ended_ms().min(read.ended_ms()) + SKEW_MS
    }) || may_expire_with_replacement(key, write, read, ttl_ms)
}

/// An update of a Document expires with a concurrent replacement that had expired before the update.
fn may_expire_with_replacement(
    key: &KeyHistory<'_>,
    write: &Operation,
    read: &Operation,
    ttl_ms: u64,
) -> bool {
    let writes = || {
        key.all()
            .filter(|one| may_renew(one) && !one.is_ordered && key.may_precede(one, read))
    };
    let is_late = |update: &Operation, replacement: &Operation| {
        !std::ptr::eq(update, replacement)
            && replacement.began_ms + ttl_ms <= update.ended_ms() + SKEW_MS
            && are_concurrent(key, update, replacement)
            && key.all().any(|original| {
                original.written().is_some()
                    && [update, replacement]
                        .into_iter()
                        .all(|one| !std::ptr::eq(one, original) && key.may_precede(original, one))
            })
    };
    key.collection.kind == Kind::Document
        && writes()
            .filter(|update| std::ptr::eq(*update, write) || key.may_precede(write, update))
            .any(|update| writes().any(|replacement| is_late(update, replacement)))
}

/// The latest expiry wins among concurrent writes, and a later write renews a key that has not expired.
fn latest_expiry_ms(key: &KeyHistory<'_>, write: &Operation) -> u64 {
    let Some(ttl_ms) = key.collection.ttl_ms else {
        return u64::MAX;
    };
    // An expiry belongs to one lifetime of the key. A Document keeps the fields of any creation that its writer knew of.
    let is_concurrent =
        |other| key.collection.kind == Kind::Document && !key.precedes(write, other);
    let mut latest_ms = write.ended_ms();
    loop {
        let renewals = key
            .all()
            .filter(|one| may_renew(one) && (one.began_ms <= latest_ms || is_concurrent(*one)));
        match renewals
            .map(|one| one.ended_ms().saturating_add(ttl_ms + SKEW_MS))
            .max()
        {
            Some(later_ms) if later_ms > latest_ms => latest_ms = later_ms,
            _ => return latest_ms,
        }
    }
}

/// Ordered writes and reads of a single value behave like one register for all regions.
fn check_linearizable(key: &KeyHistory<'_>) -> Checked {
    const ABSENT: u64 = u64::MAX;
    let collection = key.collection;
    if !collection.kind.is_single_valued()
        || collection.ttl_ms.is_some()
        || collection.change.is_some()
    {
        return Ok(());
    }
    let mut steps = vec![Step {
        began: 0,
        ended: 0,
        write: Some(ABSENT),
        read: None,
    }];
    for operation in key.all().filter(|one| one.is_ordered) {
        let matters =
            |item| operation.completion.is_some() || key.all().any(|read| returns(read, item));
        let (write, read) = match &operation.action {
            Action::Write(item) | Action::Create(item) if matters(*item) => (Some(*item), None),
            Action::Delete => (Some(ABSENT), None),
            Action::Read(items) => (None, Some(items.first().copied().or(Some(ABSENT)))),
            _ => continue,
        };
        steps.push(Step {
            began: operation.began_ms,
            ended: operation.ended_ms(),
            write,
            read,
        });
    }
    steps.sort_by_key(|step| step.began);
    linearizable::check_steps(&key.name, &steps)
}
