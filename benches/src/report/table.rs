//! A Markdown table with a column for each system.

use super::{BySystem, CellResult, Outcome, Report, outcome};
use crate::measure::throughput::Sample;
use crate::system::System;

pub(super) struct Table {
    systems: Vec<System>,
    rows: Vec<(String, Vec<Option<String>>)>,
}

impl Table {
    /// Creates a table for those of the `wanted` systems that were measured.
    pub(super) fn new(report: &Report, wanted: &[System]) -> Self {
        let systems = report.systems.iter().map(|measured| measured.system);
        Self {
            systems: systems.filter(|system| wanted.contains(system)).collect(),
            rows: Vec::new(),
        }
    }

    pub(super) fn row(&mut self, title: &str, figure: impl Fn(System) -> Option<String>) {
        self.rows.push((title.to_owned(), self.systems.iter().copied().map(figure).collect()));
    }

    /// Adds a row for a workload.
    pub(super) fn cell(
        &mut self,
        title: &str,
        cell: &CellResult,
        figure: impl Fn(Sample) -> String,
    ) {
        self.row(title, |system| {
            let failed = || cell.has_failed(system).then(|| "failed".into());
            cell.sample(system).map(&figure).or_else(failed)
        });
    }

    /// Adds a row for another measurement. Its title follows from the first result.
    pub(super) fn part<T>(
        &mut self,
        outcomes: &BySystem<T>,
        title: impl Fn(&T) -> String,
        figure: impl Fn(&T) -> String,
    ) {
        let Some(first) = outcomes.iter().find_map(|(_, outcome)| outcome.measured()) else {
            return;
        };
        self.row(&title(first), |system| match outcome(outcomes, system)? {
            Outcome::Measured(result) => Some(figure(result)),
            Outcome::Failed(_) => Some("failed".into()),
        });
    }

    /// Returns the caption and the table, or nothing if it has no rows.
    pub(super) fn text(&self, caption: &str) -> String {
        let names: Vec<&str> = self.systems.iter().map(|system| system.name()).collect();
        let rows = self.rows.iter().map(|(title, figures)| {
            let figures: Vec<&str> = figures.iter().map(|f| f.as_deref().unwrap_or("–")).collect();
            format!("{title} | {}", figures.join(" | "))
        });
        markdown(caption, &[&[""], names.as_slice()].concat(), rows)
    }
}

/// Returns the caption and a table, or nothing if it has no rows. A row is its fields with bars
/// between them.
pub(super) fn markdown(
    caption: &str,
    heads: &[&str],
    rows: impl Iterator<Item = String>,
) -> String {
    let rows: String = rows.map(|row| format!("| {row} |\n")).collect();
    if rows.is_empty() {
        return rows;
    }
    format!("{caption}\n\n| {} |\n|{}\n{rows}", heads.join(" | "), "---|".repeat(heads.len()))
}
