//! What the engine does when memory is short.

use super::*;
use crate::limits::{FRAME_TIME_MAX, RELIEF_PAUSE, UNWRITTEN_SIZE_BYTES_MAX};

#[test]
fn an_acquire_is_refused_if_it_needs_more_memory_than_there_is() {
    let mut rig = Rig::new();
    let one = rig.open();
    rig.engine.set_memory_left(0);
    assert_eq!(rig.send(one, &acquire(1, 0, 30, "a")), [busy(1)]);
    assert_eq!(rig.send(one, &acquire_set(2, 0, 30, &["a", "b"])), [busy(2)]);
    rig.engine.set_memory_left(1 << 20);
    let held = granted(&rig.send(one, &acquire(3, 0, 30, "a")), 3);
    rig.engine.set_memory_left(0);
    // What is allocated can be used, and releases need no memory.
    let mut last = 4;
    while let [Reply::Granted { .. }] = rig.send(one, &acquire(last, 0, 30, &last.to_string()))[..]
    {
        last += 1;
    }
    assert!(last > 50, "{last}");
    // Neither does the answer that a key is taken.
    assert_eq!(rig.send(one, &acquire(1, 0, 30, "a")), [timed_out(1)]);
    assert_eq!(rig.send(one, &release(1, held, "a")), [released(1)]);
    granted(&rig.send(one, &acquire(2, 0, 30, "b")), 2);
    assert_eq!(rig.send(one, &acquire(3, 0, 30, "c")), [busy(3)]);
    assert_eq!(rig.engine.counters().busy.get(BusyLimit::Memory).count, 4);
}

#[test]
fn sessions_with_the_most_unread_replies_end_first() {
    let mut rig = Rig::new();
    let sessions: Vec<_> = (0..4).map(|_| rig.open()).collect();
    let [holder, reading, behind, far_behind] = sessions[..] else { panic!("four") };
    let held = granted(&rig.send(holder, &acquire(1, 0, 30, "k")), 1);
    for session in [reading, far_behind] {
        assert_eq!(rig.send(session, &acquire(1, 1, 30, "k")), []);
    }
    for session in [behind, far_behind] {
        rig.engine.set_backlog(session, Backlog::Moving, rig.now);
    }
    rig.pass(SECOND);
    assert_eq!(rig.woken(), [reading.index(), far_behind.index()]);
    rig.engine.relieve(1, rig.now);
    assert_eq!(rig.turn(far_behind, &[]).0, Turn::End(EndReason::Memory));
    // Its memory is not free yet, so no other session has to end.
    rig.engine.relieve(1, rig.now);
    assert_eq!(rig.turn(behind, &[]).0, Turn::Serve);
    rig.pass(RELIEF_PAUSE.as_nanos() as u64);
    rig.engine.relieve(10 * UNWRITTEN_SIZE_BYTES_MAX, rig.now);
    assert_eq!(rig.turn(behind, &[]).0, Turn::End(EndReason::Memory));
    assert_eq!(rig.send(reading, &[]), [timed_out(1)]);
    assert_eq!(rig.send(holder, &release(2, held, "k")), [released(2)]);
}

#[test]
fn a_large_part_of_a_record_has_to_be_completed() {
    let mut rig = Rig::new();
    let [ending, late, complete] = [(); 3].map(|()| rig.open());
    rig.engine.set_large_part(ending, true, rig.now);
    rig.engine.relieve(10 * UNWRITTEN_SIZE_BYTES_MAX, rig.now);
    assert_eq!(rig.turn(ending, &[]).0, Turn::End(EndReason::Memory));
    for session in [late, complete] {
        rig.engine.set_large_part(session, true, rig.now);
    }
    rig.engine.set_large_part(complete, false, rig.now);
    granted(&rig.send(complete, &acquire(1, 0, 30, "k")), 1);
    rig.pass(FRAME_TIME_MAX.as_nanos() as u64);
    assert_eq!(rig.turn(late, &[]).0, Turn::End(EndReason::FrameTime));
    assert_eq!(rig.turn(complete, &[]).0, Turn::Serve);
}
