//! Tests of the report, with made-up results.

use super::*;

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
        build: system.is_ticketing().then(|| "profile release, a target".into()),
    };
    let systems = [System::Ticketing, System::Redis, System::Valkey];
    Report {
        unix_seconds: 0,
        commit: "abc1234".into(),
        processor: "a processor".into(),
        scheduling: Scheduling::DEFAULT,
        runs: 5,
        seconds: 0.5,
        systems: systems.map(measured).into(),
        missing: vec![System::Etcd],
        results,
    }
}

fn busy_key() -> Report {
    let mut result = cell(
        Cell::HandOff,
        &[(System::Ticketing, sample(26_000.0, 9.0)), (System::Redis, sample(20_000.0, 19.0))],
    );
    result.record(0, System::Valkey, Ok(sample(1.0, 1.0)));
    result.record(1, System::Valkey, Err(io::Error::other("it ended")));
    result.record(2, System::Valkey, Ok(sample(1.0, 1.0)));
    report(Results { cells: vec![result], ..Results::default() })
}

fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part}\nis not in\n{text}");
    }
}

#[test]
fn tables_show_figures_failures_and_missing_systems() {
    assert_contains(
        &markdown::full(&busy_key()),
        &[
            "- Ticketing: profile release, a target\n- Redis: 1.2\n",
            "| 64 workers on 1 key | 26,000 · 9.0 | 20,000 · 19 | failed |",
            "- 64 workers on 1 key, Valkey: failed: it ended",
            "- etcd: not found on this machine",
        ],
    );
}

#[test]
fn the_readme_begins_with_the_busy_key() {
    let text = readme::table(&busy_key());
    let table = "| Ticketing | Redis | Valkey |\n|---|---|---|---|\n\
                 | Locks per second: 64 clients competing for one key \
                 | 26,000 | 20,000 | failed |\n\
                 | Time spent waiting for that key: median / 99th percentile / longest \
                 | 1.0 ms / 4.0 ms / 6.0 ms |";
    assert_contains(&text, &[table, "commit abc1234, Redis 1.2, Valkey 1.2"]);
}

#[test]
fn the_readme_has_the_labels_that_the_next_run_would_write() {
    let samples = [(System::Ticketing, sample(300.0, 1.0))];
    let all = <Cell as clap::ValueEnum>::value_variants();
    let cells = all.iter().map(|workload| cell(*workload, &samples)).collect();
    let text = readme::table(&report(Results { cells, ..Results::default() }));
    let rows = text.lines().filter(|line| line.starts_with('|')).skip(2);
    let labels: Vec<_> = rows.filter_map(|row| row.split('|').nth(1)).collect();
    assert_eq!(labels.len(), 6, "{text}");
    assert_contains(include_str!("../../../README.md"), &labels);
    assert_contains(&text, &[&format!("with {} requests", Cell::Pipelined.shape().depth)]);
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
fn the_rate_of_deep_pipelines_is_stated_with_the_highest_peak_of_a_plain_server() {
    let ours = |workload, pairs, server_peak_bytes| {
        cell(workload, &[(System::Ticketing, Sample { server_peak_bytes, ..sample(pairs, 1.0) })])
    };
    let cells = vec![
        ours(Cell::Pipelined, 1.0, 6_000_000),
        ours(Cell::Deep, 700_000.0, 5_000_000),
        ours(Cell::HeldMany, 1.0, 120_000_000),
    ];
    let text = markdown::full(&report(Results { cells, ..Results::default() }));
    assert_contains(&text, &["answers 1,400,000 requests per second within 6.0 MB.\n"]);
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
