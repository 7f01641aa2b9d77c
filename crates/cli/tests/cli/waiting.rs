//! `ticketing lock` reports that it waits and for what, but only on a terminal.

use crate::command::terminal::Session;
use crate::command::{code, output, stderr, ticketing};
use std::io::Read;
use std::thread::sleep;
use std::time::{Duration, Instant};
use ticketing_test_models::servers::{Act, Request, Server};
use tokio::net::TcpSocket;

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
    let text = shown(&server, &["k", "--wait", "0s", "--wait-max", "2h"]).await;
    assert_eq!(text, "ticketing: waiting for k, 2h at most\r\n");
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

#[tokio::test]
async fn a_missing_connection_is_reported_with_its_address_in_place_of_the_wait() {
    // The port refuses connections until it listens, and then never answers.
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let address = socket.local_addr().expect("bound");
    let mut session = Session::script(address, "exec \"$T\" lock k --wait 200s -- true");
    let shown = session.expect("; still trying").await;
    assert!(shown.starts_with(&format!("ticketing: no connection to {address}: ")), "{shown}");
    assert!(shown.contains("refused"), "{shown}");
    drop(session);

    let _silent = socket.listen(8).expect("it listens");
    let url = "ticketing://s3cr3t-0123456789@$TICKETING_ADDRESSES/";
    let mut session = Session::script(address, &format!("exec \"$T\" lock k --url {url} -- true"));
    let shown = session.expect("; still trying").await;
    assert!(shown.starts_with(&format!("ticketing: no connection to {address}: ")), "{shown}");
}

/// The missing file ends each call before it connects.
#[tokio::test]
async fn only_a_terminal_is_told_of_the_default_address() {
    let notice = "TICKETING_URL is not set; using the default server 127.0.0.1:5225";
    for (words, is_told) in [
        ("lock k -- true", true),
        ("ping", true),
        ("ping --addresses 127.0.0.1:5225", false),
        ("ping --url ticketing://127.0.0.1", false),
        ("ping 2>&1 | cat", false),
    ] {
        let script =
            format!("unset TICKETING_ADDRESSES; TICKETING_TOKEN_FILE=/no/such \"$T\" {words}");
        let mut session = Session::script(([127, 0, 0, 1], 0).into(), &script);
        assert_eq!(
            session.expect("the token file cannot be read").await.contains(notice),
            is_told,
            "{words}"
        );
    }
}
