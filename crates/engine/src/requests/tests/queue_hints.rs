//! Queue position hints on a single server. Protocol, "Keep a place in line".

use super::*;
use ticketing_lock_core::QueuePlace;
use ticketing_wire_codec::{ErrorCode, QueueHint};

const MILLISECOND: u64 = SECOND / 1_000;

/// A hint with times in milliseconds.
fn hint(request: u64, first: u64, now: u64) -> Vec<u8> {
    exact_hint(request, first * 1_000, now * 1_000)
}

fn exact_hint(request: u64, first: u64, now_microseconds: u64) -> Vec<u8> {
    let first_microseconds = first.try_into().expect("not 0");
    QueueHint { request_id: id(request), first_microseconds, now_microseconds }.encode().to_vec()
}

fn refused(request: u64, code: ErrorCode) -> Reply {
    Reply::Refused { request_id: id(request), code }
}

fn hinted(request: u64) -> Reply {
    refused(request, ErrorCode::BadKey)
}

impl Rig {
    /// Takes the key `k`. Then requests 1, 2 and 3 wait for it: for 300, 200 and 100 ms.
    fn form_line(&mut self) {
        let session = self.open();
        granted(&self.send(session, &acquire(9, 0, 30, "k")), 9);
        for request in 1..=3 {
            assert_eq!(self.send(session, &acquire(request, 60, 30, "k")), []);
            self.pass(100 * MILLISECOND);
        }
    }

    fn with_line() -> (Self, SessionId) {
        let mut rig = Self::new();
        rig.form_line();
        let session = rig.open();
        (rig, session)
    }

    /// Sends an acquire of `k` again, after its hint.
    fn send_again(&mut self, session: SessionId, request: u64, first: u64, now: u64) {
        let frames = [hint(request - 1, first, now), acquire(request, 60, 30, "k")];
        assert_eq!(self.send(session, &frames.concat()), [hinted(request - 1)]);
    }

    /// The request ids of the waiters for `k`.
    fn line(&self) -> Vec<u64> {
        let mut ids = Vec::new();
        let table = self.engine.table();
        table.visit_waiters(b"k", QueuePlace::default(), u32::MAX, self.now, |waiter| {
            ids.push(waiter.owner.request_id);
        });
        ids
    }
}

#[test]
fn a_request_stands_where_it_was_first_sent_whatever_the_origin_of_its_clock() {
    let (mut rig, _) = Rig::with_line();
    for (request, age, now) in
        [(20, 250, 1_000), (30, 150, 1 << 50), (40, 0, 7), (10, 9_000, 9_001)]
    {
        let session = rig.open();
        rig.send_again(session, request, now - age, now);
    }
    assert_eq!(rig.line(), [10, 1, 20, 2, 30, 3, 40], "10 was sent before the server started");
}

#[test]
fn a_set_keeps_its_place_too() {
    let (mut rig, session) = Rig::with_line();
    let frames = [hint(10, 750, 1_000), acquire_set(11, 60, 30, &["k", "l"])];
    assert_eq!(rig.send(session, &frames.concat()), [hinted(10)]);
    assert_eq!(rig.line(), [1, 11, 2, 3]);
}

#[test]
fn extreme_times_give_the_first_or_the_last_place_and_displace_no_holder() {
    let (mut rig, _) = Rig::with_line();
    let cases = [(1, u64::MAX), (u64::MAX, 0), (u64::MAX, u64::MAX), (1, 0), (1 << 63, u64::MAX)];
    for (request, (first, now)) in (11..).zip(cases) {
        let session = rig.open();
        let frames = [exact_hint(request - 1, first, now), acquire(request, 60, 30, "k")];
        assert_eq!(rig.send(session, &frames.concat()), [hinted(request - 1)]);
    }
    let session = rig.open();
    assert_eq!(rig.send(session, &acquire(4, 60, 30, "k")), []);
    assert_eq!(rig.line(), [11, 15, 1, 2, 3, 12, 13, 14, 4]);
}

#[test]
fn a_hint_is_only_about_the_acquire_with_the_next_id_on_its_connection() {
    let (mut rig, session) = Rig::with_line();
    let other = rig.open();
    assert_eq!(rig.send(session, &hint(10, 1, 1_000)), [hinted(10)]);
    assert_eq!(rig.send(other, &acquire(11, 60, 30, "k")), []);
    assert_eq!(rig.send(session, &acquire(12, 60, 30, "k")), []);
    assert_eq!(rig.line(), [1, 2, 3, 11, 12]);
    // It is still there, and counts once.
    assert_eq!(rig.send(session, &acquire(11, 60, 30, "k").repeat(2)), []);
    assert_eq!(rig.line(), [11, 1, 2, 3, 11, 12, 11]);
}

#[test]
fn a_hint_ends_with_the_next_hint_and_with_any_answer_to_its_acquire() {
    let mut without_lease = acquire(11, 60, 30, "k");
    without_lease[12] = 0;
    let ends = [
        (hint(u64::MAX, 1, 1_000), hinted(u64::MAX)),
        (acquire(11, 0, 30, "k"), timed_out(11)),
        (without_lease, refused(11, ErrorCode::BadLease)),
    ];
    for (frame, reply) in ends {
        let (mut rig, session) = Rig::with_line();
        let frames = [hint(10, 1, 1_000), frame, acquire(11, 60, 30, "k")];
        assert_eq!(rig.send(session, &frames.concat()), [hinted(10), reply]);
        assert_eq!(rig.line(), [1, 2, 3, 11], "{reply:?}");
    }
}

#[test]
fn a_key_that_only_a_later_set_waits_for_is_granted_at_once_unless_the_wait_is_0() {
    let (mut rig, session) = Rig::with_line();
    assert_eq!(rig.send(session, &acquire_set(1, 60, 30, &["k", "l"])), []);
    let frames = [hint(2, 1, 1_000), acquire(3, 0, 30, "l")];
    assert_eq!(rig.send(session, &frames.concat()), [hinted(2), timed_out(3)]);
    let frames = [hint(4, 1, 1_000), acquire(5, 60, 30, "l")];
    granted(&rig.send(session, &frames.concat())[1..], 5);
    assert_eq!(rig.engine.counters().in_flight, 4);
}

#[test]
fn a_server_that_is_not_active_yet_takes_a_hint_and_gives_it_the_same_answer() {
    let active_from = Instant::from_nanos(6 * SECOND);
    let mut rig = Rig::with(&EngineSettings { active_from, ..settings() });
    let session = rig.open();
    assert_eq!(rig.send(session, &hint(10, 1_000, 1_000)), [hinted(10)]);
    assert_eq!(rig.engine.counters().unavailable.releases, 0);
    rig.pass(SECOND);
    rig.form_line();
    assert_eq!(rig.send(session, &acquire(11, 60, 30, "k")), []);
    assert_eq!(rig.line(), [11, 1, 2, 3]);
}

#[test]
fn waiting_for_the_disk_shifts_no_place() {
    let persisted = Persisted { lease_seconds_max: 30, token_ceiling: u64::MAX - 1 };
    let mut rig = Rig::with(&EngineSettings { persisted, ..settings() });
    rig.form_line();
    let session = rig.open();
    let frames = [
        hint(10, 750, 1_000),
        acquire(11, 60, 31, "k"),
        hint(12, 850, 1_000),
        acquire(13, 60, 30, "k"),
    ];
    assert_eq!(rig.turn(session, &frames.concat()), (Turn::Stall, vec![hinted(10)]));
    rig.pass(5 * SECOND);
    rig.engine.set_durability(Durability::Written(rig.engine.wanted().expect("a longer lease")));
    assert_eq!(rig.send(session, &[]), [hinted(12)]);
    assert_eq!(rig.line(), [1, 11, 2, 13, 3]);
}

#[test]
fn a_hint_that_is_split_anywhere_counts() {
    let stream = [hint(10, 750, 1_000), acquire(11, 60, 30, "k")].concat();
    for cut in 1..stream.len() {
        let (mut rig, session) = Rig::with_line();
        let replies = [rig.send(session, &stream[..cut]), rig.send(session, &stream[cut..])];
        assert_eq!((replies.concat(), rig.line()), (vec![hinted(10)], vec![1, 11, 2, 3]));
    }
}

#[test]
fn calls_of_one_connection_keep_their_order_whatever_the_delays_of_their_hints() {
    let mut rig = Rig::new();
    let session = rig.open();
    granted(&rig.send(session, &acquire(1, 0, 30, "k")), 1);
    // They were first sent 1 ms apart, and return in 5 s with delays of up to 48 ms.
    for call in 1..=100 {
        rig.pass(50 * MILLISECOND);
        rig.send_again(session, 2 * call, call, 9_000 + 50 * call - call * 37 % 49);
    }
    assert!(rig.line().into_iter().eq((1..=100).map(|call| 2 * call)));
}

#[test]
fn a_hint_sets_the_offset_again_1_s_after_the_last_acquire_with_a_hint() {
    for (pause, expected) in [(999, [21, 11, 1, 2, 3]), (1_000, [11, 1, 2, 21, 3])] {
        let (mut rig, session) = Rig::with_line();
        rig.send_again(session, 11, 600, 1_000);
        rig.pass(pause * MILLISECOND);
        // The client's clock has lost 300 ms.
        rig.send_again(session, 21, 550, 700 + pause);
        assert_eq!(rig.line(), expected);
    }
}

#[test]
fn a_hint_whose_acquire_does_not_wait_fixes_no_offset() {
    let (mut rig, session) = Rig::with_line();
    let frames = [hint(8, 1, 9_000), acquire(9, 0, 30, "k")];
    assert_eq!(rig.send(session, &frames.concat()), [hinted(8), timed_out(9)]);
    rig.send_again(session, 11, 750, 1_000);
    assert_eq!(rig.line(), [1, 11, 2, 3]);
}

#[test]
fn a_thread_that_has_read_its_time_earlier_does_not_get_ahead() {
    let (mut rig, session) = Rig::with_line();
    rig.now = Instant::from_nanos(0);
    assert_eq!(rig.send(session, &acquire(4, 60, 30, "k")), []);
    assert_eq!(rig.line(), [1, 2, 3, 4]);
}
