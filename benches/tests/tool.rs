//! Runs the program with the echo server only, so that it needs no release build.
//! It needs two cores.

use std::process::{Command, Output};

fn tool(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ticketing-benches"));
    command.args(arguments).output().expect("the program starts")
}

#[test]
fn the_echo_server_is_measured() {
    let folder = tempfile::tempdir().expect("a directory");
    let json = folder.path().join("report.json");
    let json_argument = json.to_str().expect("a UTF-8 path");
    let output = tool(&[
        "--systems=echo",
        "--cells=64x16,64on1",
        "--runs=1",
        "--seconds=0.1",
        "--json",
        json_argument,
    ]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(text.contains("| 64 connections × depth 16 | "), "{text}");
    // The echo server is not measured where workers share a key.
    assert!(text.contains("| 64 workers on 1 key | – |"), "{text}");
    let report = std::fs::read_to_string(json).expect("the report");
    let report: serde_json::Value = serde_json::from_str(&report).expect("JSON");
    let pairs = &report["results"]["cells"][0]["runs"]["echo"]["measured"]["0"]["pairs_per_second"];
    assert!(pairs.as_f64().is_some_and(|pairs| pairs > 0.0), "{report:#}");
}

#[test]
fn the_error_names_a_missing_server() {
    let output = tool(&["--server", "/no/such/server"]);
    assert!(!output.status.success());
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("/no/such/server"), "{text}");
}

#[test]
fn a_comparison_needs_its_baseline_and_enough_runs() {
    for (arguments, words) in [
        (["--against", "/no/such/server", "--runs=5"], "--against /no/such/server"),
        (["--against", "/", "--runs=4"], "at least --runs 5"),
    ] {
        let output = tool(&arguments);
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && text.contains(words), "{text}");
    }
}
