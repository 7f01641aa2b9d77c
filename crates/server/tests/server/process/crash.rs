//! Crashes of a server with a state directory. No key ever has two holders.

use super::rig::{Server, run};
use crate::support::{Client, acquire, eventually, id, now, release};
use std::fs::File;
use std::path::Path;
use std::time::Duration;
use ticketing_wire_codec::{ErrorCode, Reply, Token};

pub(super) fn grant_when_active(address: std::net::SocketAddr, key: &str) -> Token {
    let mut client = Client::open(address);
    for request in 1.. {
        client.send(&acquire(request, 0, 1, key));
        match client.receive() {
            Reply::Granted { token, .. } => return token,
            Reply::Refused { code: ErrorCode::NotActive, .. } => {
                std::thread::sleep(Duration::from_millis(20));
            }
            other => panic!("{other:?}"),
        }
    }
    unreachable!()
}

#[test]
fn after_a_crash_nothing_is_granted_until_the_longest_lease_is_over() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let server = Server::start(&["--state-dir", path]);
    let mut client = Client::open(server.address());
    client.take(1, "short", 1);
    let start = now();
    let token = client.take(2, "k", 3);
    server.kill();

    let server = Server::start(&["--state-dir", path]);
    let mut other = Client::open(server.address());
    // No other key is granted either, and no release is accepted.
    other.send(&[acquire(1, 60, 60, "other"), release(2, token, "k")].concat());
    for request in [1, 2] {
        let (request_id, code) = (id(request), ErrorCode::NotActive);
        assert_eq!(other.receive(), Reply::Refused { request_id, code });
    }
    // A second crash during the wait does not shorten it.
    server.kill();
    let log = directory.path().join("log");
    let errors = File::create(&log).expect("a log");
    let server = Server::start_logging(&["--state-dir", path], errors);
    let later = grant_when_active(server.address(), "k");
    assert!(start.elapsed() >= Duration::from_secs(3), "{:?}", start.elapsed());
    assert!(later > token);
    eventually("the end of the wait is logged", || {
        std::fs::read_to_string(&log).expect("there").contains(" active: ")
    });
}

#[test]
fn status_reports_readiness_after_a_crash() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let socket = directory.path().join("admin");
    let socket = socket.to_str().expect("text");
    let server = Server::start(&["--state-dir", path, "--admin-socket", socket]);
    Client::open(server.address()).take(1, "k", 5);
    let status = run(&["status", "--admin-socket", socket], &[]);
    assert!(status.status.success(), "{}", status.errors);
    let held = "mode single\nready true\nhealthy true\nlocks 1\nwaiters 0\n";
    assert!(status.output.starts_with(held), "{}", status.output);
    server.kill();

    let server = Server::start(&["--state-dir", path, "--admin-socket", socket]);
    let status = run(&["status"], &[("TICKETING_ADMIN_SOCKET", socket.to_owned())]);
    assert_eq!(status.status.code(), Some(1), "{}", status.errors);
    let waiting = "mode single\nready false\nhealthy false\nwaiting_for the predecessor's leases, ";
    assert!(status.output.starts_with(waiting), "{}", status.output);
    let status = run(&["status", "--admin-socket", socket, "--wait-ready"], &[]);
    assert!(status.status.success(), "{}", status.output);
    Client::open(server.address()).take(1, "k", 1);
}

/// An empty directory may be the place where the disk with the state is not mounted.
#[test]
fn a_start_without_a_record_of_an_earlier_run_says_so() {
    let home = tempfile::tempdir().expect("a directory");
    let path = |name: &str| home.path().join(name).to_str().expect("text").to_owned();
    let arguments = ["--state-dir", &path("disk/ticketing"), "--on-missing-state=grant"];
    let warning = format!("TICKETING_STATE_DIR: {}: no record of an earlier run", arguments[1]);
    let check = || run(&[&arguments[..], &["--listen", "127.0.0.1:0", "check"]].concat(), &[]);
    for is_first in [true, false] {
        let checked = check();
        assert!(checked.status.success(), "{}", checked.errors);
        assert_eq!(checked.output.contains(&warning), is_first, "{}", checked.output);
        let log = File::create(path("log")).expect("a log");
        let server = Server::start_logging(&arguments, log);
        Client::open(server.address()).take(1, if is_first { "a" } else { "b" }, 1);
        server.stop();
        let log = std::fs::read_to_string(path("log")).expect("written");
        assert_eq!(log.contains(&warning), is_first, "{log}");
    }
    std::fs::remove_file(path("disk/ticketing/state")).expect("there");
    assert!(!check().output.contains(&warning), "the loss of the file is another fault");
}

#[test]
fn a_state_directory_can_be_used_by_one_server_only() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let _server = Server::start(&["--state-dir", path]);
    let failure = run(&["--state-dir", path, "--listen", "127.0.0.1:0"], &[]);
    assert!(!failure.status.success());
    assert!(failure.errors.contains("in use by another server"), "{}", failure.errors);
}

#[test]
fn a_crash_after_the_state_directory_was_removed_is_noticed() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("state");
    let arguments = ["--state-dir", path.to_str().expect("text")];
    let server = Server::start(&arguments);
    Client::open(server.address()).take(1, "k", 250);
    server.while_stopped(|| std::fs::remove_dir_all(&path)).expect("the directory is ours");
    eventually("the state is written again", || path.join("state").exists());
    server.kill();
    let server = Server::start(&arguments);
    let mut client = Client::open(server.address());
    client.send(&acquire(1, 0, 1, "k"));
    let (request_id, code) = (id(1), ErrorCode::NotActive);
    assert_eq!(client.receive(), Reply::Refused { request_id, code });
}

#[test]
fn leases_of_every_length_are_granted_with_a_state_directory() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let server = Server::start(&["--state-dir", path]);
    let mut client = Client::open(server.address());
    // The longer leases wait for the disk one after another and keep their order.
    let frames: Vec<u8> =
        (1..=250u8).flat_map(|n| acquire(n.into(), 0, n, &format!("key-{n}"))).collect();
    client.send(&frames);
    for request in 1..=250 {
        match client.receive() {
            Reply::Granted { request_id, .. } => assert_eq!(request_id, id(request)),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_lost_or_damaged_state_file_is_no_reason_to_grant_a_held_key() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let (file, socket) = (directory.path().join("state"), directory.path().join("admin"));
    let socket = socket.to_str().expect("text");
    let server = Server::start(&["--state-dir", path]);
    Client::open(server.address()).take(1, "k", 250);
    server.kill();
    for damage in [|file| std::fs::write(file, "junk"), |file: &Path| std::fs::remove_file(file)] {
        damage(&file).expect("the directory is ours");
        let server = Server::start(&["--state-dir", path, "--admin-socket", socket]);
        let mut client = Client::open(server.address());
        client.send(&acquire(1, 0, 1, "k"));
        let code = ErrorCode::NotActive;
        assert_eq!(client.receive(), Reply::Refused { request_id: id(1), code });
        let status = run(&["status", "--admin-socket", socket], &[]).output;
        assert!(status.contains("waiting_for the predecessor's leases, 28"), "{status}");
        server.kill();
    }
}

#[test]
fn tokens_continue_above_the_predecessors_if_the_clock_goes_back() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    // The previous server's clock was set to the year 2109. Its version wrote no checksum.
    let ceiling = 1_u64 << 62;
    let state = format!(
        "ticketing-server state 1\nlease_seconds_max 1\ntoken_ceiling {ceiling}\nclean 0\n"
    );
    std::fs::write(directory.path().join("state"), state).expect("the directory is ours");
    let mut last = ceiling;
    for _ in 0..3 {
        let server = Server::start(&["--state-dir", path]);
        let token = grant_when_active(server.address(), "k").get();
        assert!(token > last, "{token} after {last}");
        last = token;
        server.kill();
    }
}
