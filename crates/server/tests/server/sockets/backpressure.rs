//! Clients that do not read replies, or that send without limit.

use super::rig::Rig;
use crate::support::{Client, DISCONNECTS, acquire, eventually, id, now, release};
use std::io::Write;
use std::time::Duration;
use ticketing_server::limits::UNREAD_REPLY_TIME_MAX;
use ticketing_wire_codec::{Reply, Token};

/// Sends requests without reading the replies, until the server stops reading or ends the
/// connection. `size` is the number of bytes sent by earlier calls, and the new number is returned:
/// the last request may be incomplete.
fn fill(client: &Client, mut size: usize) -> usize {
    let frames = release(1, Token::new(1).expect("not zero"), "k").repeat(1_000);
    let mut socket = client.socket();
    socket.set_write_timeout(Some(Duration::from_millis(500))).expect("a socket option");
    while let Ok(written) = socket.write(&frames[size % frames.len()..]) {
        size += written;
        assert!(size < 1 << 30, "the server reads without limit");
    }
    size
}

#[test]
fn a_client_that_reads_no_replies_is_disconnected() {
    let rig = Rig::start(&[]);
    let mut other = Client::open(rig.address);
    let token = other.take(1, "k", 60);
    let mut stuck = Client::open(rig.address);
    stuck.send(&acquire(9, 60, 60, "k"));
    eventually("the request waits", || rig.counters().in_flight == 1);
    let start = now();
    // On a busy machine the server may only have paused, and then expects the rest of the last
    // request.
    let mut size = 0;
    eventually("the server has ended the session", || {
        size = fill(&stuck, size);
        rig.counters().sessions == 1
    });
    assert!(start.elapsed() >= UNREAD_REPLY_TIME_MAX, "{:?}", start.elapsed());
    assert_eq!(rig.counters().in_flight, 0);
    other.send(&release(2, token, "k"));
    assert_eq!(other.receive(), Reply::Released { request_id: id(2) });
    other.take(3, "k", 60);
}

#[test]
fn a_disconnect_is_detected_while_reading_is_paused() {
    let rig = Rig::start(&[]);
    let mut other = Client::open(rig.address);
    let token = other.take(1, "k", 60);
    // Not the half close: the end of the stream would be queued behind the unread bytes.
    for go in &DISCONNECTS[..2] {
        let mut stuck = Client::open(rig.address);
        stuck.send(&acquire(9, 60, 60, "k"));
        eventually("the request waits", || rig.counters().in_flight == 1);
        fill(&stuck, 0);
        let start = now();
        go(stuck);
        eventually("the waiter left", || rig.counters().in_flight == 0);
        assert!(start.elapsed() < UNREAD_REPLY_TIME_MAX / 2, "{:?}", start.elapsed());
    }
    other.send(&release(2, token, "k"));
    assert_eq!(other.receive(), Reply::Released { request_id: id(2) });
}

#[test]
fn a_slow_reader_gets_every_reply() {
    let rig = Rig::start(&[]);
    let mut client = Client::open(rig.address);
    let sender = client.socket().try_clone().expect("a second handle");
    let count = 200_000;
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let any = Token::new(1).expect("not zero");
            for batch in 0..count / 1_000 {
                let first = batch * 1_000 + 1;
                let frames: Vec<u8> =
                    (first..first + 1_000).flat_map(|n| release(n, any, "k")).collect();
                (&sender).write_all(&frames).expect("the server reads on");
            }
        });
        // In the meantime the server stops reading and resumes several times.
        std::thread::sleep(Duration::from_secs(2));
        for request in 1..=count {
            assert_eq!(client.receive(), Reply::NotHeld { request_id: id(request) });
        }
    });
}
