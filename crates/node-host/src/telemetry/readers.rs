//! Two who read one set of counts. A provider counts everything anew for each reader that it knows, so it is told of one.

use std::sync::Weak;
use std::time::Duration;

use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::metrics::data::ResourceMetrics;
use opentelemetry_sdk::metrics::reader::MetricReader;
use opentelemetry_sdk::metrics::{InstrumentKind, Pipeline, Temporality};

/// Both read sums since the start, which do not change by being read.
#[derive(Debug)]
pub(super) struct Readers<A, B>(pub(super) A, pub(super) B);

impl<A: MetricReader, B: MetricReader> MetricReader for Readers<A, B> {
    fn register_pipeline(&self, pipeline: Weak<Pipeline>) {
        self.0.register_pipeline(Weak::clone(&pipeline));
        self.1.register_pipeline(pipeline);
    }

    fn collect(&self, metrics: &mut ResourceMetrics) -> OTelSdkResult {
        self.0.collect(metrics)
    }

    fn force_flush(&self) -> OTelSdkResult {
        let flushed = self.0.force_flush();
        self.1.force_flush().and(flushed)
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        let ended = self.0.shutdown_with_timeout(timeout);
        self.1.shutdown_with_timeout(timeout).and(ended)
    }

    fn temporality(&self, _: InstrumentKind) -> Temporality {
        Temporality::Cumulative
    }
}
