//! Keys with a hyphen or without rights, and the minimum-hold keys of `--hold-min`.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, end, output, program, signal, stderr, stdout, ticketing, until};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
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
    let refused = output(ticketing(server.address, &["lock", "-q", "--", "true"])).await;
    assert!(code(&refused) == 64 && stderr(&refused).contains("use '--key KEY'"), "{refused:?}");
}

#[tokio::test]
async fn flags_from_other_tools_get_a_tip_instead_of_a_guess() {
    let server = Server::start(grant).await;
    for (line, tip) in [
        ("lock -n k -- true", "'--wait 0s'"),
        ("lock -n k true", "'--wait 0s'"),
        ("lock --wait 5s k -c true", "-- sh -c 'COMMAND'"),
        ("lock --wait-all --lease=9s --key k -c true", "-- sh -c 'COMMAND'"),
        ("lock -w 5 k -- true", "'--wait 30s'"),
        ("lock k --ttl 5 -- true", "'--lease 60s'"),
        ("lock k --password secret -- true", "TICKETING_TOKEN"),
        ("lock k --password secret true", "put '--'"),
        ("lock k --unheard-of -- true", "unexpected argument"),
        ("ping -c 3", "'--count COUNT'"),
    ] {
        let refused = output(ticketing(server.address, &Vec::from_iter(line.split(' ')))).await;
        let message = stderr(&refused);
        assert!(code(&refused) == 64 && message.contains(tip), "{line}: {message}");
        for wrong in ["hyphen", "--pass-token", "secret"] {
            assert!(!message.contains(wrong), "{line}: {message}");
        }
    }
}

#[tokio::test]
async fn a_command_without_the_two_hyphens_gets_a_tip() {
    let separator = "put '--' before the command";
    let cases = [
        ("lock k ./job.sh", separator),
        ("lock k --wait 5s ./job.sh now", separator),
        ("lock k sh -c true", separator),
        ("lock --wait-all k sh -c true", separator),
        ("lock --wait 5s --key k sh -c true", separator),
        ("lock k rsync --all a b", separator),
        ("lock --key k ./job.sh", separator),
        ("lock k --wiat 5s ./job.sh", "'--wait'"),
    ];
    let server = Server::start(grant).await;
    for (line, tip) in cases {
        let arguments: Vec<_> = line.split(' ').collect();
        let refused = output(ticketing(server.address, &arguments)).await;
        assert!(code(&refused) == 64 && stderr(&refused).contains(tip), "{line}: {refused:?}");
        for wrong in ["use '--key KEY'", "to run a shell command"] {
            assert!(!stderr(&refused).contains(wrong), "{line}: {refused:?}");
        }
    }

    for line in ["lock k --", "lock -- true", "lock k --wait soon", "ping -x"] {
        let arguments: Vec<_> = line.split(' ').collect();
        let refused = output(ticketing(server.address, &arguments)).await;
        assert!(code(&refused) == 64 && !stderr(&refused).contains(separator), "{refused:?}");
    }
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
async fn the_minimum_hold_is_left_to_its_lease_even_if_the_command_fails() {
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
async fn an_active_minimum_hold_skips_the_run_and_frees_the_lock() {
    let server = Server::start(|request| match &*request.keys[0] {
        "k#min" => Act::Reply(Reply::TimedOut { request_id: request.id }),
        _ => Act::Grant(41),
    })
    .await;
    let arguments = ["lock", "k", "--hold-min", "200s", "--wait", "7s", "--", "echo", "ran"];
    let output = output(ticketing(server.address, &arguments)).await;
    assert_eq!((code(&output), stdout(&output)), (75, ""), "{output:?}");
    assert!(stderr(&output).starts_with("ticketing: skipped: "), "{output:?}");
    assert_eq!(server.opcodes(), "AAAR");
    let requests = server.requests();
    assert_eq!((requests[0].terms, &*requests[3].keys[0]), (Some((0, 60)), "k"));
}

fn timed_out(request: &Request) -> Act {
    Act::Reply(Reply::TimedOut { request_id: request.id })
}

/// The lease of each request for the minimum-hold key. A release has none.
fn minimum_hold_leases(server: &Server) -> Vec<Option<u8>> {
    let requests = server.requests().into_iter().filter(|request| request.keys[0] == "k#min");
    requests.map(|request| request.terms.map(|(_, lease)| lease)).collect()
}

const WAITING: [&str; 9] = ["lock", "k", "--hold-min", "4m", "--wait", "200s", "--", "echo", "ran"];
const SKIPPED: &str = "ticketing: skipped: the previous run's --hold-min has not expired yet\n";

#[tokio::test]
async fn a_start_within_the_minimum_of_another_is_skipped_however_long_it_would_wait() {
    // The other run's lock outlasts the test.
    let server = Server::start(|request| match (&*request.keys[0], request.terms) {
        ("k", Some((1.., _))) => Act::Nothing,
        _ => timed_out(request),
    })
    .await;
    let output = output(ticketing(server.address, &WAITING)).await;
    assert_eq!((code(&output), stdout(&output), stderr(&output)), (75, "", SKIPPED));
}

#[tokio::test]
async fn a_waiter_that_never_runs_does_not_skip_the_next() {
    static IS_MARKED: AtomicBool = AtomicBool::new(false);
    static HAS_WAITER: AtomicBool = AtomicBool::new(false);
    let server = Server::start(|request| match (&*request.keys[0], request.terms) {
        ("k", Some((0, _))) => timed_out(request),
        ("k", Some(_)) if !HAS_WAITER.swap(true, Ordering::Relaxed) => Act::Nothing,
        ("k#min", Some(_)) if IS_MARKED.swap(true, Ordering::Relaxed) => timed_out(request),
        ("k#min", None) => {
            IS_MARKED.store(false, Ordering::Relaxed);
            Act::Grant(41)
        }
        _ => Act::Grant(41),
    })
    .await;
    let first = ticketing(server.address, &WAITING).spawn().expect("it runs");
    until("the first waits without the minimum-hold key", || {
        let has_probed = minimum_hold_leases(&server) == [Some(1), None];
        has_probed && HAS_WAITER.load(Ordering::Relaxed) && !IS_MARKED.load(Ordering::Relaxed)
    })
    .await;
    let second = output(ticketing(server.address, &WAITING)).await;
    signal(&first, "TERM");
    assert_eq!(stdout(&end(first).await), "");
    assert_eq!((code(&second), stdout(&second)), (0, "ran\n"), "{second:?}");
    assert_eq!(minimum_hold_leases(&server), [Some(1), None, Some(1), None, Some(240)]);
}

#[tokio::test]
async fn a_waiter_is_skipped_when_another_run_begins_however_long_that_lasts() {
    static PROBE_COUNT: AtomicUsize = AtomicUsize::new(0);
    let server = Server::start(|request| match (&*request.keys[0], request.terms) {
        ("k", Some((1.., _))) => Act::Nothing,
        ("k#min", Some(_)) if PROBE_COUNT.fetch_add(1, Ordering::Relaxed) < 2 => Act::Grant(41),
        (_, Some(_)) => timed_out(request),
        _ => Act::Grant(41),
    })
    .await;
    let arguments = WAITING.map(|argument| if argument == "4m" { "1s" } else { argument });
    let output = output(ticketing(server.address, &arguments)).await;
    assert_eq!((code(&output), stdout(&output), stderr(&output)), (75, "", SKIPPED));
}

#[tokio::test]
async fn the_probe_of_another_waiter_is_not_taken_for_a_run() {
    // Both keys are held at every immediate try, and are granted to a call that waits.
    let server = Server::start(|request| match request.terms {
        Some((0, _)) => timed_out(request),
        _ => Act::Grant(41),
    })
    .await;
    let output = output(ticketing(server.address, &WAITING)).await;
    assert_eq!((code(&output), stdout(&output)), (0, "ran\n"), "{output:?}");
}

#[tokio::test]
async fn a_wait_in_vain_leaves_the_minimum_hold_free() {
    let server = Server::start(|request| match &*request.keys[0] {
        "k" => timed_out(request),
        _ => Act::Grant(41),
    })
    .await;
    assert_eq!(code(&output(ticketing(server.address, &WAITING)).await), 75);
    assert_eq!(minimum_hold_leases(&server), [Some(1), None]);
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
#[expect(clippy::disallowed_methods, reason = "compared with the lease")]
async fn a_run_is_left_to_another_host_if_the_minimum_hold_has_used_up_the_budget() {
    static BEGAN: OnceLock<Instant> = OnceLock::new();
    let server = Server::start(|request| {
        let is_early = BEGAN.get_or_init(Instant::now).elapsed() < Duration::from_secs(2);
        if is_early && request.keys[0] == "k#min" {
            return Act::Reply(Reply::Refused {
                request_id: request.id,
                code: ErrorCode::NoLeader,
            });
        }
        grant(request)
    })
    .await;

    let line = "lock k --hold-min 9s --lease 60s --grace 0s --budget 58s -- echo ran";
    let output = output(ticketing(server.address, &Vec::from_iter(line.split(' ')))).await;

    assert_eq!((code(&output), stdout(&output)), (75, ""), "{output:?}");
    assert!(server.opcodes().ends_with("ARR"), "{}", server.opcodes());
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
        (&["k", "--hold-min", "251s"], "1s and 250s"),
        (&[&too_long, "--hold-min", "1s"], "is 124"),
        (&["k", "k#min", "--hold-min", "1s"], "internally by --hold-min"),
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
    let line = line.replace("/usr/bin/ticketing", "\"$0\"");
    let binary = env!("CARGO_BIN_EXE_ticketing");
    let script =
        format!("logger() {{ cat; }}; {}", line.replace("/opt/shop/report.sh", "echo ran"));
    let servers = Servers::start(ONE).await;
    let mut logged = Vec::new();
    for _ in 0..3 {
        let output = output(program("sh", servers.address, &["-c", &script, binary])).await;
        logged.push(stdout(&output).to_owned());
    }
    assert_eq!(logged, ["ran\n", SKIPPED, SKIPPED]);
    assert_eq!(servers.counts().1, 1, "only the minimum-hold key is held");
}
