//! The short table of the README.

use super::Report;
use super::markdown::disk;
use super::table::Table;
use super::text::{count, micros};
use crate::cell::Cell;
use crate::system::System;

/// The workloads that decide a choice. The handbook has all.
const CELLS: [Cell; 5] =
    [Cell::HandOff, Cell::Shallow, Cell::Pipelined, Cell::SyncedShallow, Cell::DurableShallow];

/// Returns the headline figures. The busy key comes first.
pub(crate) fn table(report: &Report) -> String {
    let results = &report.results;
    let mut table = Table::new(report, &System::ALL[1..]);
    for result in results.cells.iter().filter(|result| CELLS.contains(&result.cell)) {
        let unit = if result.cell == Cell::HandOff { "hand-offs/s" } else { "pairs/s" };
        let title = format!("{}: {unit}", result.title);
        table.cell(&title, result, |sample| count(sample.pairs_per_second as usize));
        if result.cell == Cell::HandOff {
            table.cell("their wait: median / 99th percentile / longest", result, |sample| {
                let wait = sample.wait_micros;
                [wait.p50, wait.p99, sample.longest_wait_micros].map(micros).join(" / ")
            });
        }
    }
    let peers = report.systems.iter().filter(|measured| !measured.system.is_ticketing());
    let versions: String = peers
        .filter_map(|peer| Some(format!(", {} {}", peer.system.name(), peer.version.as_ref()?)))
        .collect();
    let caption = format!(
        "One core for each single server ({}, commit {}{versions}). A pair is an acquire and a \
         release.",
        report.processor, report.commit
    );
    format!("{}\n{}", table.text(&caption), disk(results))
}
