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
