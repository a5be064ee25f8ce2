//! The state that the clients, faults and checks of one schedule share.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use super::coverage::Feature;
use super::model::History;
use super::network::Interface;
use super::plan::Plan;
use super::runtime::{now_ms, sleep_ms};
use super::store::Store;
use crate::Violation;
use crate::dice::Dice;
use crate::whole::Report;
use crate::whole::power::Power;
use crate::whole::trace::Trace;

/// The time that anything may take once the faults have ended.
pub(super) const RECOVERY_MS: u64 = 45_000;

pub(super) type Checked<T = ()> = Result<T, Violation>;

pub(super) struct World {
    pub(super) plan: Plan,
    pub(super) store: Store,
    pub(super) history: RefCell<History>,
    /// The API token that clients send.
    pub(super) credential: RefCell<Option<String>>,
    pub(super) report: RefCell<Report>,
    pub(super) trace: RefCell<Trace>,
    /// The first violation of each invariant.
    pub(super) violations: RefCell<Vec<Violation>>,
    dice: RefCell<Dice>,
    last_id: Cell<u64>,
}

impl World {
    pub(super) fn new(plan: Plan, dice: Dice) -> World {
        World {
            store: Store::new(&plan),
            plan,
            history: RefCell::default(),
            credential: RefCell::default(),
            report: RefCell::default(),
            trace: RefCell::default(),
            violations: RefCell::default(),
            dice: RefCell::new(dice),
            last_id: Cell::new(0),
        }
    }

    pub(super) fn between(&self, low: u64, high: u64) -> u64 {
        self.dice.borrow_mut().between(low, high)
    }

    pub(super) fn one_in(&self, n: u64) -> bool {
        self.dice.borrow_mut().one_in(n)
    }

    pub(super) fn pick<T>(&self, from: impl IntoIterator<Item = T>) -> T {
        let mut all = Vec::from_iter(from);
        all.swap_remove(self.dice.borrow_mut().index(all.len()))
    }

    pub(super) fn unique_id(&self) -> u64 {
        self.last_id.update(|id| id + 1);
        self.last_id.get()
    }

    /// Clients reach every region, whatever the partitions between regions.
    pub(super) fn client_network(&self) -> atoll_client::Network {
        let network = Arc::clone(&self.store.network);
        atoll_client::Network::Other(Arc::new(Interface {
            network,
            host: "client".into(),
            power: Power::on(),
        }))
    }

    pub(super) fn log(&self, line: &str) {
        let mut trace = self.trace.borrow_mut();
        trace.at = Duration::from_millis(now_ms());
        let line = line.replace(&*self.store.directory.to_string_lossy(), "/…");
        trace.say(&line[..line.floor_char_boundary(600)]);
    }

    pub(super) fn cover(&self, feature: Feature) {
        self.report.borrow_mut().coverage.add_feature(feature);
    }

    /// Records a violation. The schedule continues, so that one violation does not hide others.
    pub(super) fn record(&self, checked: Checked) {
        let Err(violation) = checked else { return };
        self.log(&format!("VIOLATION {violation}"));
        let mut violations = self.violations.borrow_mut();
        if violations
            .iter()
            .all(|known| known.invariant != violation.invariant)
        {
            violations.push(violation);
        }
    }

    /// Waits until every region has every write.
    pub(super) async fn settle(&self) -> Checked {
        let began_ms = now_ms();
        wait_until_none(&|| self.store.why_unsettled()).await?;
        self.history.borrow_mut().barriers.push(began_ms..now_ms());
        self.log("settled");
        Ok(())
    }
}

/// Waits for an obstacle to disappear.
pub(super) async fn wait_until_none(obstacle: &dyn Fn() -> Option<String>) -> Checked {
    let deadline_ms = now_ms() + RECOVERY_MS;
    while let Some(why) = obstacle() {
        ensure(now_ms() < deadline_ms, "recovery", || {
            format!("after {RECOVERY_MS} ms, {why}")
        })?;
        sleep_ms(50).await;
    }
    Ok(())
}

pub(super) fn ensure(
    holds: bool,
    invariant: &'static str,
    what: impl FnOnce() -> String,
) -> Checked {
    if holds {
        Ok(())
    } else {
        Err(Violation::new(invariant, what()))
    }
}
