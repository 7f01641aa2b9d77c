//! Waiters whose clients have frozen, on a single server.

use super::persisted_limits::limited;
use super::withdrawals::withdraw;
use super::*;
use crate::limits::{SKIP_COUNT_PER_TURN_MAX, SKIP_LOG_COUNT_MAX, SKIP_LOG_PERIOD};
use std::ops::Range;
use ticketing_wire_codec::ErrorCode;

impl Rig {
    /// Lets time pass on a server that runs.
    fn run(&mut self, seconds: u64) {
        (0..seconds).for_each(|_| self.pass(SECOND));
    }

    /// Acquires the key `k`, and returns what releases it.
    fn block(&mut self) -> impl FnOnce(&mut Self) + use<> {
        let holder = self.open();
        let token = granted(&self.send(holder, &acquire(1, 0, 100, "k")), 1);
        self.pass(0);
        move |rig| assert_eq!(rig.send(holder, &release(2, token, "k")), [released(2)])
    }

    fn queue(&mut self, session: SessionId, requests: Range<u64>, lease: u8) -> SessionId {
        for request in requests {
            assert_eq!(self.send(session, &acquire(request, 255, lease, "k")), []);
        }
        session
    }

    /// A client that queues after one probe, and then sends nothing.
    fn probing(&mut self, requests: Range<u64>, lease: u8) -> SessionId {
        let session = self.open();
        assert_eq!(self.send(session, &withdraw(1, session, 1)), [released(1)]);
        self.queue(session, requests, lease)
    }
}

fn skipped(requests: Range<u64>) -> Vec<Reply> {
    let code = ErrorCode::NotActive;
    requests.map(|request| Reply::Refused { request_id: id(request), code }).collect()
}

#[test]
fn processes_that_freeze_together_cost_one_lease() {
    let mut rig = Rig::new();
    let release = rig.block();
    let (one, two) = (rig.probing(2..10, 30), rig.probing(2..10, 30));
    release(&mut rig);
    granted(&rig.send(one, &[]), 2);
    rig.run(33);
    let healthy = rig.probing(2..3, 30);
    assert_eq!(rig.engine.counters().in_flight, 16, "no waiter leaves before its turn");
    rig.run(1);
    assert_eq!(rig.engine.counters().reclaimed, 15);
    granted(&rig.send(healthy, &[]), 2);
    assert_eq!((rig.send(one, &[]), rig.send(two, &[])), (skipped(3..10), skipped(2..10)));
}

#[test]
fn the_silence_has_to_outlast_the_lease_and_five_seconds() {
    for (lease, silence, is_skipped) in [(1, 4, false), (1, 5, true), (9, 9, false), (9, 10, true)]
    {
        let mut rig = Rig::new();
        let release = rig.block();
        let waiter = rig.probing(2..3, lease);
        rig.run(20);
        assert_eq!(rig.send(waiter, &withdraw(3, waiter, 3)), [released(3)]);
        rig.run(silence);
        assert_eq!(rig.send(waiter, &[]), [], "a turn without input is no sign of life");
        release(&mut rig);
        assert_eq!(rig.engine.table().grant_count() == 0, is_skipped, "{lease}, {silence}");
        assert_eq!(rig.send(waiter, &[]) == skipped(2..3), is_skipped);
    }
}

#[test]
fn a_client_without_probes_and_name_gets_every_turn() {
    let mut rig = Rig::new();
    let (release, waiter) = (rig.block(), rig.open());
    assert_eq!(rig.send(waiter, &withdraw(1, waiter, 99)), [released(1)], "this is no probe");
    rig.queue(waiter, 2..5, 8);
    release(&mut rig);
    for request in 2..5 {
        granted(&rig.send(waiter, &[]), request);
        rig.run(9);
    }
}

#[test]
fn a_name_counts_once_a_grant_of_the_same_silence_has_expired() {
    let mut rig = Rig::new();
    let (release, waiter) = (rig.block(), rig.open_named(1, "job"));
    granted(&rig.send(waiter, &acquire(2, 0, 8, "earlier")), 2);
    rig.run(1);
    rig.queue(waiter, 3..9, 8);
    rig.run(20);
    release(&mut rig);
    granted(&rig.send(waiter, &[]), 3);
    rig.run(9);
    assert_eq!(rig.send(waiter, &[]), skipped(4..9));
    let [(client, silence)] = &rig.engine.take_skipped(rig.now)[..] else { panic!("one line") };
    assert_eq!((client.name.as_deref(), silence.as_secs()), (Some("job"), 29));
}

#[test]
fn a_stall_of_the_server_is_no_silence() {
    for seconds_since in [0, 1] {
        let mut rig = Rig::new();
        let (release, waiter) = (rig.block(), rig.probing(2..3, 5));
        rig.now = rig.now.after(Duration::from_secs(20));
        rig.run(seconds_since);
        release(&mut rig);
        granted(&rig.send(waiter, &[]), 2);
    }
}

#[test]
fn a_wait_for_the_disk_is_no_silence() {
    for is_over in [false, true] {
        let mut rig = limited(100, u64::MAX - 1);
        let (release, waiter) = (rig.block(), rig.probing(2..3, 5));
        assert_eq!(rig.turn(waiter, &acquire(3, 0, 250, "other")).0, Turn::Stall);
        rig.run(8);
        if is_over {
            rig.engine.set_durability(Durability::Written(rig.engine.wanted().expect("a lease")));
            granted(&rig.send(waiter, &[]), 3);
        }
        release(&mut rig);
        granted(&rig.turn(waiter, &[]).1, 2);
    }
}

#[test]
fn a_wait_for_the_socket_is_no_silence() {
    for last in [Backlog::Moving, Backlog::None] {
        let mut rig = Rig::new();
        let (release, waiter) = (rig.block(), rig.probing(2..3, 5));
        rig.engine.set_backlog(waiter, Backlog::Moving, rig.now);
        rig.run(8);
        rig.engine.set_backlog(waiter, last, rig.now);
        release(&mut rig);
        granted(&rig.send(waiter, &[]), 2);
    }
}

/// Returns a server that has skipped only a part of the waiters of this session.
fn in_the_middle_of_skipping() -> (Rig, SessionId) {
    let (mut rig, step) = (Rig::new(), SKIP_COUNT_PER_TURN_MAX as u64);
    let (release, waiter) = (rig.block(), rig.probing(2..step + 100, 5));
    rig.run(6);
    release(&mut rig);
    assert_eq!(rig.engine.counters().reclaimed, step);
    (rig, waiter)
}

#[test]
fn many_waiters_are_skipped_in_steps() {
    let (mut rig, waiter) = in_the_middle_of_skipping();
    assert!(rig.engine.next_deadline().is_some_and(|next| next <= rig.now));
    assert_eq!(rig.woken(), [waiter.index()]);
    assert_eq!(rig.send(waiter, &[]), skipped(2..SKIP_COUNT_PER_TURN_MAX as u64 + 100));
    assert_eq!(rig.engine.table().key_count(), 0);
}

#[test]
fn a_stop_saves_no_skipped_grant() {
    let (mut rig, _) = in_the_middle_of_skipping();
    rig.engine.shut_down(rig.now);
    assert_eq!(rig.engine.take_final_state(rig.now).table.grant_count(), 0);
}

#[test]
fn the_log_has_a_limit_in_each_period() {
    let mut rig = Rig::new();
    for _ in 0..2 {
        assert!(rig.engine.take_skipped(rig.now).is_empty());
        let release = rig.block();
        for _ in 0..=SKIP_LOG_COUNT_MAX {
            rig.probing(2..4, 5);
        }
        rig.run(6);
        release(&mut rig);
        assert_eq!(rig.engine.take_skipped(rig.now).len(), SKIP_LOG_COUNT_MAX);
        rig.run(SKIP_LOG_PERIOD.as_secs());
    }
}
