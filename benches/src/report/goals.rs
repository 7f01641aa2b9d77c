//! The goals, and whether the results meet them.

use super::text::{count, megabytes, micros};
use super::{Figure, PEAK_BYTES_GOAL, REQUESTS_PER_SECOND_GOAL, Results, outcome};
use crate::cell::Cell;
use crate::measure::pauses::Pause;
use crate::ratio::Ratio;
use crate::system::System;

/// Upper limit of a pause, in processor time.
const PAUSE_MICROS_GOAL: f64 = 3_000.0;
/// Upper limit of the share of the peak that is resident after 99 % of the keys were released.
const SETTLED_SHARE_GOAL: f64 = 0.10;
/// Upper limit of the time for a start with ten times the keys, relative to the smaller start.
const START_RATIO_GOAL: f64 = 12.0;
/// Upper limit of the resident memory of a leader under load.
const LEADER_PEAK_BYTES_GOAL: u64 = 30_000_000;

/// Limits of Ticketing's figure divided by that of another system in the same run: lower limits for
/// pairs per second, upper limits for processor time.
const RATIO_GOALS: [(Cell, Figure, System, f64); 13] = [
    (Cell::HandOff, Figure::PairsPerSecond, System::Released, 1.3),
    (Cell::HandOff, Figure::PairsPerSecond, System::Redis, 1.6),
    (Cell::Shallow, Figure::ProcessorTime, System::Released, 1.0),
    (Cell::Pipelined, Figure::ProcessorTime, System::Released, 0.9),
    (Cell::Deep, Figure::ProcessorTime, System::Released, 0.9),
    (Cell::Shallow, Figure::ProcessorTime, System::Glibc, 1.03),
    (Cell::Pipelined, Figure::ProcessorTime, System::Glibc, 1.03),
    (Cell::Deep, Figure::ProcessorTime, System::Glibc, 1.03),
    (Cell::ClusterPipelined, Figure::ProcessorTime, System::Plain, 1.35),
    (Cell::ClusterShallow, Figure::PairsPerSecond, System::Released, 1.0),
    (Cell::ClusterPipelined, Figure::PairsPerSecond, System::Released, 1.0),
    (Cell::DurableShallow, Figure::PairsPerSecond, System::Etcd, 4.0),
    (Cell::DurablePipelined, Figure::PairsPerSecond, System::Etcd, 25.0),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Holds,
    /// The mean meets the goal, but the interval contains the limit.
    ProbablyHolds,
    /// The mean misses the goal, but the interval contains the limit.
    ProbablyMissed,
    Missed,
}

impl Status {
    const fn of(is_met: bool) -> Self {
        if is_met { Self::Holds } else { Self::Missed }
    }

    fn of_ratio(ratio: Ratio, meets: impl Fn(f64) -> bool) -> Self {
        let is_close = ratio.interval.is_some_and(|[low, high]| meets(low) != meets(high));
        match (is_close, meets(ratio.mean)) {
            (false, is_met) => Self::of(is_met),
            (true, true) => Self::ProbablyHolds,
            (true, false) => Self::ProbablyMissed,
        }
    }

    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::ProbablyHolds => "holds, within the noise",
            Self::ProbablyMissed => "**missed**, within the noise",
            Self::Missed => "**missed**",
        }
    }
}

/// A goal and its result.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Verdict {
    pub(super) what: String,
    pub(super) goal: String,
    /// The measured figure, if there is one.
    pub(super) result: Option<(String, Status)>,
}

/// Returns all goals.
pub(super) fn verdicts(results: &Results) -> Vec<Verdict> {
    let mut verdicts: Vec<_> = RATIO_GOALS.into_iter().map(|goal| ratio(results, goal)).collect();
    verdicts.extend([leader_peak(results), small_and_fast(results), bytes_per_key(results)]);
    verdicts.extend(pauses(results));
    verdicts.push(start(results));
    verdicts
}

fn ratio(results: &Results, (cell, figure, other, limit): (Cell, Figure, System, f64)) -> Verdict {
    let (name, bound, meets): (_, _, fn(&f64, &f64) -> bool) = match figure {
        Figure::PairsPerSecond => ("pairs/s", "at least", f64::ge),
        Figure::ProcessorTime => ("processor time", "at most", f64::le),
    };
    let ratio = results.cell(cell).and_then(|result| result.ratio(other, figure));
    let status = |ratio| Status::of_ratio(ratio, |value| meets(&value, &limit));
    Verdict {
        what: format!("{}: {name}", cell.title(usize::MAX)),
        goal: format!("{bound} {limit} × {}", other.name()),
        result: ratio.map(|ratio| (ratio.to_string(), status(ratio))),
    }
}

fn leader_peak(results: &Results) -> Verdict {
    let clusters = results.cells.iter().filter(|result| result.cell.is_clustered());
    let peaks = clusters.map(|result| Some(result.sample(System::Ticketing)?.server_peak_bytes));
    // A workload that failed leaves the goal open.
    let peak = peaks.collect::<Option<Vec<_>>>().and_then(|peaks| peaks.into_iter().max());
    Verdict {
        what: "a leader's peak resident memory".into(),
        goal: format!("under {}", megabytes(LEADER_PEAK_BYTES_GOAL)),
        result: peak.map(|peak| (megabytes(peak), Status::of(peak < LEADER_PEAK_BYTES_GOAL))),
    }
}

fn small_and_fast(results: &Results) -> Verdict {
    let sample = results.cell(Cell::Deep).and_then(|result| result.sample(System::Ticketing));
    let result = sample.zip(results.peak_bytes(System::Ticketing)).map(|(sample, peak)| {
        let is_met = sample.ops_per_second > REQUESTS_PER_SECOND_GOAL && peak < PEAK_BYTES_GOAL;
        let figure = format!("{} in {}", count(sample.ops_per_second as usize), megabytes(peak));
        (figure, Status::of(is_met))
    });
    let (requests, peak) = (count(REQUESTS_PER_SECOND_GOAL as usize), megabytes(PEAK_BYTES_GOAL));
    Verdict {
        what: format!("{}: requests/s", Cell::Deep.title(usize::MAX)),
        goal: format!("more than {requests} within {peak}"),
        result,
    }
}

fn bytes_per_key(results: &Results) -> Verdict {
    let held = |system| outcome(&results.held, system)?.measured();
    let result = held(System::Ticketing).zip(held(System::Valkey)).map(|(ours, valkey)| {
        let (keys, ours, valkey) = (count(ours.keys), ours.bytes_per_key, valkey.bytes_per_key);
        (format!("{ours:.1} against {valkey:.1}, with {keys} keys"), Status::of(ours < valkey))
    });
    Verdict { what: "bytes per held key".into(), goal: "fewer than Valkey".into(), result }
}

fn pauses(results: &Results) -> [Verdict; 3] {
    let pauses = outcome(&results.pauses, System::Ticketing).and_then(|pauses| pauses.measured());
    let verdict = |when: &str, pause: Option<Pause>| Verdict {
        what: format!("longest pause while the table {when}"),
        goal: format!("at most {}", micros(PAUSE_MICROS_GOAL)),
        result: pause.map(|pause| {
            let figure = format!("{}, at {} keys", micros(pause.micros), count(pause.keys));
            (figure, Status::of(pause.micros <= PAUSE_MICROS_GOAL))
        }),
    };
    let settled = Verdict {
        what: "resident after 99 % of the keys are released".into(),
        goal: format!("at most {:.0} % of the peak", SETTLED_SHARE_GOAL * 100.0),
        result: pauses.map(|pauses| {
            let share = pauses.settled_bytes as f64 / pauses.peak_bytes as f64;
            let figure = format!("{:.1} %, after {} s", share * 100.0, pauses.settle_seconds);
            (figure, Status::of(share <= SETTLED_SHARE_GOAL))
        }),
    };
    [
        verdict("grows", pauses.map(|pauses| pauses.growing)),
        verdict("shrinks", pauses.map(|pauses| pauses.shrinking)),
        settled,
    ]
}

fn start(results: &Results) -> Verdict {
    let starts = results.starts.as_ref().and_then(|starts| starts.measured());
    Verdict {
        what: "a start with 10 times the saved keys".into(),
        goal: format!("at most {START_RATIO_GOAL} × as long"),
        result: starts.map(|[small, large]| {
            let ratio = large.seconds / small.seconds;
            let figure = format!("{ratio:.1}, with {} keys", count(large.keys));
            (figure, Status::of(ratio <= START_RATIO_GOAL))
        }),
    }
}
