//! Tests of the report, with made-up results.

use super::*;
use crate::measure::lateness::Lateness;
use crate::measure::throughput::Percentiles;

fn sample(pairs_per_second: f64, cost: f64) -> Sample {
    Sample {
        pairs_per_second,
        ops_per_second: 2.0 * pairs_per_second,
        server_cpu_seconds_per_million_ops: cost,
        latency_micros: Percentiles { p50: 300.0, p99: 600.0, p999: 2_000.0 },
        server_core_share: 1.0,
        generator_core_share: 0.5,
        ..Sample::default()
    }
}

fn report() -> Report {
    let figures = vec![
        (System::Echo, Outcome::Measured(sample(1_200_000.0, 0.4))),
        (System::Ticketing, Outcome::Measured(sample(899_999.0, 0.5))),
        (System::Redis, Outcome::Failed("it ended".into())),
    ];
    let late = Lateness { count: 300, early: 0, p50_millis: 1.0, max_millis: 20.0 };
    let early = Lateness { early: 1, ..late };
    let held = Held {
        keys: 1_000_000,
        bytes_per_key: 120.4,
        full_bytes: 130_000_000,
        released_bytes: 130_000_000,
        refilled_bytes: 131_000_000,
        peak_bytes: 132_000_000,
    };
    Report {
        unix_seconds: 0,
        commit: "abc1234".into(),
        build: "profile dist".into(),
        processor: "a processor".into(),
        scheduling: Scheduling::DEFAULT,
        runs: 3,
        seconds: 2.0,
        systems: [System::Echo, System::Ticketing, System::Redis]
            .map(|system| Measured { system, version: Some("1.2".into()) })
            .into(),
        missing: vec![System::Dflockd],
        cells: vec![CellResult { cell: Cell::Pipelined, goal: Cell::Pipelined.goal(), figures }],
        peaks: vec![(System::Ticketing, 9_999_999)],
        held: vec![(System::Ticketing, Outcome::Measured(held))],
        idle: Vec::new(),
        lost: vec![(
            System::Redis,
            Outcome::Measured(Lost { waiter_millis: 2.5, grant_millis: 5_000.0 }),
        )],
        deadlines: Some(Outcome::Measured(Deadlines {
            expiry: late,
            timeout: early,
            pairs_per_second: 1.0,
        })),
        processors: Some(Outcome::Measured(Processors {
            one: 100.0,
            two: 96.0,
            two_threads: 90.0,
        })),
        join: Some(Outcome::Measured(Join {
            keys: 1_000_000,
            seconds: 4.3,
            pairs_per_second: 12_345.0,
            latency_micros: Percentiles { p50: 2_000.0, p99: 20_000.0, p999: 30_000.0 },
            leader_peak_bytes: 300_000_000,
        })),
        sync_micros: None,
    }
}

#[test]
fn goals_are_compared_exactly() {
    let verdicts = report().verdicts();
    let met: Vec<bool> = verdicts.iter().map(|verdict| verdict.met).collect();
    // Pairs, cost, peak, bytes per key, reuse, expiry, early timeout, processors, join, its
    // latency.
    let goals = [false, true, true, true, true, true, false, false, true, false];
    assert_eq!(met, goals, "{verdicts:#?}");
    assert_eq!(verdicts[1].figure, "1.25 × echo");
}

#[test]
fn tables_show_missed_goals_failures_and_missing_systems() {
    let text = markdown::full(&report());
    for expected in [
        "| 64 connections × depth 16 | 1,200,000 · 0.40 | 899,999 · 0.50 (1.25 × echo) | failed |",
        "at least 900,000 pairs/s | 899,999 pairs/s (1,799,998 requests/s) | **missed** |",
        "| bytes per held 32-byte key | – | 120 (1,000,000 keys) | – |",
        "| a waiter's, after the release | – | – | 2.5 ms |",
        "| with an unread grant, after the loss | – | – | 5.0 s |",
        "- 64 connections × depth 16, Redis: failed: it ended",
        "- dflockd: not found on this machine",
        "of 2 s, scheduling class SCHED_OTHER. Ticketing 1.2, Redis 1.2.",
    ] {
        assert!(text.contains(expected), "{expected}\nis not in\n{text}");
    }
}

#[test]
fn durable_nodes_are_compared_with_etcd_and_the_disk_is_named() {
    let result = |cell: Cell| {
        let figures = [(System::Ticketing, 24_000.0), (System::Etcd, 1_000.0)];
        let figures =
            figures.map(|(system, pairs)| (system, Outcome::Measured(sample(pairs, 1.0))));
        CellResult { cell, goal: cell.goal(), figures: figures.into() }
    };
    let text = markdown::full(&Report {
        cells: vec![result(Cell::DurableShallow), result(Cell::DurablePipelined)],
        sync_micros: Some(Percentiles { p50: 1_500.0, p99: 4_000.0, p999: 9_000.0 }),
        ..report()
    });
    for expected in [
        "depth 1 | at least 4 × etcd | 24.0 × etcd | holds |",
        "depth 16 | at least 25 × etcd | 24.0 × etcd | **missed** |",
        "takes 1.5 ms in the median and 4.0 ms in the 99th percentile",
    ] {
        assert!(text.contains(expected), "{expected}\nis not in\n{text}");
    }
}

#[test]
fn hand_offs_are_compared_with_round_trips_of_the_echo_server() {
    let result = |cell: Cell, system, pairs| CellResult {
        cell,
        goal: cell.goal(),
        figures: vec![(system, Outcome::Measured(sample(pairs, 1.0)))],
    };
    let mut report = report();
    report.cells = vec![result(Cell::HandOff, System::Ticketing, 9_000.0)];
    assert!(!markdown::full(&report).contains("round trip"));
    report.cells.push(result(Cell::Lone, System::Echo, 5_000.0));
    let text = markdown::full(&report);
    assert!(text.contains("Ticketing made 0.90 × as many hand-offs as the bare echo"), "{text}");
}

#[test]
fn the_text_for_the_readme_has_throughput_and_no_goals() {
    let text = markdown::short(&report());
    assert!(!text.contains("goal") && !text.to_lowercase().contains("missed"), "{text}");
    assert!(text.contains("| | Ticketing | Redis |\n|---|---|---|\n"), "{text}");
    assert!(text.contains("| 64 connections × depth 16 | 899,999 | – |"), "{text}");
}

#[test]
fn remarks_mention_a_saturated_generator_and_other_programs() {
    let mut report = report();
    let slow = Sample { server_core_share: 0.6, generator_core_share: 0.99, ..sample(1.0, 0.1) };
    let busy = Sample { server_lost_share: 0.3, ..sample(1.0, 0.1) };
    report.cells[0].figures =
        vec![(System::Echo, Outcome::Measured(slow)), (System::Ticketing, Outcome::Measured(busy))];
    let text = markdown::full(&report);
    assert!(text.contains("bare echo: the generator was the bottleneck (99 %"), "{text}");
    assert!(text.contains("- † Other programs used the same cores in 1 of 2"));
    assert!(text.contains("| 1 · 0.10 | 1 · 0.10† (1.00 × echo) |"), "{text}");
}

#[test]
fn the_goals_of_a_cluster_apply_to_its_leader() {
    let mut report = report();
    let ours = Sample {
        server_peak_bytes: 30_000_000,
        followers_core_share: 0.7,
        ..sample(100_000.0, 2.0)
    };
    let (cell, etcd) = (Cell::ClusterPipelined, Outcome::Failed("no leader".into()));
    let figures = vec![(System::Ticketing, Outcome::Measured(ours)), (System::Etcd, etcd)];
    report.cells = vec![CellResult { cell, goal: cell.goal(), figures }];
    report.systems.retain(|measured| measured.system == System::Ticketing);
    report.systems.push(Measured { system: System::Etcd, version: None });
    let text = markdown::full(&report);
    for expected in [
        "for the generator (3 nodes share both with it in class SCHED_OTHER), medians",
        "| 3 nodes: 64 connections × depth 16 | 100,000 · 2.0 | failed |",
        "at least 100,000 pairs/s | 100,000 pairs/s (200,000 requests/s) | holds |",
        "leader's peak resident memory | under 30.0 MB | 30.0 MB | **missed** |",
        "| 3 nodes: 64 connections × depth 16: leader's peak | 30.0 MB | – |",
        "1,000,000 keys held: a replacement joins | under 10 s | 4.3 s | holds |",
        "completed 12,345 pairs/s with a latency of 2.0 ms / 20 ms / 30 ms",
        "| 3 nodes: 64 connections × depth 16 | 100 % + 70 % · 50 % | – |",
        "- 3 nodes: 64 connections × depth 16, etcd: failed: no leader",
    ] {
        assert!(text.contains(expected), "{expected}\nis not in\n{text}");
    }
}

#[test]
fn plots_are_complete_and_within_their_width() {
    for svg in [plot::throughput(&report()), plot::latency(&report())] {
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
    let json = serde_json::to_value(report()).expect("json");
    assert_eq!(json["cells"][0]["cell"], "64x16");
    assert_eq!(json["scheduling"], "scheduling class SCHED_OTHER");
    assert_eq!(json["cells"][0]["figures"][2][0], "redis");
    assert_eq!(json["cells"][0]["figures"][2][1]["failed"], "it ended");
}
