//! The metrics of traffic between regions.

use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;

use super::gauges::{Register, Sampled, each_link};

pub(super) fn register(meter: &Meter, sampled: &Sampled) {
    let gauges = Register { meter, sampled };
    gauges.counts(
        "atoll.replication.link.slow",
        "{state}",
        "1 while the link is up, but lags for lack of bandwidth.",
        |gauges, tell| each_link(gauges, |link, ends| tell(link.is_slow.into(), ends)),
    );
    let sampled = sampled.clone();
    meter
        .u64_observable_counter("atoll.traffic")
        .with_unit("By")
        .with_description("Bytes between regions, on the connections that this node opened.")
        .with_callback(move |observer| {
            for total in &sampled.values().traffic {
                let attributes = [
                    KeyValue::new("link.from", total.from.clone()),
                    KeyValue::new("link.to", total.to.clone()),
                    KeyValue::new("purpose", total.purpose),
                ];
                observer.observe(total.bytes, &attributes);
            }
        })
        .build();
}
