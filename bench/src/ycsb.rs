//! YCSB's core workloads A, B and F, as numbered operations. A record has ten fields of 100 bytes.

use crate::data::{scatter, value};

const FIELDS: u64 = 10;
const ZIPFIAN_EXPONENT: f64 = 0.99;

pub(crate) const WORKLOADS: [Workload; 3] = [
    Workload {
        name: "a",
        write_percent: 50,
        reads_before_writing: false,
    },
    Workload {
        name: "b",
        write_percent: 5,
        reads_before_writing: false,
    },
    Workload {
        name: "f",
        write_percent: 50,
        reads_before_writing: true,
    },
];

#[derive(Clone, Copy)]
pub(crate) struct Workload {
    pub(crate) name: &'static str,
    write_percent: u64,
    reads_before_writing: bool,
}

/// A read of a whole record, an update of one field, or both in that order.
pub(crate) struct Operation {
    pub(crate) key: u64,
    pub(crate) reads: bool,
    pub(crate) patch: Option<String>,
}

impl Workload {
    /// Distinct numbers give independent operations, and distinct values.
    pub(crate) fn operation(self, keys: &Zipfian, number: u64) -> Operation {
        let [key, kind, index, content] = [0, 1, 2, 3].map(|draw| scatter(4 * number + draw));
        let writes = kind % 100 < self.write_percent;
        Operation {
            key: keys.draw(key),
            reads: !writes || self.reads_before_writing,
            patch: writes.then(|| format!("{{{}}}", field(index % FIELDS, content))),
        }
    }
}

/// Key numbers by popularity. `data::key` scatters them over the key space.
pub(crate) struct Zipfian {
    cumulative_weights: Vec<f64>,
    total_weight: f64,
}

impl Zipfian {
    pub(crate) fn new(keys: u64) -> Self {
        let (mut cumulative_weights, mut total_weight) = (Vec::new(), 0.0);
        for rank in 1..=keys {
            total_weight += (rank as f64).powf(-ZIPFIAN_EXPONENT);
            cumulative_weights.push(total_weight);
        }
        Self {
            cumulative_weights,
            total_weight,
        }
    }

    fn draw(&self, random: u64) -> u64 {
        let point = random as f64 / u64::MAX as f64 * self.total_weight;
        self.cumulative_weights
            .partition_point(|weight| *weight < point) as u64
    }
}

/// The initial JSON object of a key.
pub(crate) fn record(key: u64) -> String {
    let fields = (0..FIELDS).map(|index| field(index, key * FIELDS + index));
    format!("{{{}}}", Vec::from_iter(fields).join(","))
}

fn field(index: u64, content: u64) -> String {
    format!(r#""field{index}":{}"#, value(content))
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, Value};

    use super::*;

    fn percent(workload: Workload, matches: impl Fn(&Operation) -> bool) -> usize {
        let keys = Zipfian::new(1000);
        let operations = (0..100_000).map(|number| workload.operation(&keys, number));
        (operations.filter(matches).count() + 500) / 1000
    }

    #[test]
    fn workloads_read_and_write_in_the_standard_proportions() {
        let reads = WORKLOADS.map(|workload| percent(workload, |operation| operation.reads));
        let writes =
            WORKLOADS.map(|workload| percent(workload, |operation| operation.patch.is_some()));
        assert_eq!((reads, writes), ([50, 95, 100], [50, 5, 50]));
    }

    #[test]
    fn keys_are_zipfian_and_in_range() {
        // The weights of 1,000 keys add up to 7.73.
        assert_eq!(percent(WORKLOADS[1], |operation| operation.key == 0), 13);
        let keys = Zipfian::new(1000);
        assert_eq!((keys.draw(0), keys.draw(u64::MAX)), (0, 999));
    }

    #[test]
    fn an_update_changes_one_of_the_ten_fields() {
        let parse = |json: &str| serde_json::from_str::<Map<String, Value>>(json).unwrap();
        let keys = Zipfian::new(1);
        let patch = (0..100).find_map(|number| WORKLOADS[0].operation(&keys, number).patch);
        let (initial, patch) = (parse(&record(0)), parse(&patch.unwrap()));
        assert_eq!((initial.len(), patch.len()), (10, 1));
        assert!(patch.iter().all(|(name, new)| initial[name] != *new));
    }
}
