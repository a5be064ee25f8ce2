//! The faults that a run uses, and how its time is divided among the three phases.

use std::time::Duration;

use anyhow::ensure;
use clap::ValueEnum;

use crate::absences::Absence;
use crate::faults::Kind;
use crate::partial::Scenario;
use crate::shape::Shape;

/// The faults of each phase.
#[derive(Clone, Debug)]
pub struct Selection {
    pub(crate) brief: Vec<Kind>,
    pub(crate) partial: Vec<Scenario>,
    pub(crate) absences: Vec<Absence>,
    /// Long faults that were selected by name run at least once, even if that exceeds the run's length.
    pub(crate) is_explicit: bool,
}

impl Selection {
    /// Selects the named faults, or all that the shape allows if there are no names.
    ///
    /// # Errors
    /// If a name is unknown, or the fault needs more regions or nodes.
    pub fn new(names: &[String], shape: Shape) -> anyhow::Result<Selection> {
        let select = |names: &[String]| Selection {
            brief: named(names, |kind| kind != Kind::KillLeader || shape.nodes > 1),
            partial: named(names, |scenario: Scenario| scenario.fits(shape)),
            // Of two regions, only one can evict the other.
            absences: named(names, |absence| {
                absence != Absence::Eviction || shape.regions > 2
            }),
            is_explicit: !names.is_empty(),
        };
        let available = select(&[]).names();
        for name in names {
            ensure!(
                available.contains(name),
                "fault {name:?} is unknown, or needs more regions or nodes; choose from {}",
                available.join(", ")
            );
        }
        Ok(select(names))
    }

    /// The length of each phase. A phase without faults gives its time to the others.
    pub(crate) fn divide(&self, length: Duration) -> [Duration; 3] {
        let weights = [
            (self.brief.len(), 5),
            (self.partial.len(), 11),
            (self.absences.len(), 4),
        ]
        .map(|(faults, weight)| if faults == 0 { 0 } else { weight });
        weights.map(|weight| length * weight / weights.iter().sum::<u32>())
    }

    fn names(&self) -> Vec<String> {
        let names = self
            .brief
            .iter()
            .map(name)
            .chain(self.partial.iter().map(name));
        names.chain(self.absences.iter().map(name)).collect()
    }
}

/// A fault's name in `--faults`.
pub(crate) fn name(fault: &impl ValueEnum) -> String {
    fault
        .to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

fn named<T: ValueEnum + Copy>(names: &[String], fits: impl Fn(T) -> bool) -> Vec<T> {
    let is_selected =
        |fault: &T| fits(*fault) && (names.is_empty() || names.contains(&name(fault)));
    T::value_variants()
        .iter()
        .copied()
        .filter(is_selected)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{faults, partial};

    const SHAPE: Shape = Shape {
        regions: 3,
        nodes: 3,
    };
    const LENGTH: Duration = Duration::from_secs(20 * 60);

    #[test]
    fn twenty_minutes_have_every_fault() {
        let all = Selection::new(&[], SHAPE).unwrap();
        let [first, second, third] = all.divide(LENGTH);
        assert!(third >= crate::absences::EVERY_KIND_FROM);
        for seed in 0..50 {
            let brief = faults::plan(seed, SHAPE, first, &all.brief);
            let kinds = BTreeSet::from_iter(brief.iter().map(|planned| planned.fault.kind()));
            assert_eq!(kinds.len(), Kind::value_variants().len(), "seed {seed}");
            let scenarios = BTreeSet::from_iter(partial::plan(seed, &all, second));
            assert_eq!(
                scenarios.len(),
                Scenario::value_variants().len(),
                "seed {seed}"
            );
        }
    }

    #[test]
    fn only_named_faults_are_planned() {
        let some = Selection::new(&["freeze".into(), "quorum-loss".into()], SHAPE).unwrap();
        let [first, second, _] = some.divide(LENGTH);
        assert_eq!(first + second, LENGTH);
        let brief = faults::plan(1, SHAPE, first, &some.brief);
        assert!(
            brief.len() > 20
                && brief
                    .iter()
                    .all(|planned| planned.fault.kind() == Kind::Freeze)
        );
        assert_eq!(
            partial::plan(1, &some, Duration::ZERO),
            [Scenario::QuorumLoss]
        );
    }

    #[test]
    fn unknown_and_impossible_faults_are_rejected() {
        assert!(Selection::new(&["flood".into()], SHAPE).is_err());
        assert!(Selection::new(&["quorum-loss".into()], Shape { nodes: 1, ..SHAPE }).is_err());
    }

    #[test]
    fn the_manual_lists_every_fault() {
        let manual = include_str!("../../../docs/develop/torture.md");
        for name in Selection::new(&[], SHAPE).unwrap().names() {
            assert!(manual.contains(&format!("`{name}`")), "{name}");
        }
    }
}
