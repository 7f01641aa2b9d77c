//! Stop signals and restarts.

use super::rig::Server;
use crate::support::{Client, acquire, connect, id, now};
use std::io::Write;
use std::process::Stdio;
use std::time::Duration;
use ticketing_server::limits::SHUTDOWN_TIME_MAX;
use ticketing_wire_codec::{ErrorCode, Reply};

#[test]
fn each_stop_signal_ends_the_server_in_time() {
    for signal in ["TERM", "INT"] {
        let server = Server::start(&[]);
        let address = server.address();
        let mut holder = Client::open(address);
        holder.take(1, "k", 60);
        let mut waiter = Client::open(address);
        waiter.send(&acquire(1, 255, 60, "k"));
        waiter.expect_silence();
        let unauthenticated = connect(address);
        let mut half = Client::open(address);
        half.send(&acquire(1, 0, 60, "k")[..5]);
        let mut stuck = Client::open(address);
        let frames = acquire(1, 0, 60, "k").repeat(2_000);
        stuck.socket().set_write_timeout(Some(Duration::from_millis(300))).expect("an option");
        while (&mut stuck.socket()).write(&frames).is_ok() {}

        let start = now();
        server.signal(signal);
        let (request_id, code) = (id(1), ErrorCode::NotActive);
        assert_eq!(waiter.receive(), Reply::Refused { request_id, code });
        waiter.expect_end();
        assert_eq!(server.wait().code(), Some(0), "{signal}");
        // The client that reads nothing must not keep the others from the next server.
        assert!(start.elapsed() < SHUTDOWN_TIME_MAX, "{:?}", start.elapsed());
        assert_eq!(stuck.receive(), Reply::TimedOut { request_id: id(1) });
        drop(unauthenticated);
    }
}

#[test]
fn a_server_ends_with_its_terminal_unless_nohup_protects_it() {
    let (server, window) = Server::start_in_terminal(false, Stdio::null());
    drop(window);
    assert_eq!(server.wait().code(), Some(0));

    let (server, window) = Server::start_in_terminal(true, Stdio::null());
    drop(window);
    let mut client = Client::open(server.address());
    client.take(1, "k", 60);
    server.signal("HUP");
    client.take(2, "other", 60);
    server.stop();
}

#[test]
fn a_server_in_a_terminal_says_why_a_hangup_stops_it() {
    for signal in ["HUP", "TERM"] {
        let log = tempfile::NamedTempFile::new().expect("a file");
        let (server, _window) = Server::start_in_terminal(false, log.reopen().expect("ours"));
        server.signal(signal);
        assert_eq!(server.wait().code(), Some(0));

        let log = std::fs::read_to_string(log).expect("a log");
        assert_eq!(log.contains("SIGHUP stops this server"), signal == "HUP", "{log}");
    }
}

#[test]
fn a_restarted_server_reuses_the_address_and_continues_the_tokens() {
    let mut server = Server::start(&[]);
    let address = server.address();
    let listen = address.to_string();
    let mut last = None;
    for _ in 0..5 {
        let mut client = Client::open(address);
        let token = client.take(1, "k", 60);
        assert!(Some(token) > last);
        last = Some(token);
        server.stop();
        server = Server::start(&["--listen", &listen, "--on-missing-state=grant"]);
    }
}
