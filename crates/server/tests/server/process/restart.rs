//! Orderly restarts of a server with a state directory. No lock is lost.

use super::crash::grant_when_active;
use super::rig::{Server, run};
use crate::support::{Client, acquire, acquire_set, id, now, release, release_set};
use std::time::Duration;
use ticketing_lock_core::lease_time;
use ticketing_wire_codec::{ErrorCode, Reply};

#[test]
fn locks_survive_an_orderly_restart() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let mut server = Server::start(&["--state-dir", path]);
    let mut holder = Client::open(server.address());
    let token = holder.take(1, "held", 250);
    holder.send(&acquire_set(2, 0, 60, &["a", "b"]));
    let Reply::GrantedSet { token: set, .. } = holder.receive() else { panic!("free keys") };
    let released = holder.take(3, "released", 250);
    holder.send(&release(4, released, "released"));
    assert_eq!(holder.receive(), Reply::Released { request_id: id(4) });

    for _ in 0..3 {
        let mut waiter = Client::open(server.address());
        waiter.send(&acquire(1, 60, 60, "held"));
        waiter.expect_silence();
        server.stop();
        let (request_id, code) = (id(1), ErrorCode::NotActive);
        assert_eq!(waiter.receive(), Reply::Refused { request_id, code });
        waiter.expect_end();
        // Another setting does not matter.
        server = Server::start(&["--state-dir", path, "--max-keys", "4"]);
    }

    let mut client = Client::open(server.address());
    client.send(&[acquire(1, 0, 9, "held"), acquire(2, 0, 9, "b")].concat());
    for request in [1, 2] {
        assert_eq!(client.receive(), Reply::TimedOut { request_id: id(request) });
    }
    let later = client.take(3, "released", 9);
    assert!(later > released);
    client.send(&[release(4, token, "held"), release_set(5, set, &["a", "b"])].concat());
    assert_eq!(client.receive(), Reply::Released { request_id: id(4) });
    assert_eq!(client.receive(), Reply::ReleasedSet { request_id: id(5) });
    assert!(client.take(6, "held", 9) > later);
}

#[test]
fn the_holder_of_a_lock_is_still_named_after_restarts() {
    let home = tempfile::tempdir().expect("a directory");
    let [state, socket] = ["state", "admin"].map(|name| home.path().join(name));
    let [state, socket] = [&state, &socket].map(|path| path.to_str().expect("text"));
    let start = || Server::start(&["--state-dir", state, "--admin-socket", socket]);
    let mut server = start();
    let mut holder = Client::open(server.address());
    holder.take(1, "held", 250);
    let address = holder.socket().local_addr().expect("connected").to_string();
    for _ in 0..2 {
        server.stop();
        server = start();
        let _successors = [(); 3].map(|()| Client::open(server.address()));
        let shown = run(&["locks"], &[("TICKETING_ADMIN_SOCKET", socket.into())]).output;
        assert!(shown.contains(&address), "{shown}");
    }
}

#[test]
fn a_lease_does_not_end_early_after_restarts() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let mut server = Server::start(&["--state-dir", path]);
    let start = now();
    Client::open(server.address()).take(1, "k", 2);
    for _ in 0..3 {
        std::thread::sleep(Duration::from_millis(300));
        server.stop();
        server = Server::start(&["--state-dir", path]);
    }
    Client::open(server.address()).take(1, "k", 1);
    assert!(start.elapsed() >= lease_time(2), "{:?}", start.elapsed());
}

#[test]
fn what_a_stopped_server_left_is_used_only_once() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let server = Server::start(&["--state-dir", path]);
    Client::open(server.address()).take(1, "k", 1);
    server.stop();
    let server = Server::start(&["--state-dir", path]);
    let mut client = Client::open(server.address());
    let token = client.take(1, "k", 2);
    let start = now();
    server.kill();
    // The file with the first lock would give the key away at once.
    let server = Server::start(&["--state-dir", path]);
    assert!(grant_when_active(server.address(), "k") > token);
    assert!(start.elapsed() >= lease_time(2), "{:?}", start.elapsed());
}
