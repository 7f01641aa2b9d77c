//! The end of a session, and what happens to its grants and waiters.

use super::*;
use crate::limits::{FRAME_TIME_MAX, LEAVING_COUNT_PER_TURN_MAX, UNREAD_REPLY_TIME_MAX};
use ticketing_wire_codec::ErrorCode;

const FRAME: u64 = FRAME_TIME_MAX.as_nanos() as u64;
const UNREAD: u64 = UNREAD_REPLY_TIME_MAX.as_nanos() as u64;

fn bytes(reply: Reply) -> Vec<u8> {
    reply.encode().as_bytes().to_vec()
}

#[test]
fn a_malformed_frame_ends_the_session_after_earlier_replies() {
    let good = acquire(1, 0, 30, "k");
    let with = |at: usize, byte: u8, mut frame: Vec<u8>| {
        frame[at] = byte;
        frame
    };
    let records = acquire_set(1, 0, 30, &["a", "b"]);
    let records_end = records.len() - 2;
    let cases = [
        (RequestFault::UnknownOpcode, with(0, b'Z', good.clone())),
        (RequestFault::UnknownOpcode, vec![0]),
        (RequestFault::BodyLength, vec![b'A', 0, 9]),
        (RequestFault::BodyLength, vec![b'A', 0, 139]),
        (RequestFault::BodyLength, vec![b'R', 0, 15]),
        (RequestFault::BodyLength, vec![b'R', 0, 145]),
        (RequestFault::BodyLength, vec![b'S', 0, 10]),
        (RequestFault::BodyLength, vec![b'S', 8, 28]),
        (RequestFault::BodyLength, vec![b'G', 0, 16]),
        (RequestFault::BodyLength, vec![b'G', 8, 34]),
        (RequestFault::RequestIdZero, with(10, 0, good.clone())),
        (RequestFault::RecordsLength, with(records_end, 2, records.clone())),
        (RequestFault::RecordsLength, with(records_end, 0, records)),
    ];
    for (fault, broken) in cases {
        let mut rig = Rig::new();
        let (one, two) = (rig.open(), rig.open());
        granted(&rig.send(two, &acquire(1, 0, 30, "other")), 1);
        assert_eq!(rig.send(one, &acquire(7, 60, 30, "other")), []);
        let input = [&good[..], &broken, &good].concat();
        let (turn, replies) = rig.turn(one, &input);
        assert_eq!(turn, Turn::End(EndReason::Fault(fault)), "{broken:?}");
        granted(&replies, 1);
        // The waiter is removed, the delivered grant stays, and later input is ignored.
        assert_eq!(rig.engine.counters().in_flight, 0);
        assert_eq!(rig.turn(one, &good), (turn, vec![]));
        rig.close(one);
        assert_eq!(rig.send(two, &acquire(2, 0, 30, "k")), [timed_out(2)]);
        assert_eq!(rig.engine.counters().reclaimed, 0);
    }
}

#[test]
fn closing_a_session_removes_its_waiters_and_keeps_its_grants() {
    let mut rig = Rig::new();
    let (one, two, three) = (rig.open(), rig.open(), rig.open());
    let token = granted(&rig.send(one, &acquire(1, 0, 30, "k")), 1);
    assert_eq!(rig.send(two, &acquire(1, 60, 30, "k")), []);
    assert_eq!(rig.send(three, &acquire(1, 60, 30, "k")), []);
    granted(&rig.send(two, &acquire(2, 0, 30, "held")), 2);
    rig.close(two);
    assert_eq!(rig.send(one, &release(2, token, "k")), [released(2)]);
    assert_eq!(rig.woken(), [three.index()]);
    granted(&rig.send(three, &[]), 1);
    assert_eq!(rig.send(one, &acquire(3, 0, 30, "held")), [timed_out(3)]);
}

#[test]
fn an_undelivered_grant_passes_to_the_next_waiter() {
    let requests = [acquire(1, 60, 30, "k"), acquire_set(1, 60, 30, &["k", "l"])];
    // How many bytes of the grant the socket has taken. `None`: the reply was not even fetched.
    let sizes = [None, Some(0), Some(1), Some(18), Some(19)];
    for (request, written) in requests.iter().flat_map(|it| sizes.map(|size| (it, size))) {
        let mut rig = Rig::new();
        let (one, two, three) = (rig.open(), rig.open(), rig.open());
        let token = granted(&rig.send(one, &acquire(1, 0, 30, "k")), 1);
        for session in [two, three] {
            assert_eq!(rig.send(session, request), []);
        }
        assert_eq!(rig.send(one, &release(2, token, "k")), [released(2)]);
        assert_eq!(rig.woken(), [two.index()]);
        let mut outgoing = Outgoing::default();
        if let Some(written) = written {
            let grant = rig.send(two, &[])[0];
            outgoing.push(&bytes(grant));
            outgoing.mark_written(written);
        }
        rig.engine.close(two, &outgoing, rig.now);
        let is_delivered = written == Some(19);
        assert_eq!(rig.woken(), if is_delivered { vec![] } else { vec![three.index()] });
        assert_eq!(rig.engine.counters().reclaimed, u64::from(!is_delivered));
        if !is_delivered {
            granted(&rig.send(three, &[]), 1);
        }
    }
}

#[test]
fn a_reclaimed_grant_never_returns_to_the_closing_session() {
    let mut rig = Rig::new();
    let (one, two) = (rig.open(), rig.open());
    let token = granted(&rig.send(one, &acquire(1, 0, 30, "k")), 1);
    for request in 1..=3 {
        assert_eq!(rig.send(two, &acquire(request, 60, 30, "k")), []);
    }
    assert_eq!(rig.send(one, &acquire(2, 60, 30, "k")), []);
    assert_eq!(rig.send(one, &release(3, token, "k")), [released(3)]);
    rig.close(two);
    granted(&rig.send(one, &[]), 2);
}

#[test]
fn a_client_with_many_waiters_leaves_in_steps() {
    const STEP: u64 = LEAVING_COUNT_PER_TURN_MAX as u64;
    let mut rig = Rig::new();
    let (one, two, three) = (rig.open(), rig.open(), rig.open());
    let token = granted(&rig.send(one, &acquire(1, 0, 30, "k")), 1);
    for request in 1..=4 * STEP {
        assert_eq!(rig.send(two, &acquire(request, 60, 30, "k")), []);
    }
    assert_eq!(rig.send(three, &acquire(1, 60, 30, "k")), []);
    let end = Turn::End(EndReason::Fault(RequestFault::UnknownOpcode));
    assert_eq!(rig.turn(two, &[0]), (end, vec![]));
    assert_eq!(rig.engine.counters().in_flight, 1 + 3 * STEP);
    rig.woken();
    // It may take long until the client has read its replies, so it gets turns for the rest.
    assert_eq!(rig.turn(two, &[]), (end, vec![]));
    assert_eq!(rig.woken(), [two.index()]);
    assert!(rig.engine.leave_queues(two, rig.now), "the connection has ended");
    assert_eq!(rig.engine.counters().in_flight, 1 + STEP);
    // A lock that it gets in between goes back.
    assert_eq!(rig.send(one, &release(2, token, "k")), [released(2)]);
    rig.close(two);
    assert_eq!(rig.engine.counters().in_flight, 0);
    granted(&rig.send(three, &[]), 1);
}

#[test]
fn a_frame_must_be_complete_within_its_time_limit() {
    let mut rig = Rig::new();
    let (slow, steady) = (rig.open(), rig.open());
    let frame = acquire(1, 0, 30, "key");
    assert_eq!(rig.send(slow, &frame[..1]), []);
    for byte in 1..10 {
        rig.pass(FRAME / 10);
        assert_eq!(rig.send(slow, &frame[byte..=byte]), []);
        // A session that completes a frame with every piece is in time.
        let request = byte as u64;
        let pieces = [&frame[1..], &frame[..1]].concat();
        if byte == 1 {
            assert_eq!(rig.send(steady, &frame[..1]), []);
        }
        assert_eq!(rig.send(steady, &pieces).len(), 1, "{request}");
    }
    rig.pass(FRAME / 10 - 1);
    assert!(rig.woken().is_empty());
    rig.pass(1);
    assert_eq!(rig.woken(), [slow.index()]);
    assert_eq!(rig.turn(slow, &[]), (Turn::End(EndReason::FrameTime), vec![]));
    rig.pass(FRAME);
    assert_eq!(rig.woken(), [steady.index()]);
}

#[test]
fn a_session_without_an_incomplete_frame_may_idle() {
    let mut rig = Rig::new();
    let one = rig.open();
    rig.pass(2 * FRAME);
    assert!(rig.woken().is_empty());
    let frame = acquire(1, 0, 30, "key");
    assert_eq!(rig.send(one, &frame[..5]), []);
    rig.pass(FRAME - 1);
    granted(&rig.send(one, &frame[5..]), 1);
    rig.pass(2 * FRAME);
    assert!(rig.woken().is_empty());
}

#[test]
fn a_session_ends_when_replies_make_no_progress_in_time() {
    let mut rig = Rig::new();
    let (one, two) = (rig.open(), rig.open());
    rig.engine.set_backlog(one, Backlog::Moving, rig.now);
    // The frame is incomplete because the server does not read, so its deadline does not apply.
    assert_eq!(rig.send(one, &acquire(1, 0, 30, "k")[..4]), []);
    rig.pass(UNREAD - 1);
    rig.engine.set_backlog(one, Backlog::Moving, rig.now);
    rig.pass(UNREAD - 1);
    assert!(rig.woken().is_empty());
    rig.engine.set_backlog(two, Backlog::Moving, rig.now);
    rig.engine.set_backlog(two, Backlog::None, rig.now);
    rig.pass(1);
    assert_eq!(rig.woken(), [one.index()]);
    assert_eq!(rig.turn(one, &[]), (Turn::End(EndReason::DrainTime), vec![]));
    rig.close(one);
    rig.pass(2 * UNREAD);
    assert!(rig.woken().is_empty());
}

#[test]
fn a_process_pause_does_not_count_against_clients() {
    let mut rig = Rig::new();
    let (slow, stuck, waiting) = (rig.open(), rig.open(), rig.open());
    granted(&rig.send(waiting, &acquire(1, 0, 2, "k")), 1);
    assert_eq!(rig.send(waiting, &acquire(2, 1, 9, "k")), []);
    assert_eq!(rig.send(slow, &acquire(1, 0, 30, "key")[..5]), []);
    rig.engine.set_backlog(stuck, Backlog::Moving, rig.now);
    rig.now = Instant::from_nanos(rig.now.as_nanos() + 5 * UNREAD);
    rig.engine.restart_deadlines(rig.now);
    rig.pass(0);
    // Waits and leases are measured in real time.
    assert_eq!(rig.woken(), [waiting.index()]);
    assert_eq!(rig.send(waiting, &[]), [timed_out(2)]);
    assert_eq!(rig.engine.counters().expired, 1);
    rig.pass(UNREAD - 1);
    assert!(rig.woken().is_empty());
    rig.pass(1);
    assert_eq!(rig.woken(), [stuck.index()]);
    rig.pass(FRAME - UNREAD - 1);
    assert!(rig.woken().is_empty());
    rig.pass(1);
    assert_eq!(rig.woken(), [slow.index()]);
}

#[test]
fn shut_down_wakes_every_session_and_answers_waiters() {
    let mut rig = Rig::new();
    let (one, two) = (rig.open(), rig.open());
    granted(&rig.send(one, &acquire(1, 0, 30, "k")), 1);
    assert_eq!(rig.send(two, &acquire(1, 60, 30, "k")), []);
    rig.engine.shut_down(rig.now);
    let mut woken = rig.woken();
    woken.sort_unstable();
    assert_eq!(woken, [one.index(), two.index()]);
    let refused = Reply::Refused { request_id: id(1), code: ErrorCode::NotActive };
    assert_eq!(rig.turn(two, &[]), (Turn::End(EndReason::Shutdown), vec![refused]));
    assert_eq!(rig.engine.counters().in_flight, 0);
    rig.close(two);
    assert_eq!(rig.engine.connect(0), None);
}
