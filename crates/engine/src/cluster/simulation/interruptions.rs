//! A second fault, while a cluster with state directories recovers from the first one.

use super::world::Simulation;
use crate::cluster::log::replica::Replica;
use ticketing_raft_log::RaftLog;
use ticketing_test_models::network::LinkState;

/// Time for survivors to give up, one after another, and for the next life to elect a leader.
const NEXT_LIFE_MICROSECONDS: u64 = 12_000_000;

impl Simulation {
    /// Restarts a follower and runs until its log is in this state. Returns the leader and the
    /// other follower.
    fn replace_until(&mut self, is_due: fn(&RaftLog<Replica>) -> bool) -> [u8; 2] {
        let leader = self.leader().expect("a leader");
        let slot = (leader + 1) % 3;
        self.crash(slot);
        assert!(self.run_until(|it| it.logs().any(|log| log.id().slot() == slot && is_due(log))));
        [leader, (leader + 2) % 3]
    }

    fn check_all_vote_again(&mut self) {
        self.is_closing = true;
        self.run(NEXT_LIFE_MICROSECONDS);
        assert!((0..3).all(|slot| self.is_active_voter(slot)), "stuck\n{}", self.describe());
    }
}

#[test]
fn a_cluster_comes_back_from_a_crash_during_a_replacement() {
    let moments: [fn(&RaftLog<Replica>) -> bool; 3] =
        [|_| true, |log| log.applied() > 0, |log| log.membership().is_joint()];
    for is_due in moments {
        let mut simulation = Simulation::with_directories(1, 3);
        let [leader, _] = simulation.replace_until(is_due);
        simulation.crash(leader);
        simulation.check_all_vote_again();
    }
}

/// The silent node has all locks and may return.
#[test]
fn no_member_gives_up_while_a_voter_is_only_silent() {
    let mut simulation = Simulation::with_directories(1, 3);
    let [leader, other] = simulation.replace_until(|log| log.applied() > 0);
    simulation.pause_for(other, NEXT_LIFE_MICROSECONDS);
    simulation.crash((leader + 1) % 3);
    let process_count = simulation.incarnations;
    simulation.run(NEXT_LIFE_MICROSECONDS);
    assert_eq!(simulation.incarnations, process_count, "a member has given up");
    simulation.heal_and_check();
}

#[test]
fn a_learner_that_survives_alone_gives_up() {
    let mut simulation = Simulation::with_directories(2, 3);
    let voters = simulation.replace_until(|log| log.leader().is_some() && log.applied() == 0);
    simulation.crash_together(voters);
    simulation.check_all_vote_again();
}

/// The first leader of a life does not learn that its first entry was recorded.
#[test]
fn a_change_of_the_leader_does_not_end_the_wait_for_old_leases() {
    let mut simulation = Simulation::with_directories(3, 3);
    let directories = simulation.directories.iter_mut().flatten().flatten();
    directories.for_each(|record| record.leases.seconds_max = 60);
    simulation.crash_together(0..3);
    assert!(simulation.run_until(|simulation| simulation.leader().is_some()));
    let first = simulation.leader().expect("a leader");
    for peer in (0..3).filter(|peer| *peer != first) {
        simulation.world.set_link(peer, first, LinkState::Silent);
    }
    assert!(simulation.run_until(|it| it.leader().is_some_and(|leader| leader != first)));
    simulation.set_isolated(first, false);
    simulation.run(2_000_000);
    for process in simulation.slots.iter().flatten() {
        let count = process.engine.locks.replica.table.grant_count();
        assert_eq!(count, 1, "the lock of the old leases has to be the only one");
    }
}
