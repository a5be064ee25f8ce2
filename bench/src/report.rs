//! Figures of all runs, and their ratios, as Markdown tables. A ratio is taken within each run.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Default)]
pub(crate) struct Report {
    run: u32,
    system: String,
    figures: Vec<Row>,
    ratios: Vec<Row>,
    notes: Vec<String>,
}

/// A figure and a system.
type Name<'a> = (&'a str, &'a str);

struct Row {
    figure: String,
    system: String,
    runs: BTreeMap<u32, f64>,
    goal: Option<Goal>,
}

/// For the median of a ratio.
#[derive(Clone, Copy)]
pub(crate) enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl Report {
    /// Figures that follow are of this run and system.
    pub(crate) fn turn(&mut self, run: u32, system: &str) {
        (self.run, self.system) = (run, system.to_owned());
    }

    pub(crate) fn add(&mut self, figure: &str, value: f64) {
        eprintln!(
            "run {}, {}: {figure}: {}",
            self.run,
            self.system,
            number(value)
        );
        let at = self.position((figure, &self.system)).unwrap_or_else(|| {
            let last = self.figures.iter().rposition(|row| row.figure == figure);
            let at = last.map_or(self.figures.len(), |last| last + 1);
            let row = Row {
                figure: figure.to_owned(),
                system: self.system.clone(),
                runs: BTreeMap::new(),
                goal: None,
            };
            self.figures.insert(at, row);
            at
        });
        self.figures[at].runs.insert(self.run, value);
    }

    /// Printed once, below the tables.
    pub(crate) fn note(&mut self, text: &str) {
        let note = format!("{}: {text}", self.system);
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    /// Divides each figure of a system by that of another.
    pub(crate) fn compare(
        &mut self,
        system: &str,
        other: &str,
        goal: impl Fn(&str) -> Option<Goal>,
    ) {
        let rows = self.figures.iter().filter(|row| row.system == system);
        for figure in rows.map(|row| row.figure.clone()).collect::<Vec<_>>() {
            self.ratio(&figure, (&figure, system), (&figure, other), goal(&figure));
        }
    }

    /// Adds a ratio, if some run has both figures.
    pub(crate) fn ratio(&mut self, title: &str, above: Name, below: Name, goal: Option<Goal>) {
        let (Some(top), Some(bottom)) = (self.position(above), self.position(below)) else {
            return;
        };
        let divide =
            |(run, value): (&u32, &f64)| Some((*run, value / self.figures[bottom].runs.get(run)?));
        let ratios = self.figures[top].runs.iter().filter_map(divide);
        let runs: BTreeMap<_, _> = ratios.filter(|(_, ratio)| ratio.is_finite()).collect();
        let system = if above.1 == below.1 {
            above.1.to_owned()
        } else {
            format!("{} / {}", above.1, below.1)
        };
        if !runs.is_empty() {
            self.ratios.push(Row {
                figure: title.to_owned(),
                system,
                runs,
                goal,
            });
        }
    }

    fn position(&self, (figure, system): Name) -> Option<usize> {
        self.figures
            .iter()
            .position(|row| row.figure == figure && row.system == system)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        table(out, "figure", &self.figures)?;
        table(out, "ratio", &self.ratios)?;
        self.notes
            .iter()
            .try_for_each(|note| writeln!(out, "- {note}"))
    }
}

impl Row {
    fn cells(&self) -> [String; 6] {
        let [least, median, most] = spread(self.runs.values().copied().collect());
        let verdict = |met| if met { "met" } else { "missed" };
        let goal = match self.goal {
            Some(Goal::AtLeast(goal)) => format!("≥ {goal} {}", verdict(median >= goal)),
            Some(Goal::AtMost(goal)) => format!("≤ {goal} {}", verdict(median <= goal)),
            None => String::new(),
        };
        [
            self.figure.clone(),
            self.system.clone(),
            number(least),
            number(median),
            number(most),
            goal,
        ]
    }
}

fn table(out: &mut fmt::Formatter, title: &str, rows: &[Row]) -> fmt::Result {
    let shown = rows
        .iter()
        .filter(|row| row.runs.values().any(|value| *value != 0.0));
    let mut lines: Vec<_> = shown.map(Row::cells).collect();
    if lines.is_empty() {
        return Ok(());
    }
    lines.insert(
        0,
        [title, "of", "minimum", "median", "maximum", "goal"].map(str::to_owned),
    );
    let widths: [usize; 6] = std::array::from_fn(|at| {
        lines
            .iter()
            .map(|line| line[at].chars().count())
            .fold(0, usize::max)
    });
    lines.insert(1, widths.map(|width| "-".repeat(width)));
    let columns = 5 + usize::from(rows.iter().any(|row| row.goal.is_some()));
    for line in lines {
        for (cell, width) in line.iter().zip(widths).take(columns) {
            write!(out, "| {cell:width$} ")?;
        }
        writeln!(out, "|")?;
    }
    writeln!(out)
}

/// Minimum, median and maximum.
pub(crate) fn spread(mut values: Vec<f64>) -> [f64; 3] {
    values.sort_by(f64::total_cmp);
    let Some(last) = values.len().checked_sub(1) else {
        return [f64::NAN; 3];
    };
    [
        values[0],
        values[last / 2].midpoint(values[last.div_ceil(2)]),
        values[last],
    ]
}

/// The value that so many of a hundred do not exceed.
pub(crate) fn percentile(values: &mut [f64], percent: usize) -> f64 {
    values.sort_by(f64::total_cmp);
    let rank = (values.len() * percent).div_ceil(100);
    values
        .get(rank.saturating_sub(1))
        .copied()
        .unwrap_or(f64::NAN)
}

fn number(value: f64) -> String {
    let decimals = [100.0, 10.0, 1.0]
        .iter()
        .filter(|bound| value < **bound)
        .count();
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_pair_the_figures_of_one_run_and_skip_incomplete_runs() {
        let mut report = Report::default();
        for (run, system, value) in [
            (1, "a", 99.0),
            (2, "a", 2.0),
            (2, "b", 2.0),
            (3, "a", 3.0),
            (3, "b", 1.0),
        ] {
            report.turn(run, system);
            report.add("rate", value);
        }
        report.compare("a", "b", |_| Some(Goal::AtLeast(2.5)));
        assert_eq!(
            report.ratios[0].cells(),
            ["rate", "a / b", "1.00", "2.00", "3.00", "≥ 2.5 missed"]
        );
    }
}
