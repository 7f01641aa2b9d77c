//! The report as Markdown.

use super::table::{Table, markdown};
use super::text::{count, megabytes, micros, significant};
use super::{BySystem, Figure, Outcome, Report, Results};
use crate::cell::Cell;
use crate::measure::lost::LEASE_SECONDS;
use crate::measure::throughput::{Percentiles, Sample};
use crate::measure::turns::{CONTENDED_TURN_NANOS, TURN_NANOS};
use crate::plan::Part;
use crate::system::System;

/// Marks results that other programs affected.
const DISTURBED: &str = "†";
/// Marks results that the load generator limited.
const GENERATOR_BOUND: &str = "‡";

/// Returns all tables and remarks.
pub(crate) fn full(report: &Report) -> String {
    joined(&[
        head(report),
        throughput(report),
        disk(&report.results),
        busy_keys(report),
        latency(report),
        ratios(report, System::Plain),
        memory(report),
        small_and_fast(&report.results),
        lost(report),
        others(&report.results),
        remarks(report),
    ])
}

/// Returns the ratios of two builds.
pub(crate) fn comparison(report: &Report) -> String {
    joined(&[head(report), ratios(report, System::Baseline), remarks(report)])
}

fn joined(parts: &[String]) -> String {
    let parts = parts.iter().filter(|part| !part.is_empty()).map(String::as_str);
    parts.collect::<Vec<_>>().join("\n")
}

/// Returns a paragraph about the conditions of the measurement.
pub(crate) fn head(report: &Report) -> String {
    let is_named = |system| !matches!(system, System::Echo | System::Plain);
    let programs = report.systems.iter().filter(|measured| is_named(measured.system));
    let programs: String = programs
        .map(|measured| match measured.build.as_ref().or(measured.version.as_ref()) {
            Some(detail) => format!("- {}: {detail}\n", measured.system.name()),
            None => format!("- {}\n", measured.system.name()),
        })
        .collect();
    let runs = if report.runs == 1 { "run" } else { "runs" };
    let turn = |nanos: u64| micros((nanos as f64 / 1e3).min(report.seconds * 1e6));
    format!(
        "Commit {}, {}, {}. Medians of at least {} {runs} of {} s for each system, in turns of {} \
         ({} on shared keys).\n\n{programs}",
        report.commit,
        report.processor,
        report.scheduling,
        report.runs,
        report.seconds,
        turn(TURN_NANOS),
        turn(CONTENDED_TURN_NANOS),
    )
}

fn throughput(report: &Report) -> String {
    let mut table = Table::new(report, &System::ALL);
    for result in &report.results.cells {
        table.cell(&result.title, result, |sample| {
            format!(
                "{} · {}{}{}",
                count(sample.pairs_per_second as usize),
                significant(sample.server_cpu_seconds_per_million_ops),
                if sample.is_disturbed() { DISTURBED } else { "" },
                if sample.generator_is_bottleneck() { GENERATOR_BOUND } else { "" }
            )
        });
    }
    table.text(
        "**Throughput.** Pairs per second · microseconds of processor time per request (in a \
         cluster: of the leader):",
    )
}

pub(super) fn disk(results: &Results) -> String {
    let Some(sync) = results.sync_micros else { return String::new() };
    format!(
        "Durable nodes share one disk. Writing and syncing 4 KiB on it takes {} at the median \
         and {} at the 99th percentile.\n",
        micros(sync.p50),
        micros(sync.p99)
    )
}

fn busy_keys(report: &Report) -> String {
    let mut table = Table::new(report, &System::ALL[1..]);
    for result in report.results.cells.iter().filter(|result| result.cell.is_contended()) {
        let title = |what| format!("{}: {what}", result.title);
        table.cell(&title("wait"), result, |sample| percentiles(sample.wait_micros));
        table.cell(&title("longest wait"), result, |sample| micros(sample.longest_wait_micros));
        table.cell(&title("hand-off"), result, |sample| percentiles(sample.hand_off_micros));
    }
    table.text("**Busy keys.** 50th / 99th / 99.9th percentile:")
}

fn latency(report: &Report) -> String {
    let mut table = Table::new(report, &System::ALL);
    for result in report.results.cells.iter().filter(|result| !result.cell.is_contended()) {
        table.cell(&result.title, result, |sample| percentiles(sample.latency_micros));
    }
    table.text("**Latency.** Time from request to reply, 50th / 99th / 99.9th percentile:")
}

fn percentiles(value: Percentiles) -> String {
    [value.p50, value.p99, value.p999].map(micros).join(" / ")
}

fn ratios(report: &Report, other: System) -> String {
    let rows = report.results.cells.iter().filter_map(|result| {
        let speed = result.ratio(other, Figure::PairsPerSecond)?;
        let cost = result.ratio(other, Figure::ProcessorTime)?;
        Some(format!("{} | {speed} | {cost}", result.title))
    });
    let caption = format!(
        "**Ratios.** Ticketing's figures divided by those of {} in the same runs, with confidence \
         intervals of 95 %:",
        other.name()
    );
    markdown(&caption, &["", "pairs/s", "processor time per request"], rows)
}

fn bytes_per_key(table: &mut Table, results: &Results) {
    let most = results.held.iter().filter_map(|(_, held)| Some(held.measured()?.keys)).max();
    table.part(
        &results.held,
        |held| format!("bytes per key, {} held", count(held.keys)),
        |held| {
            let bytes = count(held.bytes_per_key.round() as usize);
            let has_fewer = Some(held.keys) < most;
            if has_fewer { format!("{bytes} ({} held)", count(held.keys)) } else { bytes }
        },
    );
}

fn memory(report: &Report) -> String {
    let (results, mut table) = (&report.results, Table::new(report, &System::ALL[1..]));
    if results.peak_bytes(System::Ticketing).is_some() {
        table.row("a single server's peak under load", |of| results.peak_bytes(of).map(megabytes));
    }
    for result in results.cells.iter().filter(|r| r.cell.is_clustered() || r.cell.is_durable()) {
        let owner = if result.cell.is_clustered() { "leader" } else { "server" };
        let title = format!("the {owner}'s peak: {}", result.title);
        table.cell(&title, result, |sample| megabytes(sample.server_peak_bytes));
    }
    table.part(
        &results.idle,
        |idle| format!("{} idle connections", count(idle.connections)),
        |idle| megabytes(idle.resident_bytes),
    );
    bytes_per_key(&mut table, results);
    table.part(
        &results.pauses,
        |pauses| {
            let (keys, seconds) = (count(pauses.keys), pauses.settle_seconds);
            format!("{keys} keys → {seconds} s after 99 % are released")
        },
        |pauses| format!("{} → {}", megabytes(pauses.peak_bytes), megabytes(pauses.settled_bytes)),
    );
    table.part(
        &results.pauses,
        |_| "longest pause while that table grows / shrinks".into(),
        |pauses| format!("{} / {}", micros(pauses.growing_micros), micros(pauses.shrinking_micros)),
    );
    table.text("**Resident memory and pauses:**")
}

fn small_and_fast(results: &Results) -> String {
    let Some((requests, peak)) = results.small_and_fast() else { return String::new() };
    format!(
        "With {}, a single server answers {} requests per second within {}.\n",
        Cell::Deep.title(usize::MAX),
        count(requests as usize),
        megabytes(peak)
    )
}

fn lost(report: &Report) -> String {
    let (lost, mut table) = (&report.results.lost, Table::new(report, &System::ALL[1..]));
    let time = |millis: f64| micros(millis * 1_000.0);
    table.part(lost, |_| "a waiter's, after the release".into(), |lost| time(lost.waiter_millis));
    table.part(lost, |_| "with an unread grant, after the loss".into(), |l| time(l.grant_millis));
    table.text(&format!(
        "**Lost connections.** Time until the next client has the key (lease {LEASE_SECONDS} s):"
    ))
}

/// Returns the measurements that only Ticketing has.
fn others(results: &Results) -> String {
    let mut rows = Vec::new();
    if let Some(Outcome::Measured(starts)) = &results.starts {
        rows.extend(starts.map(|start| {
            let [stop, begin] = [start.stop_seconds, start.seconds].map(|time| micros(time * 1e6));
            format!("a restart with {} keys | stop {stop}, start {begin}", count(start.keys))
        }));
    }
    if let Some(Outcome::Measured(deadlines)) = &results.deadlines {
        rows.extend([("leases", deadlines.expiry), ("waits", deadlines.timeout)].map(
            |(name, of)| {
                format!(
                    "{} {name} end under full load | at most {:.1} ms late, {} early",
                    of.count, of.max_millis, of.early
                )
            },
        ));
    }
    if let Some(Outcome::Measured(join)) = &results.join {
        let keys = count(join.keys);
        rows.push(format!("a replacement joins 3 nodes with {keys} keys | {:.1} s", join.seconds));
        rows.push(format!(
            "meanwhile, 64 × 1 | {} pairs/s, latency {}, the leader's peak {}",
            count(join.pairs_per_second as usize),
            percentiles(join.latency_micros),
            megabytes(join.leader_peak_bytes)
        ));
    }
    markdown("**Restarts, deadlines and replacements:**", &["", "Ticketing"], rows.into_iter())
}

/// Returns the remarks that qualify the results.
pub(crate) fn remarks(report: &Report) -> String {
    let (results, mut remarks) = (&report.results, Vec::new());
    let cells = results.cells.iter();
    let samples = cells.flat_map(|result| System::ALL.map(|system| result.sample(system)));
    let samples: Vec<Sample> = samples.flatten().collect();
    let disturbed = samples.iter().filter(|sample| sample.is_disturbed());
    remarks.extend(disturbed.map(Sample::lost_share).reduce(f64::max).map(|most| {
        format!(
            "{DISTURBED} Other programs used the same cores, for up to {:.0} % of the time. This \
             lowers the throughput and raises the latency, but hardly affects processor time",
            most * 100.0
        )
    }));
    if samples.iter().any(Sample::generator_is_bottleneck) {
        let text = "The generator was the bottleneck, so the server can do more";
        remarks.push(format!("{GENERATOR_BOUND} {text}"));
    }
    for result in &results.cells {
        let runs = result.runs.iter();
        remarks.extend(runs.filter_map(|(system, runs)| failed(&result.title, *system, runs)));
    }
    remarks.extend(failures(Part::Memory, &results.held));
    remarks.extend(failures(Part::Pauses, &results.pauses));
    remarks.extend(failures(Part::Idle, &results.idle));
    remarks.extend(failures(Part::Lost, &results.lost));
    let ours = System::Ticketing;
    remarks.extend(results.starts.iter().filter_map(|s| failed(Part::Start.title(), ours, s)));
    remarks
        .extend(results.deadlines.iter().filter_map(|d| failed(Part::Deadlines.title(), ours, d)));
    remarks.extend(results.join.iter().filter_map(|j| failed(Part::Join.title(), ours, j)));
    let missing = |system: &System| {
        format!("{}: not found on this machine; `benches/install.sh` installs it", system.name())
    };
    remarks.extend(report.missing.iter().map(missing));
    remarks.iter().map(|remark| format!("- {remark}\n")).collect()
}

fn failures<T>(part: Part, outcomes: &BySystem<T>) -> impl Iterator<Item = String> {
    outcomes.iter().filter_map(move |(system, outcome)| failed(part.title(), *system, outcome))
}

fn failed<T>(what: &str, system: System, outcome: &Outcome<T>) -> Option<String> {
    match outcome {
        Outcome::Failed(why) => Some(format!("{what}, {}: failed: {why}", system.name())),
        Outcome::Measured(_) => None,
    }
}
