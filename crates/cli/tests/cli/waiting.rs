//! `ticketing lock` reports that it waits, but only on a terminal.

use crate::command::{code, output, stderr, ticketing};
use std::io::Read;
use std::thread::sleep;
use std::time::{Duration, Instant};
use ticketing_test_models::servers::{Act, Request, Server};

/// Time until the wait is reported.
const SILENT_WAIT: Duration = Duration::from_millis(300);
/// More tries than a busy machine needs.
const TRIES_MAX: u32 = 100;

fn grant(_: &Request) -> Act {
    Act::Grant(41)
}

fn grant_late(request: &Request) -> Act {
    if request.kind.is_acquire() {
        sleep(4 * SILENT_WAIT);
    }
    Act::Grant(41)
}

/// Runs `ticketing lock` on a terminal and returns what the terminal shows.
async fn shown(server: &Server, arguments: &[&str]) -> String {
    let (mut screen, terminal) = crate::command::terminal::open();
    let mut command = ticketing(server.address, &[&["lock"], arguments].concat());
    command.args(["--", "true"]).stderr(terminal);
    let output = output(command).await;
    assert_eq!(code(&output), 0, "{output:?}");
    let mut text = Vec::new();
    // Reading fails once the other end is closed.
    let _ = screen.read_to_end(&mut text);
    String::from_utf8(text).expect("text")
}

#[tokio::test]
async fn a_wait_is_reported_with_the_keys_and_the_longest_time() {
    let server = Server::start(grant_late).await;
    let text = shown(&server, &["order-1234", "--wait", "4500ms"]).await;
    assert_eq!(text, "ticketing: waiting for order-1234, 5s at most\r\n");
    let text = shown(&server, &["b", "a\u{1b}\u{9b}\u{202e}"]).await;
    assert_eq!(text, "ticketing: waiting for b, a\\u{1b}\\u{9b}\\u{202e}, 30s at most\r\n");
}

#[tokio::test]
async fn an_immediate_try_is_not_reported_as_a_wait() {
    let server = Server::start(grant_late).await;
    assert_eq!(shown(&server, &["k", "--wait", "0s"]).await, "");
}

#[tokio::test]
async fn a_lock_granted_at_once_is_not_reported() {
    let server = Server::start(grant).await;
    for _ in 0..TRIES_MAX {
        #[expect(clippy::disallowed_methods, reason = "on a busy machine it may wait")]
        let begin = Instant::now();
        let text = shown(&server, &["k"]).await;
        if begin.elapsed() < SILENT_WAIT {
            assert_eq!(text, "");
            return;
        }
    }
    panic!("no run took less than {SILENT_WAIT:?}");
}

#[tokio::test]
async fn without_a_terminal_a_wait_is_not_reported() {
    let server = Server::start(grant_late).await;
    let output = output(ticketing(server.address, &["lock", "k", "--", "true"])).await;
    assert_eq!((code(&output), stderr(&output)), (0, ""));
}
