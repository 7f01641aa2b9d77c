//! Long holds on a single server.

use super::*;
use crate::limits::{LEASE_MEMORY_TIME, TOKEN_BLOCK_SIZE};
use ticketing_wire_codec::ErrorCode;

fn refused(request: u64, code: ErrorCode) -> Reply {
    Reply::Refused { request_id: id(request), code }
}

impl Rig {
    pub(super) fn with_long_holds(settings: &EngineSettings) -> Self {
        let mut rig = Self::with(settings);
        rig.engine.allow_long_holds(true);
        rig
    }

    /// Stops the server, and starts one that has not written its own record yet. Its clock is
    /// behind the tokens.
    fn successor(&mut self) -> Self {
        self.engine.shut_down(self.now);
        let FinalState { persisted, table, clients, .. } = self.engine.take_final_state(self.now);
        let settings = EngineSettings { persisted, ..settings() };
        Self { engine: Engine::continuing(&settings, table, clients), now: self.now }
    }

    fn write_record(&mut self) {
        let wanted = self.engine.wanted().expect("a record is wanted");
        self.engine.set_durability(Durability::Written(wanted));
    }
}

/// A server with a state directory, and the token of its long hold on `k`.
fn durable_hold() -> (Rig, SessionId, Token) {
    let token_ceiling = TOKEN_FLOOR + TOKEN_BLOCK_SIZE;
    let persisted = Persisted { lease_seconds_max: 30, token_ceiling };
    let mut rig = Rig::with_long_holds(&EngineSettings { persisted, ..settings() });
    let session = rig.open();
    let held = granted(&rig.send(session, &acquire(1, 0, 30, "k")), 1);
    assert_eq!(rig.send(session, &renew(2, held, "k")), [renewed(2)]);
    (rig, session, held)
}

#[test]
fn by_default_a_renewal_is_an_invalid_key_once_the_server_serves_and_the_lease_runs_on() {
    let mut rig =
        Rig::with(&EngineSettings { active_from: Instant::from_nanos(6 * SECOND), ..settings() });
    let one = rig.open();
    assert_eq!(rig.send(one, &renew(1, token(1), "k")), [refused(1, ErrorCode::NotActive)]);
    rig.pass(SECOND);
    let held = granted(&rig.send(one, &acquire(2, 0, 8, "k")), 2);
    let size_bytes = rig.engine.table().size_bytes();
    rig.pass(9 * SECOND - 1);
    assert_eq!(rig.send(one, &renew(3, held, "k")), [refused(3, ErrorCode::BadKey)]);
    assert_eq!(rig.engine.table().size_bytes(), size_bytes);
    assert_eq!(rig.engine.table().grant_count(), 1);
    rig.pass(1);
    let counters = rig.engine.counters();
    assert_eq!((counters.expired, counters.renewals_refused, counters.renewed), (1, 1, 0));
}

#[test]
fn a_hold_keeps_its_token_and_its_line_and_ends_one_lease_after_its_last_renewal() {
    let mut rig = Rig::with_long_holds(&settings());
    let (one, two, long_key) = (rig.open(), rig.open(), "a".repeat(128));
    let held = granted(&rig.send(one, &acquire_set(1, 0, 8, &[&long_key, "b"])), 1);
    assert_eq!(rig.send(two, &[acquire(1, 255, 8, "b"), acquire(2, 255, 8, "b")].concat()), []);
    for request in 2..20 {
        assert_eq!(rig.send(one, &renew(request, held, &long_key)), [renewed(request)]);
        rig.pass(9 * SECOND - 1);
        assert_eq!((rig.send(two, &[]), rig.engine.counters().long_holds), (vec![], 1));
    }
    rig.pass(1);
    granted(&rig.send(two, &[]), 1);
    assert_eq!(rig.send(one, &renew(20, held, "b")), [Reply::NotHeld { request_id: id(20) }]);
    let counters = rig.engine.counters();
    assert_eq!((counters.renewed, counters.not_renewed, counters.long_holds), (18, 1, 0));
    assert_eq!((counters.released, counters.not_held), (0, 0), "renewals are no releases");
}

#[test]
fn the_setting_decides_only_about_new_holds_and_an_operator_ends_the_others() {
    let (mut rig, one, held) = durable_hold();
    rig.engine.allow_long_holds(false);
    let plain = granted(&rig.send(one, &acquire(3, 0, 30, "l")), 3);
    let input = [renew(4, held, "k"), renew(5, plain, "l")].concat();
    assert_eq!(rig.send(one, &input), [renewed(4), refused(5, ErrorCode::BadKey)]);
    assert!(rig.engine.free(b"k", held, rig.now).is_some());
    assert_eq!(rig.send(one, &renew(6, held, "k")), [refused(6, ErrorCode::BadKey)]);
}

#[test]
fn the_recorded_lease_is_not_lowered_during_a_hold() {
    let (mut rig, one, held) = durable_hold();
    for request in 3..3 + 3 * LEASE_MEMORY_TIME.as_secs() / 10 {
        rig.pass(10 * SECOND);
        assert_eq!(rig.engine.wanted(), None, "a crash would give the key to another");
        assert_eq!(rig.send(one, &renew(request, held, "k")), [renewed(request)]);
    }
    assert_eq!(rig.send(one, &release(99, held, "k")), [released(99)]);
    rig.pass(10 * SECOND);
    assert_eq!(rig.engine.wanted().map(|wanted| wanted.lease_seconds_max), Some(0));
}

#[test]
fn a_successor_confirms_a_renewal_only_when_its_own_record_is_on_the_disk() {
    let (mut rig, _, held) = durable_hold();
    let mut rig = rig.successor();
    let one = rig.open();
    assert_eq!(rig.turn(one, &renew(1, held, "k")), (Turn::Stall, vec![]));
    rig.engine.set_durability(Durability::Failing);
    assert_eq!(rig.send(one, &[]), [refused(1, ErrorCode::NotActive)]);
    rig.write_record();
    assert_eq!(rig.send(one, &renew(2, held, "k")), [renewed(2)]);
}

/// After a power cut, the saved locks are trusted if their last token is that of the last stop.
#[test]
fn a_run_that_only_renews_a_lease_leaves_another_last_token() {
    let (mut rig, _, held) = durable_hold();
    let mut rig = rig.successor();
    let (one, before) = (rig.open(), rig.engine.table().token_last());
    rig.write_record();
    assert_eq!(rig.send(one, &renew(1, held, "k")), [renewed(1)]);
    rig.engine.shut_down(rig.now);
    let stopped = rig.engine.take_final_state(rig.now);
    assert_eq!([stopped.persisted.token_ceiling, stopped.table.token_last()], [before + 1; 2]);
}

#[test]
fn without_memory_for_the_first_hold_its_client_may_ask_again() {
    let mut rig = Rig::with_long_holds(&settings());
    let one = rig.open();
    let held = granted(&rig.send(one, &acquire(1, 0, 9, "k")), 1);
    rig.engine.set_memory_left(0);
    assert_eq!(rig.send(one, &renew(2, held, "k")), [refused(2, ErrorCode::NotActive)]);
    rig.engine.set_memory_left(8);
    assert_eq!(rig.send(one, &renew(3, held, "k")), [renewed(3)]);
}
