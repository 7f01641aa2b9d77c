//! Nodes that are far from each other.

use crate::cluster::Cluster;
use std::time::Duration;

/// Time until there is a leader.
const START_MICROSECONDS: u64 = 5_000_000;
/// Far nodes elect a leader and admit a new process in so many round trips more than the time that
/// `leader_gap` gives them.
const SETTLING_ROUND_TRIPS: u64 = 16;
/// A new process is admitted in this time, and in those round trips.
const ADMISSION_MICROSECONDS: u64 = 1_000_000;
/// Time between two losses of packets.
const LOSS_MICROSECONDS: u64 = 1_500_000;

impl Cluster {
    /// Places the nodes so far from each other that a message and its answer take this long.
    fn at_distance(seed: u64, slot_count: u8, round_trip: u64) -> Self {
        let mut cluster = Self::new(seed, slot_count);
        cluster.world.distance = round_trip / 2;
        cluster.set_round_trip(round_trip);
        cluster
    }

    fn set_round_trip(&mut self, round_trip: u64) {
        for process in self.slots.iter_mut().flatten() {
            let log = process.log.as_mut().expect("a member");
            log.set_round_trip(Duration::from_micros(round_trip));
        }
    }

    /// Returns the number of elections while nothing from the leader arrives for this long, again
    /// and again.
    fn elections_after_losses(&mut self, silence: u64) -> u64 {
        self.run(START_MICROSECONDS);
        let leader = self.leader().expect("a leader");
        let term = |cluster: &mut Self| cluster.live(leader).log.as_ref().expect("leads").term();
        let before = term(self);
        for _ in 0..20 {
            for peer in (0..self.slots.len() as u8).filter(|peer| *peer != leader) {
                self.world.stall(leader, peer, silence);
            }
            self.run(LOSS_MICROSECONDS);
        }
        term(self) - before
    }
}

/// The median and the longest time without progress after a leader has crashed.
fn gaps(slot_count: u8, round_trip: u64, notice: bool) -> (u64, u64) {
    let gap = |seed| {
        let mut cluster = Cluster::at_distance(seed, slot_count, round_trip);
        cluster.run(SETTLING_ROUND_TRIPS * round_trip);
        // Nodes that have joined later have a place in the order of succession too.
        cluster.leader_gap(notice);
        cluster.run(ADMISSION_MICROSECONDS + SETTLING_ROUND_TRIPS * round_trip);
        cluster.set_round_trip(round_trip);
        cluster.leader_gap(notice)
    };
    let mut gaps: Vec<u64> = (0..40).map(gap).collect();
    gaps.sort_unstable();
    (gaps[20], gaps[39])
}

#[test]
fn a_dead_leader_is_replaced_in_a_few_round_trips() {
    for (slot_count, round_trip) in [(3, 2_000), (3, 100_000), (5, 100_000), (3, 250_000)] {
        let (median, longest) = gaps(slot_count, round_trip, true);
        assert!(median < 60_000 + 5 * round_trip, "median {median} us at {round_trip} us");
        assert!(longest < 400_000 + 10 * round_trip, "longest {longest} us at {round_trip} us");
    }
}

#[test]
fn a_silent_leader_is_replaced_after_a_timeout_that_follows_the_round_trip() {
    for (slot_count, round_trip) in [(3, 2_000), (3, 100_000), (5, 100_000), (3, 250_000)] {
        let (median, longest) = gaps(slot_count, round_trip, false);
        assert!(median < 700_000 + 7 * round_trip, "median {median} us at {round_trip} us");
        assert!(longest < 900_000 + 14 * round_trip, "longest {longest} us at {round_trip} us");
    }
}

#[test]
fn lost_packets_do_not_start_elections() {
    // A packet that is lost twice arrives after about three timeouts of the kernel, each a round
    // trip and 0.2 s, if nothing follows it.
    for (round_trip, silence) in [(0, 400_000), (100_000, 580_000), (250_000, 850_000)] {
        for seed in 0..5 {
            let mut cluster = Cluster::at_distance(seed, 3, round_trip);
            let elections = cluster.elections_after_losses(silence);
            assert_eq!(elections, 0, "seed {seed}, {round_trip} us");
        }
    }
}
