//! Clients that disconnect. Guarantee `no-ghosts`.

use super::rig::Rig;
use crate::support::{Client, DISCONNECTS, acquire, eventually, id, release};
use ticketing_wire_codec::Reply;

#[test]
fn waiters_of_a_closed_connection_leave_the_queue() {
    let rig = Rig::start(&[]);
    for (request, go) in (1..).zip(DISCONNECTS) {
        let (mut holder, mut next) = (Client::open(rig.address), Client::open(rig.address));
        let mut gone = Client::open(rig.address);
        let token = holder.take(request, "k", 60);
        gone.send(&[acquire(1, 60, 60, "k"), acquire(2, 60, 60, "k")].concat());
        eventually("two requests wait", || rig.counters().in_flight == 2);
        next.send(&acquire(1, 60, 60, "k"));
        eventually("three requests wait", || rig.counters().in_flight == 3);
        let _half = go(gone);
        eventually("the waiters left", || rig.counters().in_flight == 1);
        holder.send(&release(9, token, "k"));
        assert_eq!(holder.receive(), Reply::Released { request_id: id(9) });
        let Reply::Granted { token, .. } = next.receive() else { panic!("a grant") };
        next.send(&release(2, token, "k"));
        assert_eq!(next.receive(), Reply::Released { request_id: id(2) });
    }
    rig.expect_empty();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux resets a socket that stays open")]
fn a_disconnect_reaches_the_server_while_another_process_has_the_socket() {
    let rig = Rig::start(&[]);
    for go in DISCONNECTS {
        let client = Client::open(rig.address);
        let _copy = client.socket().try_clone().expect("a second handle");
        let _half = go(client);
        eventually("the session closed", || rig.counters().sessions == 0);
    }
}

#[test]
fn a_delivered_lock_survives_its_connection() {
    let rig = Rig::start(&[]);
    for (number, go) in (1..).zip(DISCONNECTS) {
        let key = format!("key-{number}");
        let mut holder = Client::open(rig.address);
        let token = holder.take(1, &key, 60);
        let _half = go(holder);
        eventually("the session closed", || rig.counters().sessions == 0);
        let mut other = Client::open(rig.address);
        other.send(&acquire(1, 0, 60, &key));
        assert_eq!(other.receive(), Reply::TimedOut { request_id: id(1) });
        // Any connection may release the key with the right token.
        other.send(&release(2, token, &key));
        assert_eq!(other.receive(), Reply::Released { request_id: id(2) });
    }
    assert_eq!(rig.counters().reclaimed, 0);
}

#[test]
fn a_client_that_disconnected_before_its_grant_holds_nothing() {
    let rig = Rig::start(&[]);
    for round in 0..50 {
        let (mut holder, mut next) = (Client::open(rig.address), Client::open(rig.address));
        let token = holder.take(1, "k", 250);
        let mut gone = Client::open(rig.address);
        gone.send(&acquire(1, 250, 250, "k"));
        eventually("the request waits", || rig.counters().in_flight == 1);
        next.send(&acquire(1, 250, 250, "k"));
        eventually("both requests wait", || rig.counters().in_flight == 2);
        // The server receives the end of this connection just before the release.
        DISCONNECTS[round % 2](gone);
        holder.send(&release(2, token, "k"));
        let Reply::Granted { token, .. } = next.receive() else { panic!("a grant") };
        next.send(&release(2, token, "k"));
        assert_eq!(next.receive(), Reply::Released { request_id: id(2) });
    }
}
