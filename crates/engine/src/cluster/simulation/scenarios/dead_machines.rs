//! All nodes lose their power at every write of their disks, and some machines do not return.

use super::stops::SERVING_MICROSECONDS_MAX;
use crate::cluster::disk::simulated::Directory;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::release;
use ticketing_wire_codec::Token;

impl Simulation {
    fn cut_power_and_lose(&mut self, dead: &[u8]) {
        for slot in dead {
            assert!(self.end(*slot));
            self.drop_cache(*slot);
        }
        self.cut_power(self.all_slots());
    }

    /// Checks that the nodes that run have kept the lock, and can pass it on.
    fn passes_on(&mut self, token: Token) -> Token {
        self.serves_within(SERVING_MICROSECONDS_MAX);
        assert_eq!(self.try_key(), None, "a second holder");
        self.confirm(&release(1, token));
        let next = self.try_key().expect("was released");
        assert!(next.get() > token.get());
        self.check_records();
        next
    }

    /// Whether all nodes have the end of the slot's replacement on their disks.
    fn has_replaced(&self, slot: u8) -> bool {
        self.generation(slot) == Some(2)
            && self.logs().all(|log| {
                let members = log.membership();
                members.is_voter(self.log_of(slot).id())
                    && !members.is_joint()
                    && !log.is_change_unwritten()
            })
    }
}

/// The writes include snapshots and changes of the file. The dead machines are started for the next
/// round, so that it may meet them while they catch up.
#[test]
fn a_majority_loses_nothing_at_any_write() {
    for slot_count in [3, 5] {
        let mut simulation = Simulation::new(7, slot_count);
        simulation.keep_small_directories();
        simulation.serves_within(SERVING_MICROSECONDS_MAX);
        let mut token = simulation.try_key().expect("is free");
        for job_count in 0..20 * slot_count {
            let first = simulation.leader().expect("a leader") + job_count;
            let dead: Vec<_> = (0..slot_count / 2).map(|at| (first + at) % slot_count).collect();
            simulation.run_jobs(job_count.into());
            simulation.cut_power_and_lose(&dead);
            token = simulation.passes_on(token);
            dead.into_iter().for_each(|slot| simulation.start(slot));
        }
        simulation.confirm(&release(1, token));
        simulation.heal_and_check();
    }
}

/// The replaced voter is gone too. So three nodes can lose only the new one, and five any one.
#[test]
fn a_majority_loses_nothing_at_any_write_of_a_replacement() {
    // The follower after the leader is replaced.
    for (slot_count, distance_from_leader) in [(3, 1), (5, 0), (5, 2)] {
        for job_count in 0.. {
            let mut simulation = Simulation::idle_with_directories(3, slot_count);
            let token = simulation.try_key().expect("is free");
            let dead = (simulation.leader().expect("a leader") + distance_from_leader) % slot_count;
            let slot = simulation.a_follower();
            simulation.restart_with(slot, Directory::default());
            let has_ended = simulation.ends_within_jobs(job_count, |it| it.has_replaced(slot));
            simulation.cut_power_and_lose(&[dead]);
            simulation.passes_on(token);
            if has_ended {
                break;
            }
        }
    }
}

/// Without a member, the others cannot know that the dead one has promised, and wait for it.
#[test]
fn a_first_start_finishes_without_a_machine_if_one_member_returns() {
    let mut member_counts = [0; 3];
    for dead in 0..3 {
        for job_count in 1.. {
            let mut simulation = Simulation::new(job_count, 3);
            simulation.keep_small_directories();
            let has_ended = simulation.ends_within_jobs(job_count, |it| it.granted_count() > 0);
            simulation.cut_power_and_lose(&[dead]);
            let count = (0..3).filter(|slot| *slot != dead && simulation.has_log(*slot)).count();
            member_counts[count] += 1;
            if count == 0 {
                simulation.start(dead);
            }
            simulation.serves_within(SERVING_MICROSECONDS_MAX);
            assert!(simulation.try_key().is_some());
            simulation.check_records();
            if has_ended {
                break;
            }
        }
    }
    assert!(!member_counts.contains(&0), "a case is not met: {member_counts:?}");
}
