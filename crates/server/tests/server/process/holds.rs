//! Long holds on a single server.

use super::crash::grant_when_active;
use super::http::metric;
use super::rig::{Server, run};
use crate::support::{Client, acquire, id, now, release, renewal};
use serde_json::Value;
use std::time::Duration;
use ticketing_lock_core::lease_time;
use ticketing_test_servers::Http;
use ticketing_wire_codec::{ErrorCode, Reply, Token};

const LEASE_SECONDS: u8 = 3;
const RENEWAL_PAUSE: Duration = Duration::from_millis(100);

/// Renews the lease of `k` over a new connection.
fn ask(server: &Server, token: Token) -> Reply {
    let mut client = Client::open(server.address());
    client.send(&renewal(1, token, "k"));
    client.receive()
}

fn renewed() -> Reply {
    Reply::ReleasedSet { request_id: id(1) }
}

fn refused(code: ErrorCode) -> Reply {
    Reply::Refused { request_id: id(1), code }
}

#[test]
fn by_default_a_renewal_is_refused_and_releases_nothing() {
    let server = Server::start(&[]);
    let mut client = Client::open(server.address());
    let token = client.take(1, "k", 250);
    assert_eq!(ask(&server, token), refused(ErrorCode::BadKey));
    client.send(&release(2, token, "k"));
    assert_eq!(client.receive(), Reply::Released { request_id: id(2) });
}

#[test]
fn a_hold_survives_an_orderly_restart_without_the_setting_until_an_operator_ends_it() {
    let home = tempfile::tempdir().expect("a directory");
    let [state, socket] = ["state", "admin"].map(|name| home.path().join(name));
    let [state, socket] = [&state, &socket].map(|path| path.to_str().expect("text"));
    let start = |long_holds| {
        let arguments =
            ["--state-dir", state, "--admin-socket", socket, "--http-listen", "127.0.0.1:0"];
        let variables = [("TICKETING_LISTEN", "127.0.0.1:0"), ("TICKETING_LONG_HOLDS", long_holds)];
        Server::start_with(&arguments, &variables)
    };
    let ask_operator =
        |arguments: &[&str]| run(arguments, &[("TICKETING_ADMIN_SOCKET", socket.into())]).output;
    let server = start("true");
    let token = Client::open(server.address()).take(1, "k", 250);
    let granted_by = now();
    let mut waiter = Client::open(server.address());
    waiter.send(&acquire(1, 250, 9, "k"));
    waiter.expect_silence();
    let age = granted_by.elapsed();
    assert_eq!(ask(&server, token), renewed());
    server.stop();

    let server = start("false");
    assert_eq!(ask(&server, token), renewed());
    let line: Value = serde_json::from_str(&ask_operator(&["locks", "--json"])).expect("a line");
    assert_eq!(line["holder"]["long_hold"], true);
    assert!(line["holder"]["held_ms"].as_u64() >= Some(age.as_millis() as u64 - 1), "{line}");
    assert!(ask_operator(&["locks"]).contains("s+ "));
    let http = Http::of(server.line()).expect("an address");
    let renewals = |outcome| format!("lease_restarts_total{{outcome=\"{outcome}\"}}");
    assert_eq!(metric(http, "long_holds"), Some(1.0));
    assert_eq!(metric(http, &renewals("restarted")), Some(1.0));

    ask_operator(&["release", "k", "--token", &token.get().to_string()]);
    assert_eq!(ask(&server, token), refused(ErrorCode::BadKey));
    assert_eq!(metric(http, "long_holds"), Some(0.0));
    assert_eq!(metric(http, &renewals("not_allowed")), Some(1.0));
}

#[test]
fn after_a_crash_in_a_hold_the_key_is_not_granted_early_and_the_holder_is_told() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let start = || Server::start(&["--state-dir", path, "--long-holds", "true"]);
    let mut server = start();
    let token = Client::open(server.address()).take(1, "k", LEASE_SECONDS);
    let granted_by = now();
    assert_eq!(ask(&server, token), renewed());
    // The run that crashes has granted nothing itself.
    server.stop();
    server = start();
    let sent = loop {
        let sent = now();
        assert_eq!(ask(&server, token), renewed());
        if sent - granted_by > lease_time(LEASE_SECONDS) {
            break sent;
        }
        std::thread::sleep(RENEWAL_PAUSE);
    };
    server.kill();

    let server = start();
    assert_eq!(ask(&server, token), refused(ErrorCode::NotActive));
    assert!(grant_when_active(server.address(), "k") > token);
    assert!(sent.elapsed() >= Duration::from_secs(LEASE_SECONDS.into()), "{:?}", sent.elapsed());
    assert_eq!(ask(&server, token), Reply::NotHeld { request_id: id(1) });
}
