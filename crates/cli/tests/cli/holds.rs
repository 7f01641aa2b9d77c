//! `ticketing lock --hold-max`.

use crate::command::{code, output, stderr, stdout, ticketing};
use std::process::Output;
use std::sync::atomic::{AtomicBool, Ordering};
use ticketing_test_models::servers::{Act, Request, Server};
use ticketing_wire_codec::{ErrorCode, Reply};

/// A command that reports TERM, and would go on for a minute.
const ENDLESS: &str = "trap 'echo term; exit 0' TERM; sleep 60 & wait";

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

fn refuse(request: &Request) -> Act {
    Act::Reply(Reply::Refused { request_id: request.id, code: ErrorCode::BadKey })
}

/// Runs a script with a lease of 3 s and a grace of 1 s.
async fn run(server: &Server, hold_max: &str, script: &str) -> Output {
    let mut command = ticketing(server.address, &["lock", "k", "--lease", "3s", "--grace", "1s"]);
    command.args(["--hold-max", hold_max, "--", "sh", "-c", script]);
    command.env("TICKETING_VALID_BEFORE", "1");
    output(command).await
}

#[tokio::test]
async fn a_command_works_past_its_lease_and_is_told_no_false_time() {
    let server = Server::start(grant).await;
    let script = "sleep 3.5; echo $TICKETING_FENCING_TOKEN ${TICKETING_VALID_BEFORE-unset}";
    let output = run(&server, "30days", script).await;
    assert_eq!((code(&output), stdout(&output), stderr(&output)), (0, "41 unset\n", ""));
    let opcodes = server.opcodes();
    assert!(opcodes.starts_with("AGGGG") && opcodes.ends_with("GR"), "{opcodes}");
}

#[tokio::test]
async fn the_bound_ends_the_command() {
    let server = Server::start(grant).await;
    let output = run(&server, "4s", ENDLESS).await;
    assert_eq!((code(&output), stdout(&output)), (124, "term\n"), "{output:?}");
    assert!(stderr(&output).ends_with("a longer --hold-max\n"), "{output:?}");
    assert_eq!(server.opcodes(), "AGGR");
}

#[tokio::test]
async fn a_refused_hold_runs_nothing_and_frees_the_key() {
    let script =
        |request: &Request| if request.is_renewal() { refuse(request) } else { grant(request) };
    let server = Server::start(script).await;
    let output = run(&server, "1h", "echo ran").await;
    assert_eq!((code(&output), stdout(&output)), (78, ""), "{output:?}");
    assert!(stderr(&output).contains("TICKETING_LONG_HOLDS=true"), "{output:?}");
    assert!(stderr(&output).contains("let `ticketing-server drain` finish before"), "{output:?}");
    assert!(stderr(&output).contains("ticketing-server drain"), "{output:?}");
    assert_eq!(server.opcodes(), "AGR");
}

#[tokio::test]
async fn a_lost_hold_kills_the_command() {
    static IS_HELD: AtomicBool = AtomicBool::new(false);
    let server = Server::start(|request| {
        if !IS_HELD.fetch_or(request.is_renewal(), Ordering::Relaxed) {
            grant(request)
        } else {
            Act::Reply(Reply::NotHeld { request_id: request.id })
        }
    })
    .await;
    let output = run(&server, "1h", ENDLESS).await;
    assert_eq!((code(&output), stdout(&output)), (128 + 9, ""), "{output:?}");
    assert!(stderr(&output).starts_with("ticketing: the lock was lost: "), "{output:?}");
    assert!(!stderr(&output).contains("--grace"), "{output:?}");
}

#[tokio::test]
async fn an_unconfirmed_hold_ends_the_command_in_time() {
    static IS_HELD: AtomicBool = AtomicBool::new(false);
    let server = Server::start(|request| {
        let is_ignored = request.is_renewal() && IS_HELD.swap(true, Ordering::Relaxed);
        if is_ignored { Act::Nothing } else { grant(request) }
    })
    .await;
    let output = run(&server, "1h", ENDLESS).await;
    assert_eq!((code(&output), stdout(&output)), (124, "term\n"), "{output:?}");
    assert!(stderr(&output).contains("could not be renewed in time"), "{output:?}");
    // Servers that refuse a removed token do not answer a renewal either.
    assert!(stderr(&output).contains("the client token"), "{output:?}");
}

#[tokio::test]
async fn a_hold_that_cannot_work_is_refused_before_anything_is_sent() {
    let server = Server::start(grant).await;
    let cases: [(&[&str], &str); 4] = [
        (&["59s"], "at least as long as --lease 60s"),
        (&["60500ms"], "whole seconds"),
        (&["30days 1s"], "at most 30days"),
        (&["1h", "--grace", "20001ms"], "at most a third of --lease 60s"),
    ];
    for (arguments, text) in cases {
        let arguments = [&["lock", "k", "--hold-max"], arguments, &["--", "true"]].concat();
        let output = output(ticketing(server.address, &arguments)).await;
        assert!(code(&output) == 64 && stderr(&output).contains(text), "{output:?}");
    }
    assert_eq!(server.opcodes(), "");
}

#[tokio::test]
async fn a_capital_m_is_minutes_and_a_message_repeats_what_was_typed() {
    let server = Server::start(grant).await;
    let run = async |flags: &str| {
        let line = format!("lock k {flags} -- true");
        output(ticketing(server.address, &line.split(' ').collect::<Vec<_>>())).await
    };
    let accepted = run("--hold-max 90M --lease 2M --wait 1M").await;
    assert_eq!((code(&accepted), stderr(&accepted)), (0, ""));
    assert_eq!(server.requests()[0].terms, Some((60, 120)));
    for (flags, text) in [
        ("--hold-max 5weeks", "--hold-max 5weeks: "),
        ("--hold-max 1m --lease 2m", "--hold-max 1m: must be at least as long as --lease 2m"),
        ("--hold-max 1h --grace 0.5m", "--grace 0.5m: "),
        ("--hold-min 1h", "--hold-min 1h: "),
        ("--lease 5M", "--lease 5M: "),
        ("--lease 1m --budget 2min", "--budget 2min does not fit into --lease 1m; use "),
        ("--budget 2m", "--budget 2m does not fit into the default lease of 60s; add "),
        ("--wait 1h", "--wait 1h: "),
    ] {
        let output = run(flags).await;
        assert!(code(&output) == 64 && stderr(&output).contains(text), "{output:?}");
    }
}

/// Debian's libfaketime shows the command line a wall clock whose offset is in a file.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[tokio::test]
#[ignore = "it needs libfaketime; .ci/checks/wall-clock.sh runs it"]
async fn a_jump_of_the_wall_clock_is_named() {
    let library =
        format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    assert!(std::fs::exists(&library).is_ok_and(|is_there| is_there), "install libfaketime");
    // The offset is replaced in one step. The pause lets the watch begin.
    let script = "sleep 1; echo +300 >next; mv next offset; exec sleep 90";
    for flags in [&["--hold-max", "1h"][..], &["--hold-max", "2m"], &[]] {
        let server = Server::start(grant).await;
        let directory = tempfile::tempdir().expect("a directory");
        let offset = directory.path().join("offset");
        std::fs::write(&offset, "+0\n").expect("written");
        let mut command = ticketing(server.address, &["lock", "k"]);
        command.args(flags).args(["--", "env", "-u", "LD_PRELOAD", "sh", "-c", script]);
        command.current_dir(&directory).env("LD_PRELOAD", &library);
        command.env("FAKETIME_TIMESTAMP_FILE", offset).env("FAKETIME_NO_CACHE", "1");
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        let output = output(command).await;
        assert_eq!(code(&output), 128 + 9, "{output:?}");
        assert!(stderr(&output).contains("the wall clock jumped 300s ahead"), "{output:?}");
        assert!(!stderr(&output).contains("--grace"), "{output:?}");
    }
}
