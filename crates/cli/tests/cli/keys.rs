//! Keys with a hyphen or without rights, and the markers of `--hold-min`.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, output, program, stderr, stdout, ticketing};
use std::sync::atomic::{AtomicUsize, Ordering};
use ticketing_test_models::servers::{Act, Request, Server};
use ticketing_wire_codec::{ErrorCode, Reply};

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

#[tokio::test]
async fn a_key_may_begin_with_a_hyphen() {
    let cases: [(&[&str], &[&str]); 3] = [
        (&["-5"], &["-5"]),
        (&["--key", "--wait"], &["--wait"]),
        (&["--key", "a", "--key", "-x", "--key=--"], &["--", "-x", "a"]),
    ];
    for (arguments, keys) in cases {
        let server = Server::start(grant).await;
        let arguments = [&["lock"], arguments, &["--", "true"]].concat();
        let output = output(ticketing(server.address, &arguments)).await;
        assert_eq!(code(&output), 0, "{output:?}");
        assert_eq!(server.requests()[0].keys, keys);
    }
    let server = Server::start(grant).await;
    let refused = output(ticketing(server.address, &["lock", "-x", "--", "true"])).await;
    assert!(code(&refused) == 64 && stderr(&refused).contains("use '--key KEY'"), "{refused:?}");
}

#[tokio::test]
async fn a_key_outside_the_rights_is_named() {
    let servers = Servers::start(Setup { prefix: "shop/", ..ONE }).await;
    let cases: [(&[&str], &str, &str); 2] = [
        (&["a", "a"], r#"key "a""#, "it"),
        (&["shop/b", "a"], r#"keys "a", "shop/b""#, "all of them"),
    ];
    for (keys, named, part) in cases {
        let arguments = [&["lock"], keys, &["--", "true"]].concat();
        let output = output(ticketing(servers.address, &arguments)).await;
        let expected = format!(
            "ticketing: the server refused the {named}: the rights of this client token do not \
             cover {part}; check the application's prefixes in the server's rights file\n"
        );
        assert_eq!((code(&output), stderr(&output)), (65, &*expected));
    }
}

#[tokio::test]
async fn the_marker_is_left_to_its_lease_even_if_the_command_fails() {
    let server = Server::start(grant).await;
    let arguments = ["lock", "a", "b", "--hold-min", "2m", "--", "sh", "-c", "exit 3"];
    let output = output(ticketing(server.address, &arguments)).await;
    assert_eq!((code(&output), stderr(&output)), (3, ""));
    assert_eq!(server.opcodes(), "SSG");
    let seen: Vec<_> = server.requests().iter().map(|r| (r.keys.join(" "), r.terms)).collect();
    let expected = [("a b", Some((0, 60))), ("a#min b#min", Some((0, 120))), ("a b", None)];
    assert_eq!(seen, expected.map(|(keys, terms)| (keys.to_owned(), terms)));
}

#[tokio::test]
async fn a_held_marker_skips_the_run_and_frees_the_lock() {
    let server = Server::start(|request| match &*request.keys[0] {
        "k#min" => Act::Reply(Reply::TimedOut { request_id: request.id }),
        _ => Act::Grant(41),
    })
    .await;
    let arguments = ["lock", "k", "--hold-min", "10s", "--wait", "7s", "--", "echo", "ran"];
    let output = output(ticketing(server.address, &arguments)).await;
    assert_eq!((code(&output), stdout(&output)), (75, ""), "{output:?}");
    assert!(stderr(&output).starts_with("ticketing: skipped: "), "{output:?}");
    assert_eq!(server.opcodes(), "AAR");
    let requests = server.requests();
    assert_eq!((requests[0].terms, &*requests[2].keys[0]), (Some((0, 60)), "k"));
}

/// The lock is held, and is granted to a call that waits.
fn grant_after_a_wait(request: &Request) -> Act {
    match (&*request.keys[0], request.terms) {
        ("k", Some((0, _))) => Act::Reply(Reply::TimedOut { request_id: request.id }),
        _ => Act::Grant(41),
    }
}

const WAITING: [&str; 9] = ["lock", "k", "--hold-min", "3s", "--wait", "200s", "--", "echo", "ran"];

#[tokio::test]
async fn a_start_within_the_minimum_of_another_is_skipped_however_long_it_would_wait() {
    static LOCK_COUNT: AtomicUsize = AtomicUsize::new(0);
    // The other run's marker ends before its lock.
    let server = Server::start(|request| {
        if matches!(request.terms, Some((0, _))) && LOCK_COUNT.load(Ordering::Relaxed) == 0 {
            return Act::Reply(Reply::TimedOut { request_id: request.id });
        }
        LOCK_COUNT.fetch_add(1, Ordering::Relaxed);
        Act::Grant(41)
    })
    .await;
    let output = output(ticketing(server.address, &WAITING)).await;
    assert_eq!((code(&output), stdout(&output)), (75, ""), "{output:?}");
    assert!(stderr(&output).starts_with("ticketing: skipped: "), "{output:?}");
}

#[tokio::test]
async fn a_later_start_waits_under_the_marker_and_its_minimum_begins_with_its_command() {
    let server = Server::start(grant_after_a_wait).await;
    let output = output(ticketing(server.address, &WAITING)).await;
    assert_eq!((code(&output), stdout(&output)), (0, "ran\n"), "{output:?}");
    assert_eq!(server.opcodes(), "AAARAR");
    let requests = server.requests();
    let keys: Vec<_> = requests.iter().map(|request| &*request.keys[0]).collect();
    assert_eq!(keys, ["k", "k#min", "k", "k#min", "k#min", "k"]);
    assert!(matches!(requests[2].terms, Some((100..=200, 60))), "{requests:?}");
}

#[tokio::test]
async fn a_wait_in_vain_frees_the_marker() {
    let server = Server::start(|request| match &*request.keys[0] {
        "k" => Act::Reply(Reply::TimedOut { request_id: request.id }),
        _ => Act::Grant(41),
    })
    .await;
    assert_eq!(code(&output(ticketing(server.address, &WAITING)).await), 75);
    assert_eq!((&*server.opcodes(), &*server.requests()[3].keys[0]), ("AAAR", "k#min"));
}

#[tokio::test]
async fn the_wait_of_a_run_with_a_minimum_covers_an_outage() {
    static TRY_COUNT: AtomicUsize = AtomicUsize::new(0);
    // More than an immediate try makes in its 5 s.
    let server = Server::start(|request| match TRY_COUNT.fetch_add(1, Ordering::Relaxed) {
        ..60 => Act::Reply(Reply::Refused { request_id: request.id, code: ErrorCode::NotActive }),
        _ => Act::Grant(41),
    })
    .await;
    let output = output(ticketing(server.address, &WAITING)).await;
    assert_eq!((code(&output), stdout(&output)), (0, "ran\n"), "{output:?}");
}

#[tokio::test]
async fn a_command_that_cannot_start_leaves_the_run_to_another_host() {
    let server = Server::start(grant).await;
    let arguments = ["lock", "k", "--hold-min", "10s", "--", "no-such-command"];
    assert_eq!(code(&output(ticketing(server.address, &arguments)).await), 127);
    assert_eq!(server.opcodes(), "AARR");
}

#[tokio::test]
async fn a_minimum_hold_that_cannot_work_is_refused_before_anything_is_sent() {
    let server = Server::start(grant).await;
    let (longest, too_long) = ("k".repeat(124), "k".repeat(125));
    let cases: [(&[&str], &str); 5] = [
        (&["k", "--hold-min", "0s"], "at least 1s"),
        (&["k", "--hold-min", "1500ms"], "whole seconds"),
        (&["k", "--hold-min", "251s"], "1s to 250s"),
        (&[&too_long, "--hold-min", "1s"], "124 at most"),
        (&["k", "k#min", "--hold-min", "1s"], "--hold-min needs it"),
    ];
    for (arguments, text) in cases {
        let arguments = [&["lock"], arguments, &["--", "true"]].concat();
        let output = output(ticketing(server.address, &arguments)).await;
        assert!(code(&output) == 64 && stderr(&output).contains(text), "{output:?}");
    }
    assert_eq!(server.opcodes(), "");
    let arguments = ["lock", &longest, "--hold-min", "250s", "--", "true"];
    assert_eq!(code(&output(ticketing(server.address, &arguments)).await), 0);
}

#[tokio::test]
async fn a_run_beside_another_is_skipped_without_advice_to_try_again() {
    let timed_out = |request: &Request| Act::Reply(Reply::TimedOut { request_id: request.id });
    let server = Server::start(timed_out).await;
    let arguments = ["lock", "k", "--hold-min", "10s", "--", "echo", "ran"];
    let output = output(ticketing(server.address, &arguments)).await;
    let skipped = "ticketing: skipped: another run holds the lock\n";
    assert_eq!((code(&output), stderr(&output)), (75, skipped));
}

#[tokio::test]
async fn the_exit_code_of_a_skipped_run_can_be_chosen_and_failures_keep_theirs() {
    let server = Server::start(|request| match &*request.keys[0] {
        "held" | "recent#min" => Act::Reply(Reply::TimedOut { request_id: request.id }),
        "busy" => Act::Reply(Reply::Busy { request_id: request.id }),
        _ => Act::Grant(41),
    })
    .await;
    for (flags, expected) in [
        ("recent --hold-min 9s --skip-exit-code 0", 0),
        ("held --hold-min 9s --skip-exit-code 255", 255),
        ("held --hold-min 9s --wait 1s --skip-exit-code 3", 3),
        ("held --wait 0s --skip-exit-code 0", 0),
        ("busy --hold-min 9s --skip-exit-code 0", 75),
        ("free --hold-min 9s --skip-exit-code 0", 1),
        ("free --skip-exit-code 256", 64),
    ] {
        let line = format!("lock {flags} -- false");
        let output = output(ticketing(server.address, &line.split(' ').collect::<Vec<_>>())).await;
        assert_eq!(code(&output), expected, "{flags}: {output:?}");
    }
}

#[tokio::test]
async fn the_crontab_of_the_handbook_runs_its_job_once_on_three_hosts() {
    let page = include_str!("../../../../docs/src/command-line.md");
    let line = page.lines().find_map(|line| line.strip_prefix("*/5 * * * * ")).expect("a line");
    assert!(!line.contains('%'), "cron ends the command there");
    let line = line.replace("/usr/bin/ticketing", env!("CARGO_BIN_EXE_ticketing"));
    let script =
        format!("logger() {{ cat; }}; {}", line.replace("/opt/shop/report.sh", "echo ran"));
    let servers = Servers::start(ONE).await;
    let mut logged = Vec::new();
    for _ in 0..3 {
        let output = output(program("sh", servers.address, &["-c", &script])).await;
        logged.push(stdout(&output).to_owned());
    }
    let skipped = "ticketing: skipped: the --hold-min of the last run is not over\n";
    assert_eq!(logged, ["ran\n", skipped, skipped]);
    assert_eq!(servers.counts().1, 1, "only the marker is held");
}
