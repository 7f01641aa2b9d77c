//! What is counted.

use super::*;

#[test]
fn every_request_is_counted_by_its_outcome_and_every_grant_by_its_times() {
    let mut rig = Rig::new();
    let (holder, waiter) = (rig.open(), rig.open());
    let held = granted(&rig.send(holder, &acquire_set(1, 0, 30, &["a", "b"])), 1);
    rig.pass(SECOND);
    rig.send(waiter, &[acquire(1, 0, 1, "a"), acquire(2, 9, 1, "a")].concat());
    rig.pass(2 * SECOND);
    let releases =
        [release(2, held, "a"), release_set(3, held, &["a", "b"]), release(4, held, "a")];
    rig.send(holder, &releases.concat());
    rig.send(holder, &acquire(5, 9, 1, "a"));
    rig.close(holder);
    rig.pass(4 * SECOND);

    let counters = rig.engine.counters();
    assert_eq!((counters.granted, counters.timed_out, counters.dropped), (2, 1, 1));
    assert_eq!((counters.released, counters.group_mismatch, counters.not_held), (1, 1, 1));
    assert_eq!((counters.waits().count(), counters.waits().sum_seconds()), (2, 2.0));
    assert_eq!((counters.holds.count(), counters.holds.sum_seconds()), (2, 3.0 + 4.0));

    rig.close(waiter);
    let counters = rig.engine.counters();
    assert_eq!((counters.expired, counters.reclaimed), (1, 0), "a grant ends only once");
}

#[test]
fn requests_to_a_server_that_is_not_active_are_counted() {
    let active_from = Instant::from_nanos(99 * SECOND);
    let mut rig = Rig::with(&EngineSettings { active_from, ..settings() });
    let session = rig.open();
    let requests = [acquire(1, 0, 1, "a"), acquire(2, 0, 1, "a"), release(3, token(1 << 50), "a")];
    rig.send(session, &requests.concat());
    let unavailable = rig.engine.counters().unavailable;
    assert_eq!((unavailable.acquires, unavailable.releases), (2, 1));
}

#[test]
fn only_callers_that_fail_behind_a_long_hold_count_as_blocked() {
    let table = TableLimits { key_count_max: 9, waiters_per_key_max: 2 };
    let mut rig = Rig::with_long_holds(&EngineSettings { table, ..settings() });
    let (holder, caller) = (rig.open(), rig.open());
    let held = granted(&rig.send(holder, &acquire(1, 0, 250, "a")), 1);

    rig.send(caller, &acquire(1, 1, 9, "a"));
    rig.pass(2 * SECOND);
    assert_eq!(rig.send(caller, &[]), [timed_out(1)], "behind a plain lease");
    rig.send(holder, &renew(2, held, "a"));
    assert_eq!(rig.send(caller, &acquire(2, 0, 9, "a")), [timed_out(2)], "a try");
    for round in 3..5 {
        rig.send(caller, &acquire(round, 255, 9, "a"));
        rig.pass(256 * SECOND);
        assert_eq!(rig.send(caller, &[]), [timed_out(round)], "a standby");
        assert_eq!(rig.send(holder, &renew(round, held, "a")), [renewed(round)]);
    }
    assert_eq!(rig.engine.counters().blocked, 0);

    let crowd: Vec<_> = (5..8).flat_map(|request| acquire(request, 1, 9, "a")).collect();
    assert_eq!(rig.send(caller, &crowd), [busy(7)]);
    assert_eq!(rig.engine.counters().blocked, 1);
    rig.pass(2 * SECOND);
    assert_eq!(rig.engine.counters().blocked, 3);
}
