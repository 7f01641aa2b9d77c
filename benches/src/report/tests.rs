//! Tests of the report, with made-up results.

use super::goals::{Status, verdicts};
use super::*;
use crate::measure::pauses::Pause;

fn sample(pairs_per_second: f64, cost: f64) -> Sample {
    Sample {
        pairs_per_second,
        ops_per_second: 2.0 * pairs_per_second,
        server_cpu_seconds_per_million_ops: cost,
        latency_micros: Percentiles { p50: 300.0, p99: 600.0, p999: 2_000.0 },
        wait_micros: Percentiles { p50: 1_000.0, p99: 4_000.0, p999: 5_000.0 },
        longest_wait_micros: 6_000.0,
        server_core_share: 1.0,
        generator_core_share: 0.5,
        server_peak_bytes: 9_000_000,
        ..Sample::default()
    }
}

/// Returns five equal runs.
fn cell(cell: Cell, samples: &[(System, Sample)]) -> CellResult {
    let mut result = CellResult::new(cell, usize::MAX);
    for (system, sample) in samples {
        (0..5).for_each(|run| result.record(run, *system, Ok(*sample)));
    }
    result
}

fn report(results: Results) -> Report {
    let measured = |system: System| Measured {
        system,
        version: Some("1.2".into()),
        build: system.is_ticketing().then(|| "profile dist, a target".into()),
    };
    let systems = [System::Ticketing, System::Redis, System::Valkey, System::Released];
    Report {
        unix_seconds: 0,
        commit: "abc1234".into(),
        processor: "a processor".into(),
        scheduling: Scheduling::DEFAULT,
        runs: 5,
        seconds: 0.5,
        is_complete: true,
        systems: systems.map(measured).into(),
        missing: vec![System::Etcd],
        results,
    }
}

fn busy_key() -> Report {
    let mut result = cell(
        Cell::HandOff,
        &[
            (System::Ticketing, sample(26_000.0, 9.0)),
            (System::Redis, sample(20_000.0, 19.0)),
            (System::Released, sample(13_000.0, 18.0)),
        ],
    );
    result.record(0, System::Valkey, Ok(sample(1.0, 1.0)));
    result.record(1, System::Valkey, Err(io::Error::other("it ended")));
    result.record(2, System::Valkey, Ok(sample(1.0, 1.0)));
    report(Results { cells: vec![result], ..Results::default() })
}

fn statuses(results: &Results) -> Vec<Status> {
    verdicts(results).into_iter().filter_map(|verdict| Some(verdict.result?.1)).collect()
}

fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part}\nis not in\n{text}");
    }
}

#[test]
fn tables_show_goals_failures_and_what_was_not_measured() {
    let mut report = busy_key();
    assert_contains(
        &markdown::full(&report),
        &[
            "- Ticketing: profile dist, a target\n- Redis: 1.2\n",
            "| 64 workers on 1 key | 26,000 · 9.0 | 20,000 · 19 | failed |",
            "| at least 1.3 × 672a9c0 | 2.00 (2.00 to 2.00) | holds |",
            "| at least 1.6 × Redis | 1.300 (1.300 to 1.300) | **missed** |",
            "| at least 25 × etcd | – | **not measured** |",
            "- 64 workers on 1 key, Valkey: failed: it ended",
            "- etcd: not found on this machine",
        ],
    );
    report.is_complete = false;
    assert!(!markdown::full(&report).contains("not measured"));
}

#[test]
fn the_readme_begins_with_the_busy_key_and_has_no_goals() {
    let text = readme::table(&busy_key());
    assert!(!text.contains("goal") && !text.contains("missed"), "{text}");
    let table = "| Ticketing | Redis | Valkey |\n|---|---|---|---|\n\
                 | 64 workers on 1 key: hand-offs/s | 26,000 | 20,000 | failed |\n\
                 | their wait: median / 99th percentile / longest | 1.0 ms / 4.0 ms / 6.0 ms |";
    assert_contains(&text, &[table, "commit abc1234, Redis 1.2, Valkey 1.2"]);
}

#[test]
fn ratios_are_taken_within_runs_so_that_a_drift_cancels_out() {
    let mut result = CellResult::new(Cell::Pipelined, 0);
    for run in 0..10 {
        let drift = 1.0 + run as f64;
        result.record(run, System::Ticketing, Ok(sample(1.0, drift * 0.8)));
        if run % 2 == 0 {
            result.record(run, System::Baseline, Ok(sample(2.0, drift)));
        }
    }
    let report = report(Results { cells: vec![result], ..Results::default() });
    let row = "| 64 connections × depth 16 | 0.500 (0.500 to 0.500) | 0.800 (0.800 to 0.800) |";
    assert_contains(&markdown::comparison(&report), &[row]);
}

#[test]
fn a_limit_inside_the_interval_is_within_the_noise() {
    for (costs, expected) in [
        ([0.90, 0.91, 0.90, 0.91, 0.90], Status::Holds),
        ([0.90, 1.05, 0.90, 1.05, 0.95], Status::ProbablyHolds),
        ([1.10, 0.95, 1.10, 0.95, 1.05], Status::ProbablyMissed),
        ([1.10, 1.11, 1.10, 1.11, 1.10], Status::Missed),
    ] {
        let mut result = cell(Cell::Shallow, &[(System::Released, sample(1.0, 1.0))]);
        for (run, cost) in costs.into_iter().enumerate() {
            result.record(run, System::Ticketing, Ok(sample(1.0, cost)));
        }
        assert_eq!(statuses(&Results { cells: vec![result], ..Results::default() }), [expected]);
    }
}

#[test]
fn limits_of_memory_pauses_and_the_start_are_exact() {
    for (excess, expected) in [(0_u8, Status::Holds), (1, Status::Missed)] {
        let (more, bytes) = (f64::from(excess), u64::from(excess));
        let held = |bytes_per_key| Outcome::Measured(Held { keys: 1_000, bytes_per_key });
        let pause = Pause { micros: 3_000.0 + more, keys: 7 };
        let pauses = Pauses {
            keys: 1_000,
            growing: pause,
            shrinking: pause,
            peak_bytes: 1_000,
            settled_bytes: 100 + bytes,
            settle_seconds: 10.0,
        };
        let start = |keys, seconds| Start { keys, seconds, stop_seconds: 1.0 };
        let ours = |peak: u64| {
            let sample = Sample { server_peak_bytes: peak + bytes, ..sample(500_001.0, 1.0) };
            [(System::Ticketing, sample)]
        };
        let results = Results {
            cells: vec![
                cell(Cell::Deep, &ours(9_999_999)),
                cell(Cell::DurableShallow, &ours(29_999_999)),
            ],
            held: vec![(System::Ticketing, held(123.0 + more)), (System::Valkey, held(124.0))],
            pauses: vec![(System::Ticketing, Outcome::Measured(pauses))],
            starts: Some(Outcome::Measured([start(1, 1.0), start(10, 12.0 + more)])),
            ..Results::default()
        };
        assert_eq!(statuses(&results), [expected; 7]);
    }
}

#[test]
fn a_saturated_generator_and_other_programs_are_marked() {
    let slow = Sample { server_core_share: 0.6, generator_core_share: 0.99, ..sample(1.0, 0.1) };
    let busy = Sample { server_lost_share: 0.3, ..sample(1.0, 0.1) };
    let cells = vec![cell(Cell::Deep, &[(System::Ticketing, slow), (System::Redis, busy)])];
    assert_contains(
        &markdown::full(&report(Results { cells, ..Results::default() })),
        &["| 1 · 0.10‡ | 1 · 0.10† | – |", "- ‡ The generator was", "for up to 30 % of the time"],
    );
}

#[test]
fn plots_are_complete_and_within_their_width() {
    for svg in [plot::throughput(&busy_key()), plot::latency(&busy_key())] {
        assert!(svg.starts_with("<svg") && svg.ends_with("</svg>\n"));
        assert!(svg.contains("Ticketing") && !svg.contains("NaN"));
        for width in svg.split("width=\"").skip(1).filter_map(|rest| rest.split('"').next()) {
            let width = width.trim_end_matches('%').parse::<f64>().expect("a number");
            assert!((0.0..=760.0).contains(&width), "{width}");
        }
    }
}

#[test]
fn the_report_is_serialised_as_json() {
    let json = serde_json::to_value(busy_key()).expect("json");
    assert_eq!(json["scheduling"], "scheduling class SCHED_OTHER");
    let cell = &json["results"]["cells"][0];
    assert_eq!(cell["cell"], "64on1");
    assert_eq!(cell["runs"]["redis"]["measured"]["4"]["pairs_per_second"], 20_000.0);
    assert_eq!(cell["runs"]["valkey"]["failed"], "it ended");
}
