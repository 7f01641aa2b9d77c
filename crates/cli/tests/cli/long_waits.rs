//! `--wait-max`, and the messages of a call that does not get its keys.

use crate::command::{PATIENCE, code, end, output, signal, stderr, stdout, ticketing, until};
use std::fs;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};
use ticketing_test_models::servers::{Act, Request, Server};
use ticketing_wire_codec::{ErrorCode, Reply};
use tokio::time::timeout;

/// A wait that is longer than a round. With a minimum, `ticketing` takes another way to the lock.
const LONG_WAITS: [&str; 2] = ["k --wait-max 5m", "k --wait-max 5m --hold-min 4m"];

fn lock(server: &Server, words: &str) -> Command {
    let line = format!("lock {words} -- echo ran");
    ticketing(server.address, &line.split(' ').collect::<Vec<_>>())
}

async fn run(command: Command) -> Output {
    timeout(PATIENCE, output(command)).await.expect("an end long before that of the wait")
}

fn timed_out(request: &Request) -> Act {
    Act::Reply(Reply::TimedOut { request_id: request.id })
}

/// Ends the first round for the key `k` at once, and never the second.
fn second_round_lasts(request: &Request) -> Act {
    match (&*request.keys[0], &request.hint) {
        ("k", None) => timed_out(request),
        ("k", Some(_)) => Act::Nothing,
        _ => Act::Grant(41),
    }
}

#[tokio::test]
async fn the_command_runs_once_after_a_later_round() {
    let server = Server::start(|request| match (&*request.keys[0], request.terms, &request.hint) {
        ("k", Some(_), None) => timed_out(request),
        _ => Act::Grant(41),
    })
    .await;
    for words in LONG_WAITS.into_iter().chain(["k --wait 0s --wait-max 7days"]) {
        let output = run(lock(&server, words)).await;
        assert_eq!((code(&output), stdout(&output), stderr(&output)), (0, "ran\n", ""), "{words}");
    }
    let later = server.requests().into_iter().filter(|request| request.hint.is_some());
    assert_eq!(later.map(|request| request.terms).collect::<Vec<_>>(), [Some((255, 60)); 3]);
}

/// A call that looked at the minimum-hold key only after its wait would run the job twice.
#[tokio::test]
async fn a_long_wait_is_skipped_if_another_run_begins_meanwhile() {
    static PROBE_COUNT: AtomicUsize = AtomicUsize::new(0);
    let server = Server::start(|request| match (&*request.keys[0], request.terms) {
        ("k#min", Some(_)) if PROBE_COUNT.fetch_add(1, Ordering::Relaxed) > 0 => timed_out(request),
        _ => second_round_lasts(request),
    })
    .await;
    let output = run(lock(&server, "k --wait-max 5m --hold-min 1s")).await;
    let skipped = "ticketing: skipped: the previous run's --hold-min has not expired yet\n";
    assert_eq!((code(&output), stdout(&output), stderr(&output)), (75, "", skipped));
}

#[tokio::test]
async fn a_signal_ends_a_later_round() {
    for words in LONG_WAITS {
        let server = Server::start(second_round_lasts).await;
        let waiter = lock(&server, words).spawn().expect("it runs");
        until("a hint", || server.requests().iter().any(|request| request.hint.is_some())).await;
        signal(&waiter, "TERM");
        let output = end(waiter).await;
        assert_eq!((code(&output), stdout(&output)), (143, ""), "{words}");
    }
}

#[tokio::test]
async fn a_refused_token_is_not_tried_for_the_whole_wait() {
    let server = Server::start(timed_out).await;
    let [plain, with_minimum] = LONG_WAITS.map(|words| {
        let mut command = lock(&server, words);
        command.env("TICKETING_TOKEN", "not what this server accepts");
        run(command)
    });
    for output in <[Output; 2]>::from(tokio::join!(plain, with_minimum)) {
        assert_eq!(code(&output), 77, "{output:?}");
        assert!(stderr(&output).contains("trying again for a few seconds"), "{output:?}");
    }
}

#[tokio::test]
async fn a_script_is_told_of_an_outage_but_not_of_a_holder() {
    let held = Server::start(second_round_lasts).await;
    let draining = Server::start(|request| {
        Act::Reply(Reply::Refused { request_id: request.id, code: ErrorCode::NotActive })
    })
    .await;
    let standbys = LONG_WAITS.map(|words| lock(&held, words).spawn().expect("it runs"));
    let refused = LONG_WAITS.map(|words| {
        let log = tempfile::NamedTempFile::new().expect("a file");
        let waiter = lock(&draining, words).stderr(log.reopen().expect("a file")).spawn();
        (waiter.expect("it runs"), log)
    });
    for (waiter, log) in refused {
        let text = || fs::read_to_string(&log).expect("text");
        until("a warning", || text().ends_with('\n')).await;
        signal(&waiter, "TERM");
        assert_eq!(code(&end(waiter).await), 143);
        let text = text();
        assert!(text.starts_with(r#"ticketing: warning: still waiting for "k", but"#), "{text}");
        assert!(text.contains("drain") && text.lines().count() == 1, "{text}");
    }
    for standby in standbys {
        signal(&standby, "TERM");
        let output = end(standby).await;
        assert_eq!((code(&output), stderr(&output)), (143, ""));
    }
}

#[tokio::test]
async fn messages_name_the_flag_or_the_keys() {
    let server = Server::start(timed_out).await;
    for (words, expected, ending) in [
        ("k --wait 256s", 64, "255s; to wait longer, use --wait-max instead of --wait"),
        ("k --wait-max 604801s", 64, "--wait-max 604801s: must be at most 7days"),
        ("a\nb", 64, "no spaces or line breaks"),
        ("k --wait-max 0s", 75, r#"ticketing-server locks shows who holds the key "k""#),
        ("b a\u{1b} b", 75, r#"who holds the keys "a\u{1b}", "b""#),
    ] {
        let output = run(lock(&server, words)).await;
        assert_eq!(code(&output), expected, "{output:?}");
        assert!(stderr(&output).trim_end().ends_with(ending), "{output:?}");
    }
}

/// The server may have granted the key during the pause, and only a withdrawal frees it.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_waiter_that_was_stopped_beyond_its_wait_withdraws_its_lost_request() {
    use crate::command::signal_both;
    use std::time::Duration;
    use ticketing_test_models::servers::Peer;
    use tokio::net::TcpListener;

    /// Longer than the wait plus the 5 s for which a client expects an answer.
    const PAUSE: Duration = Duration::from_secs(9);

    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let accept = async || Peer::accept(listener.accept().await.expect("a client").0).await;
    let arguments = ["lock", "k", "--wait-max", "3s", "--", "echo", "ran"];
    let waiter = ticketing(address, &arguments).spawn().expect("it runs");

    let mut peer = accept().await;
    let acquire = peer.request().await;
    signal_both(waiter.id(), "STOP");
    let nonce = peer.nonce;
    drop(peer);
    tokio::time::sleep(PAUSE).await;
    signal_both(waiter.id(), "CONT");

    // The server is slow enough that the program would exit first, unless it waits.
    tokio::time::sleep(Duration::from_millis(500)).await;
    let mut peer = accept().await;
    let request = peer.request().await;
    let withdrawn = request.withdrawal().expect("a withdrawal");
    assert_eq!((withdrawn.request_id, withdrawn.nonce), (acquire.id, nonce));
    peer.reply(request.released()).await;

    let output = end(waiter).await;
    assert_eq!((code(&output), stdout(&output)), (76, ""), "{output:?}");
}
