//! The short table of the README.

use super::Report;
use super::markdown::disk;
use super::table::Table;
use super::text::{count, micros};
use crate::cell::Cell;
use crate::system::System;

/// The workloads that decide a choice, each with the end of its label. The handbook has all.
const ROWS: [(Cell, &str); 5] = [
    (Cell::HandOff, "competing for one key"),
    (Cell::Shallow, "using separate keys"),
    (Cell::Pipelined, "using separate keys, each with 16 requests in flight"),
    (Cell::SyncedShallow, "using separate keys, one server syncing to disk"),
    (Cell::DurableShallow, "using separate keys, a three-node cluster syncing to disk"),
];
const WAIT_LABEL: &str = "Time spent waiting for that key: median / 99th percentile / longest";

/// Returns the headline figures. The busy key comes first.
pub(crate) fn table(report: &Report) -> String {
    let results = &report.results;
    let mut table = Table::new(report, &System::ALL[1..]);
    for result in &results.cells {
        let Some((cell, load)) = ROWS.iter().find(|(cell, _)| *cell == result.cell) else {
            continue;
        };
        let title = format!("Locks per second: {} clients {load}", cell.shape().connections);
        table.cell(&title, result, |sample| count(sample.pairs_per_second as usize));
        if result.cell == Cell::HandOff {
            table.cell(WAIT_LABEL, result, |sample| {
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
        "Each single server runs on one core ({}, commit {}{versions}). A lock counts once it has \
         been acquired and released.",
        report.processor, report.commit
    );
    format!("{}\n{}", table.text(&caption), disk(results))
}
