//! The report of keys whose callers time out or are refused.

use super::withdrawals::withdraw;
use super::*;
use crate::limits::{BUSY_KEY_LOG_COUNT_MAX, BUSY_KEY_PERIOD, BUSY_KEY_TIMEOUT_COUNT_MIN};
use crate::requests::statistics::busy_keys::BusyKey;

impl Rig {
    /// Takes a key, and sends so many further acquires for it, whose ids begin at 10.
    fn crowd(&mut self, session: SessionId, key: &str, count: u64, wait: u8) -> Token {
        let held = granted(&self.send(session, &acquire(2, 0, 250, key)), 2);
        for request in 10..10 + count {
            self.send(session, &acquire(request, wait, 9, key));
        }
        held
    }

    /// Lets the waits of a second run out, and returns the report of the period that follows.
    fn busy_keys(&mut self) -> Vec<String> {
        self.pass(SECOND);
        while self.engine.next_deadline().is_some_and(|deadline| deadline <= self.now) {
            self.pass(0);
        }
        assert!(self.engine.take_busy_keys(self.now).is_empty(), "the period has only begun");
        self.pass(BUSY_KEY_PERIOD.as_nanos() as u64);
        self.engine.take_busy_keys(self.now).iter().map(text).collect()
    }
}

fn text(busy: &BusyKey) -> String {
    let BusyKey { timeout_count, refusal_count, waiter_count, client, .. } = busy;
    let name = client.as_ref().and_then(|client| client.name.as_deref()).unwrap_or("-");
    let key = busy.key().escape_ascii();
    format!("{key} of {name}: {waiter_count} waiters, {timeout_count} T, {refusal_count} B")
}

#[test]
fn each_burst_is_reported_once_with_its_longest_queue() {
    let mut rig = Rig::new();
    for (port, key) in [(1, "first"), (2, "second")] {
        let session = rig.open_named(port, "web");
        rig.crowd(session, key, 930, 1);
        assert_eq!(rig.busy_keys(), [format!("{key} of web: 930 waiters, 930 T, 0 B")]);
    }
}

#[test]
fn a_refusal_names_the_full_queue_and_a_holder_that_has_left() {
    let table = TableLimits { key_count_max: 9, waiters_per_key_max: 2 };
    let mut rig = Rig::with(&EngineSettings { table, ..settings() });
    let (holder, other) = (rig.open_named(1, "web"), rig.open_named(2, "other"));
    rig.crowd(other, "a", 0, 0);
    let held = rig.crowd(holder, "b", 2, 99);
    assert_eq!(rig.send(other, &acquire_set(3, 9, 9, &["a", "b", "c"])), [busy(3)]);
    rig.close(holder);
    assert_eq!(rig.send(other, &release(4, held, "b")), [released(4)]);
    rig.churn();
    assert_eq!(rig.busy_keys(), ["b of web: 2 waiters, 0 T, 1 B"]);
}

#[test]
fn sets_are_counted_for_the_key_that_has_held_them_up() {
    let mut rig = Rig::new();
    let session = rig.open_named(1, "web");
    rig.crowd(session, "b", 0, 0);
    for request in 10..20 {
        rig.send(session, &acquire_set(request, 1, 9, &["a", "b", "c"]));
    }
    for request in 20..40 {
        rig.send(session, &acquire(request, 99, 99, "c"));
    }
    assert_eq!(rig.busy_keys(), ["b of web: 10 waiters, 10 T, 0 B"]);
}

#[test]
fn ordinary_failures_are_not_reported() {
    let mut rig = Rig::new();
    let (session, leaving) = (rig.open(), rig.open());
    rig.crowd(session, "cancelled", 20, 9);
    for request_id in 10..30 {
        rig.send(session, &withdraw(99, session, request_id));
    }
    rig.crowd(leaving, "left", 20, 9);
    rig.close(leaving);
    rig.crowd(session, "tried", 20, 0);
    rig.crowd(session, "long-waits", 20, 255);
    rig.crowd(session, "few", BUSY_KEY_TIMEOUT_COUNT_MIN - 1, 1);
    rig.pass(255 * SECOND);
    assert_eq!(rig.busy_keys(), [""; 0]);
    assert_eq!(rig.engine.counters().timed_out, 60 + BUSY_KEY_TIMEOUT_COUNT_MIN - 1);
}

#[test]
fn many_other_keys_neither_hide_the_busiest_nor_flood_the_log() {
    let mut rig = Rig::new();
    let session = rig.open_named(1, "web");
    rig.crowd(session, "sale", 0, 0);
    for number in 0..100 {
        rig.crowd(session, &format!("other-{number}"), BUSY_KEY_TIMEOUT_COUNT_MIN, 1);
        if number >= 50 {
            rig.send(session, &acquire(number, 1, 9, "sale"));
        }
    }
    let report = rig.busy_keys();
    assert_eq!(report[0], "sale of web: 50 waiters, 50 T, 0 B");
    assert_eq!(report.len(), BUSY_KEY_LOG_COUNT_MAX);
}
