//! Keys with a hyphen or without rights, and the markers of `--hold-min`.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, output, program, stderr, stdout, ticketing};
use ticketing_test_models::servers::{Act, Request, Server};
use ticketing_wire_codec::Reply;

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
    assert_eq!((requests[0].terms, &*requests[2].keys[0]), (Some((7, 60)), "k"));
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
