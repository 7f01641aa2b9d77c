//! Connections that end while leadership moves or the power fails. No lock may be left without a
//! client.

use super::stops::SERVING_MICROSECONDS_MAX;
use super::withdrawals::{acquire, withdraw};
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{Caller, KEY};
use crate::requests::{Outgoing, tests};
use ticketing_lock_core::SessionId;
use ticketing_test_models::network::LinkState;
use ticketing_wire_codec::Reply;

/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// Time for an entry to be recorded and applied.
const ENTRY_MICROSECONDS: u64 = 50_000;
/// Time for the old leader to find the new one, and for its report. Much less than the lease.
const REPORT_MICROSECONDS: u64 = 2_000_000;

/// When the client's connection ends.
#[derive(Clone, Copy, Debug)]
enum End {
    BeforeLeadershipEnds,
    AfterLeadershipEnds,
}

impl Simulation {
    fn close_session(&mut self, slot: u8, session: SessionId) {
        let incarnation = self.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        self.with(slot, incarnation, |process, now| {
            process.engine.close(session, &Outgoing::default(), now);
        });
    }

    /// Another node takes over from the leader, which then returns. The session ends meanwhile.
    fn move_leadership(&mut self, first: u8, session: SessionId, end: End) {
        if let End::BeforeLeadershipEnds = end {
            self.close_session(first, session);
        }
        self.set_isolated(first, true);
        let has_moved = self.run_until(|simulation| simulation.leader() != Some(first));
        assert!(has_moved, "{end:?}: no other leader");
        self.run(START_MICROSECONDS / 4);
        if let End::AfterLeadershipEnds = end {
            self.close_session(first, session);
        }
        self.set_isolated(first, false);
        self.run(REPORT_MICROSECONDS);
    }

    /// Checks that another client gets the key of the session that has ended.
    fn check_free(&mut self, what: &str) {
        let leader = self.leader().expect("a leader");
        let other = self.connect_to(leader);
        let (_, mut replies) = self.turn_of(leader, other, &acquire());
        let is_granted = self.run_until(|simulation| {
            replies.extend(simulation.turn_of(leader, other, &[]).1);
            replies.contains(&b'A') || replies.contains(&b'T')
        });
        assert!(is_granted && replies.contains(&b'A'), "{what}: the key is held: {replies:?}");
    }
}

/// A cluster, its leader, and an extra session on the leader.
pub(crate) fn started(seed: u64) -> (Simulation, u8, SessionId) {
    let mut simulation = Simulation::new(seed, 3);
    simulation.run(START_MICROSECONDS);
    let leader = simulation.leader().expect("a leader");
    let session = simulation.connect_to(leader);
    (simulation, leader, session)
}

#[test]
fn a_grant_that_was_not_delivered_is_taken_back_by_the_next_leader() {
    for seed in 0..3 {
        for end in [End::BeforeLeadershipEnds, End::AfterLeadershipEnds] {
            let (mut simulation, first, session) = started(seed);
            let _ = simulation.turn_of(first, session, &acquire());
            simulation.run(ENTRY_MICROSECONDS);
            simulation.move_leadership(first, session, end);
            simulation.check_free(&format!("seed {seed}, {end:?}"));
        }
    }
}

#[test]
fn an_undecided_request_without_a_client_is_ended_by_the_next_leader() {
    for seed in 0..3 {
        for end in [End::BeforeLeadershipEnds, End::AfterLeadershipEnds] {
            let (mut simulation, first, session) = started(seed);
            // The others record the request, but the leader does not learn it.
            for peer in (0..3).filter(|peer| *peer != first) {
                simulation.world.set_link(peer, first, LinkState::Silent);
            }
            let _ = simulation.turn_of(first, session, &acquire());
            simulation.run(ENTRY_MICROSECONDS);
            simulation.move_leadership(first, session, end);
            simulation.check_free(&format!("seed {seed}, {end:?}"));
        }
    }
}

/// The power fails at each write of an acquire, and at last when it is granted but not delivered.
#[test]
fn an_acquire_without_a_reply_is_withdrawn_after_a_power_cut() {
    for seed in 0..3 {
        for job_count in 0.. {
            let mut simulation = Simulation::idle_with_directories(seed, 3);
            let lost = Caller::send(&mut simulation, &acquire());
            let is_held = |it: &mut Simulation| it.leading_table().grant_count() == 1;
            let was_granted = simulation.ends_within_jobs(job_count, is_held);
            simulation.cut_power(0..3);
            simulation.serves_within(SERVING_MICROSECONDS_MAX);
            if was_granted {
                assert_eq!(simulation.try_key(), None, "seed {seed}: a second holder");
            }
            simulation.confirm(&withdraw(lost.session));
            assert!(simulation.try_key().is_some(), "seed {seed}, {job_count} writes: it is held");
            if was_granted {
                break;
            }
        }
    }
}

#[test]
fn an_undelivered_grant_is_withdrawn_when_only_snapshots_have_it() {
    let mut simulation = Simulation::with_log_size(1, 1 << 16);
    let lost = Caller::send(&mut simulation, &acquire());
    // Each node changes its log file several times.
    simulation.run_jobs(300);
    simulation.cut_power(0..3);
    simulation.serves_within(SERVING_MICROSECONDS_MAX);
    assert_eq!(simulation.try_key(), None, "a second holder");
    simulation.confirm(&withdraw(lost.session));
    assert!(simulation.try_key().is_some(), "it is held");
}

/// No node can know whether the reply was delivered before the power failed.
#[test]
fn an_undelivered_grant_that_nobody_withdraws_costs_one_lease_after_a_power_cut() {
    const LEASE_SECONDS: u8 = 2;
    for seed in 0..3 {
        let mut simulation = Simulation::idle_with_directories(seed, 3);
        let sent = simulation.world.now;
        Caller::send(&mut simulation, &tests::acquire(1, 0, LEASE_SECONDS, KEY));
        assert!(simulation.run_until(|it| it.leading_table().grant_count() == 1));
        simulation.cut_power(0..3);
        simulation.serves_within(SERVING_MICROSECONDS_MAX);
        let reply = simulation.reply_to(&tests::acquire(1, 250, 250, KEY));
        assert!(matches!(reply, Reply::Granted { .. }), "seed {seed}: {reply:?}");
        // The clocks of the nodes are up to a tenth too fast.
        let lease_min = u64::from(LEASE_SECONDS) * 1_000_000 * 10 / 11;
        assert!(simulation.world.now - sent >= lease_min, "seed {seed}: a second holder");
    }
}
