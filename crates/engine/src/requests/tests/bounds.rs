//! Limits of the engine.

use super::*;

#[test]
fn sessions_are_bounded() {
    let mut rig = Rig::with(&EngineSettings { connection_count_max: 2, ..settings() });
    let one = rig.open();
    let _two = rig.open();
    assert_eq!(rig.engine.connect(0), None);
    rig.close(one);
    assert!(rig.engine.connect(0).is_some());
}

#[test]
fn requests_in_flight_are_bounded_per_session() {
    let mut rig = Rig::with(&EngineSettings { in_flight_count_max: 2, ..settings() });
    let (one, two) = (rig.open(), rig.open());
    let token = granted(&rig.send(one, &acquire(1, 0, 30, "k")), 1);
    assert_eq!(rig.send(two, &acquire(1, 9, 30, "k")), []);
    assert_eq!(rig.send(two, &acquire(2, 9, 30, "k")), []);
    assert_eq!(rig.send(two, &acquire(3, 9, 30, "k")), [busy(3)]);
    assert_eq!(rig.send(two, &acquire(4, 9, 30, "free")), [busy(4)]);
    // Releases are never refused for capacity, and other sessions are not affected.
    let replies = rig.send(two, &release(5, token, "k"));
    assert_eq!(replies[0], released(5));
    granted(&replies[1..], 1);
    assert_eq!(rig.send(two, &acquire(6, 9, 30, "k")), []);
    assert_eq!(rig.send(two, &acquire(7, 9, 30, "k")), [busy(7)]);
    rig.pass(9 * SECOND);
    assert_eq!(rig.send(two, &[]), [timed_out(2), timed_out(6)]);
    granted(&rig.send(two, &acquire(8, 9, 30, "free")), 8);
}

#[test]
fn keys_and_waiters_are_bounded() {
    let table = TableLimits { key_count_max: 2, waiters_per_key_max: 1 };
    let mut rig = Rig::with(&EngineSettings { table, ..settings() });
    let one = rig.open();
    let token = granted(&rig.send(one, &acquire(1, 0, 30, "a")), 1);
    granted(&rig.send(one, &acquire(2, 0, 30, "b")), 2);
    assert_eq!(rig.send(one, &acquire(3, 0, 30, "c")), [busy(3)]);
    assert_eq!(rig.send(one, &acquire(4, 9, 30, "a")), []);
    assert_eq!(rig.send(one, &acquire(5, 9, 30, "a")), [busy(5)]);
    assert_eq!(rig.send(one, &release(6, token, "a")).len(), 2);
    let busy = rig.engine.counters().busy;
    let counted = BusyLimit::ALL.map(|limit| (busy.get(limit).count, busy.get(limit).last));
    assert_eq!(counted, [(1, Some(one)), (0, None), (0, None), (1, Some(one))]);
}
