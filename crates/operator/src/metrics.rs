//! How the operator itself is doing, as metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use kube::ResourceExt as _;
use prometheus::{
    Histogram, HistogramOpts, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, TextEncoder,
};

use crate::cache::{Counts, GuardedStore};
use crate::traces::Traces;

/// Counts what there is, when somebody looks.
type Count = Box<dyn Fn() -> Counts + Send + Sync>;

/// The namespace and name of a store.
type StoreId = (String, String);

/// The part of a cached store that metrics report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoreState {
    pub(crate) id: StoreId,
    /// The reason of the `Stalled` condition, while that condition is true.
    pub(crate) stalled_reason: Option<String>,
}

impl From<&GuardedStore> for StoreState {
    fn from(store: &GuardedStore) -> Self {
        let stalled_reason = match &store.0 {
            Ok(store) => (store.status.iter())
                .flat_map(|status| &status.conditions)
                .find(|condition| condition.type_ == "Stalled" && condition.status == "True")
                .map(|condition| condition.reason.clone()),
            Err(_) => Some("Unreadable".to_owned()),
        };
        let id = (store.namespace().unwrap_or_default(), store.name_any());
        StoreState { id, stalled_reason }
    }
}

/// The operator's metrics.
#[derive(Clone)]
pub(crate) struct Metrics {
    registry: Registry,
    passes: IntCounterVec,
    seconds: Histogram,
    writes: IntCounterVec,
    actions: IntCounterVec,
    leads: IntGauge,
    queue: IntGauge,
    stores: IntGauge,
    regions: IntGaugeVec,
    objects: IntGaugeVec,
    stalled: IntGaugeVec,
    overdue: IntGaugeVec,
    pending_watches: IntGauge,
    /// When the next reconcile of each store is due.
    due: Arc<Mutex<BTreeMap<StoreId, Instant>>>,
    /// Stores that wait for a pass: namespace and name.
    waiting: Arc<Mutex<BTreeSet<(String, String)>>>,
    counts: Arc<Mutex<Vec<Count>>>,
    traces: Traces,
}

impl Metrics {
    /// # Errors
    /// Never with these names.
    pub(crate) fn new() -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let passes = IntCounterVec::new(
            Opts::new(
                "atoll_operator_passes_total",
                "Store reconciles, by outcome",
            ),
            &["outcome"],
        )?;
        let seconds = Histogram::with_opts(
            HistogramOpts::new(
                "atoll_operator_pass_seconds",
                "Reconcile duration, including requests to nodes and the API server",
            )
            .buckets(vec![
                0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
            ]),
        )?;
        let writes = IntCounterVec::new(
            Opts::new(
                "atoll_operator_writes_total",
                "Writes to the API server, by kind",
            ),
            &["kind"],
        )?;
        let actions = IntCounterVec::new(
            Opts::new(
                "atoll_operator_actions_total",
                "Changes to running stores, by reason",
            ),
            &["reason"],
        )?;
        let leads = IntGauge::new(
            "atoll_operator_leads",
            "1 while this operator replica is the leader",
        )?;
        let queue = IntGauge::new(
            "atoll_operator_queue_depth",
            "Changed stores that are waiting to be reconciled",
        )?;
        let stores = IntGauge::new("atoll_operator_stores", "Stores that this operator manages")?;
        let regions = IntGaugeVec::new(
            Opts::new("atoll_operator_regions", "1 for each declared region"),
            &["atoll_namespace", "atoll_region", "atoll_store"],
        )?;
        let objects = IntGaugeVec::new(
            Opts::new(
                "atoll_operator_objects",
                "Existing Kubernetes objects created for stores, by kind",
            ),
            &["kind"],
        )?;
        let stalled = IntGaugeVec::new(
            Opts::new(
                "atoll_operator_store_stalled",
                "1 for each store whose Stalled condition is true",
            ),
            &["atoll_namespace", "atoll_store", "reason"],
        )?;
        let overdue = IntGaugeVec::new(
            Opts::new(
                "atoll_operator_reconcile_overdue_seconds",
                "Time for which a reconcile of the store has been due without completing",
            ),
            &["atoll_namespace", "atoll_store"],
        )?;
        let pending_watches = IntGauge::new(
            "atoll_operator_watches_pending",
            "Watches that have not completed their initial list",
        )?;
        registry.register(Box::new(stalled.clone()))?;
        registry.register(Box::new(overdue.clone()))?;
        registry.register(Box::new(pending_watches.clone()))?;
        registry.register(Box::new(queue.clone()))?;
        registry.register(Box::new(stores.clone()))?;
        registry.register(Box::new(regions.clone()))?;
        registry.register(Box::new(objects.clone()))?;
        registry.register(Box::new(passes.clone()))?;
        registry.register(Box::new(seconds.clone()))?;
        registry.register(Box::new(writes.clone()))?;
        registry.register(Box::new(actions.clone()))?;
        registry.register(Box::new(leads.clone()))?;
        Ok(Metrics {
            registry,
            passes,
            seconds,
            writes,
            actions,
            leads,
            queue,
            stores,
            regions,
            objects,
            stalled,
            overdue,
            pending_watches,
            due: Arc::default(),
            waiting: Arc::default(),
            counts: Arc::default(),
            traces: Traces::default(),
        })
    }

    /// From now on passes are traced so.
    pub(crate) fn with_traces(mut self, traces: Traces) -> Self {
        self.traces = traces;
        self
    }

    pub(crate) fn traces(&self) -> &Traces {
        &self.traces
    }

    /// A store waits for a pass.
    pub(crate) fn waits(&self, namespace: &str, name: &str) {
        self.queued(|waiting| waiting.insert((namespace.to_owned(), name.to_owned())));
    }

    /// It waits no more.
    pub(crate) fn waited(&self, namespace: &str, name: &str) {
        self.queued(|waiting| waiting.remove(&(namespace.to_owned(), name.to_owned())));
    }

    fn queued(&self, change: impl FnOnce(&mut BTreeSet<(String, String)>) -> bool) {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut waiting);
        self.queue
            .set(i64::try_from(waiting.len()).unwrap_or(i64::MAX));
    }

    /// What is there is counted so from now on, together with what others count.
    pub(crate) fn count(&self, count: impl Fn() -> Counts + Send + Sync + 'static) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        counts.push(Box::new(count));
    }

    fn look(&self, counts: &[Count], now: Instant) {
        let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        let (mut stores, mut objects) = (Vec::new(), BTreeMap::<_, usize>::new());
        let mut pending_watches = 0;
        self.regions.reset();
        for count in counts {
            let there = count();
            stores.extend(there.stores);
            pending_watches += there.pending_watches;
            for [namespace, store, region] in there.regions {
                let labels = [namespace, region, store];
                self.regions.with_label_values(&labels).set(1);
            }
            for (kind, count) in there.objects {
                *objects.entry(kind).or_default() += count;
            }
        }
        self.stores.set(number(stores.len()));
        self.pending_watches.set(number(pending_watches));
        self.report_stores(stores, now);
        for (kind, count) in objects {
            let gauge = self.objects.with_label_values(&[kind.name()]);
            gauge.set(number(count));
        }
    }

    /// Runs on each scrape, so that the values stay current while the reconcile loop is stuck. Forgets deleted stores.
    fn report_stores(&self, stores: Vec<StoreState>, now: Instant) {
        self.stalled.reset();
        self.overdue.reset();
        let mut due = self.due.lock().unwrap_or_else(PoisonError::into_inner);
        let known = std::mem::take(&mut *due);
        for StoreState { id, stalled_reason } in stores {
            let (namespace, name) = (id.0.as_str(), id.1.as_str());
            if let Some(reason) = stalled_reason.as_deref() {
                self.stalled
                    .with_label_values(&[namespace, name, reason])
                    .set(1);
            }
            // The first reconcile is due as soon as the store is seen.
            let due_at = known.get(&id).copied().unwrap_or(now);
            let seconds = now.saturating_duration_since(due_at).as_secs();
            let gauge = self.overdue.with_label_values(&[namespace, name]);
            gauge.set(i64::try_from(seconds).unwrap_or(i64::MAX));
            due.insert(id, due_at);
        }
    }

    /// A reconcile ran to its end, with or without an error. The next reconcile is due after `next_in`.
    pub(crate) fn completed(&self, store: &StoreId, next_in: Duration) {
        let mut due = self.due.lock().unwrap_or_else(PoisonError::into_inner);
        due.insert(store.clone(), Instant::now() + next_in);
    }

    pub(crate) fn passed(&self, outcome: &str, seconds: f64) {
        self.passes.with_label_values(&[outcome]).inc();
        self.seconds.observe(seconds);
    }

    pub(crate) fn wrote(&self, kind: &str) {
        self.writes.with_label_values(&[kind]).inc();
    }

    pub(crate) fn acted(&self, reason: &str) {
        self.actions.with_label_values(&[reason]).inc();
    }

    pub(crate) fn leads(&self, leads: bool) {
        self.leads.set(i64::from(leads));
    }

    pub(crate) fn leading(&self) -> bool {
        self.leads.get() == 1
    }

    /// In the text form of Prometheus.
    pub(crate) fn render(&self) -> String {
        self.render_at(Instant::now())
    }

    fn render_at(&self, now: Instant) -> String {
        // Held to the end, so that a concurrent scrape cannot reset the gauges before they are gathered.
        let counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        self.look(&counts, now);
        TextEncoder::new()
            .encode_to_string(&self.registry.gather())
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn one_store() -> (Metrics, Arc<Mutex<Vec<StoreState>>>) {
        let stores = Arc::new(Mutex::new(vec![StoreState {
            id: ("team".into(), "shop".into()),
            stalled_reason: Some("NameTaken".into()),
        }]));
        let (metrics, cached) = (Metrics::new().unwrap(), Arc::clone(&stores));
        metrics.count(move || Counts {
            stores: cached.lock().unwrap().clone(),
            ..Counts::default()
        });
        (metrics, stores)
    }

    #[test]
    fn a_store_is_overdue_until_a_reconcile_completes() {
        let ((metrics, _), start) = (one_store(), Instant::now());
        let overdue_after = |time: Duration| {
            metrics.render_at(start + time);
            metrics.overdue.with_label_values(&["team", "shop"]).get()
        };
        assert_eq!(overdue_after(Duration::ZERO), 0);
        assert_eq!(overdue_after(HOUR), 3600);
        metrics.completed(&("team".into(), "other".into()), 2 * HOUR);
        assert_eq!(overdue_after(HOUR), 3600);
        metrics.completed(&("team".into(), "shop".into()), 2 * HOUR);
        assert_eq!(overdue_after(2 * HOUR), 0);
        assert!(overdue_after(24 * HOUR) > 0);
    }

    #[test]
    fn series_end_when_a_store_recovers_or_is_deleted() {
        let (metrics, stores) = one_store();
        assert!(
            metrics
                .render()
                .contains(r#"atoll_store="shop",reason="NameTaken"} 1"#)
        );
        stores.lock().unwrap()[0].stalled_reason = None;
        assert!(!metrics.render().contains("NameTaken"));
        stores.lock().unwrap().clear();
        assert!(!metrics.render().contains("shop"));
        assert!(metrics.due.lock().unwrap().is_empty());
    }
}
