//! Leaders that are slow, far away or out of their clients' reach, and those that only seem so.

use crate::cluster::node::Node;
use crate::cluster::simulation::faults::severed::NOTICE_MICROSECONDS_MAX;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::KEY;
use crate::requests::Engine;
use crate::requests::tests::{acquire, renew};
use ticketing_lock_core::Instant;

const SECOND: u64 = 1_000_000;
const FAST_SYNC: u64 = 2_000;
const SLOW_SYNC: u64 = 200_000;
/// One way to another region.
const FAR: u64 = 40_000;
/// Idle clients that are connected to every node, as the official ones are.
const BYSTANDER_COUNT: usize = 60;

impl Simulation {
    /// A serving cluster whose disks and links are all alike.
    pub(super) fn even(seed: u64, slot_count: u8) -> Self {
        let mut simulation = Self::new(seed, slot_count);
        simulation.keep_directories(0..slot_count);
        for slot in 0..slot_count {
            let disk = simulation.disk(slot);
            (disk.latency_max, disk.sizes.piece_bytes) = (FAST_SYNC, 1 << 16);
            disk.sizes.log_bytes = 1 << 20;
        }
        simulation.crash_together(0..slot_count);
        simulation.world.level_links();
        (0..slot_count).for_each(|slot| simulation.add_bystanders(slot, BYSTANDER_COUNT));
        simulation.run(2 * SECOND);
        simulation
    }

    fn add_bystanders(&mut self, slot: u8, count: usize) {
        (0..count).for_each(|_| _ = self.connect_to(slot));
    }

    /// The leader and two followers.
    pub(super) fn roles(&self) -> [u8; 3] {
        let leader = self.leader().expect("a leader");
        [0, 1, 2].map(|distance| (leader + distance) % self.all_slots().end)
    }

    pub(super) fn tell(&mut self, slot: u8, call: impl FnOnce(&mut Engine<Node>, Instant)) {
        let incarnation = self.running(slot).expect("runs").incarnation;
        self.with(slot, incarnation, |process, now| call(&mut process.engine, now));
    }

    /// Returns the next leader, once it serves.
    #[track_caller]
    fn moves_within(&mut self, time: u64) -> u8 {
        let (first, end) = (self.leader(), self.world.now + time);
        while self.leader() == first {
            self.run(1_000);
            assert!(self.world.now < end, "seed {}: the leader stays", self.seed);
        }
        self.serves_within(end - self.world.now);
        self.roles()[0]
    }

    #[track_caller]
    fn stays_for(&mut self, time: u64) {
        let term = self.term();
        self.run(time);
        assert_eq!(self.term(), term, "seed {}: the leadership has moved", self.seed);
    }

    /// How often the node has stepped down because it was unreachable, and because it was slow.
    fn step_down_counts(&self, slot: u8) -> [u64; 2] {
        let process = self.running(slot).expect("runs");
        let all = process.engine.status(process.local(self.world.now)).step_downs;
        [all.unreachable_count, all.slow_count]
    }

    pub(super) fn ask_to_step_down(&mut self) -> u8 {
        self.tell(self.roles()[0], |engine, now| assert!(engine.step_down(now)));
        self.moves_within(SECOND)
    }
}

#[test]
fn a_leader_that_no_client_reaches_gives_way() {
    for (seed, slot_count) in (0..).zip([3, 3, 5]) {
        let mut simulation = Simulation::even(seed, slot_count);
        let [leader, ..] = simulation.roles();
        simulation.wall_off(leader);
        // The clients only turn to the followers once they notice the firewall.
        simulation.moves_within(NOTICE_MICROSECONDS_MAX + 3 * SECOND);
        let granted_count = simulation.granted_count();
        simulation.stays_for(5 * SECOND);
        assert!(simulation.granted_count() > granted_count);
        assert_eq!(simulation.step_down_counts(leader), [1, 0]);
        simulation.check_records();
    }
}

#[test]
fn the_fastest_node_does_not_lead_again_until_a_client_reaches_it() {
    let mut simulation = Simulation::even(1, 3);
    let [leader, second, third] = simulation.roles();
    simulation.wall_off(leader);
    simulation.moves_within(3 * SECOND);
    [second, third].into_iter().for_each(|slot| simulation.disk(slot).latency_max = SLOW_SYNC);
    simulation.stays_for(15 * SECOND);
    simulation.add_bystanders(leader, 1);
    assert_eq!(simulation.moves_within(10 * SECOND), leader);
}

#[test]
fn a_leader_stays_while_one_client_reaches_it() {
    let mut simulation = Simulation::even(2, 3);
    let [leader, ..] = simulation.roles();
    let session = simulation.connect_to(leader);
    simulation.wall_off(leader);
    for number in 1..8 {
        let _ = simulation.turn_of(leader, session, &acquire(number, 0, 1, "key"));
        simulation.stays_for(SECOND);
    }
}

#[test]
fn a_quiet_leader_gives_way_to_its_own_holder_but_not_to_a_stray_client() {
    for is_holder in [false, true] {
        let mut simulation = Simulation::even(2, 3);
        simulation.finish_clients();
        let [leader, follower, _] = simulation.roles();
        let (token, session) =
            (simulation.try_key().expect("free"), simulation.connect_to(follower));
        let frame = if is_holder { renew(1, token, KEY) } else { acquire(1, 0, 1, KEY) };
        for _ in 0..30 {
            let _ = simulation.turn_of(follower, session, &frame);
            simulation.run(SECOND / 10);
        }
        assert_eq!(simulation.leader(), Some(if is_holder { follower } else { leader }));
    }
}

#[test]
fn a_leader_with_a_slow_disk_gives_way_without_a_failed_call() {
    for (seed, sync) in (0..).zip([100_000, SLOW_SYNC, 450_000]) {
        let mut simulation = Simulation::even(seed, 3);
        let ([leader, ..], before) = (simulation.roles(), simulation.indeterminate_count());
        simulation.disk(leader).latency_max = sync;
        simulation.moves_within(10 * SECOND);
        simulation.stays_for(5 * SECOND);
        assert_eq!(simulation.step_down_counts(leader), [0, 1]);
        assert_eq!(simulation.indeterminate_count(), before);
        simulation.check_records();
    }
}

#[test]
fn a_far_leader_gives_way_even_if_it_is_idle() {
    for (seed, (slot_count, is_idle)) in (0..).zip([(3, false), (3, true), (5, false)]) {
        let mut simulation = Simulation::even(seed, slot_count);
        simulation.is_closing = is_idle;
        let [leader, ..] = simulation.roles();
        simulation.world.remoteness[usize::from(leader)] = FAR;
        simulation.moves_within(10 * SECOND);
        simulation.stays_for(12 * SECOND);
        assert_ne!(simulation.ask_to_step_down(), leader);
    }
}

#[test]
fn a_hand_over_passes_over_a_hanging_disk_even_for_the_previous_leader() {
    for (seed, hung_time) in (0..6).zip([0, SECOND / 2, 2 * SECOND].into_iter().cycle()) {
        let mut simulation = Simulation::even(seed, 3);
        let [first, ..] = simulation.roles();
        let second = simulation.ask_to_step_down();
        simulation.run(SECOND);
        simulation.hang(3 - first - second, 60 * SECOND);
        simulation.run(hung_time);
        match seed % 2 {
            0 => simulation.tell(second, |engine, now| assert!(engine.step_down(now))),
            _ => _ = simulation.begin_hand_over(second),
        }
        assert_eq!(simulation.moves_within(SECOND / 5), first, "seed {seed}");
    }
}

/// Lets the last of these nodes differ in its settings, or have fewer clients than the others.
fn spoil(simulation: &mut Simulation, [leader, good, bad]: [u8; 3], by_settings: bool) {
    for (slot, is_bad) in [(leader, false), (good, false), (bad, true)] {
        if by_settings {
            // The setting in the middle makes no difference to clients.
            let (numbers, client_facing) =
                (vec![0, slot.into(), is_bad.into()], vec![true, false, true]);
            simulation.tell(slot, |engine, _| engine.set_compared_settings(numbers, client_facing));
        } else if !is_bad {
            simulation.add_bystanders(slot, BYSTANDER_COUNT / 2);
        }
    }
    simulation.run(SECOND);
}

#[test]
fn a_hand_over_waits_for_the_node_that_suits_the_clients() {
    for by_settings in [false, true] {
        let mut simulation = Simulation::even(3, 3);
        let roles @ [_, good, _] = simulation.roles();
        simulation.disk(good).latency_max = 30_000;
        spoil(&mut simulation, roles, by_settings);
        assert_eq!(simulation.ask_to_step_down(), good);
    }
}

#[test]
fn among_equal_followers_the_one_with_most_connections_succeeds() {
    for (seed, place) in [(0, 1), (0, 2), (1, 1), (1, 2)] {
        let mut simulation = Simulation::even(seed, 3);
        let roles = simulation.roles();
        // Too few for the other follower to count as out of reach.
        simulation.add_bystanders(roles[place], BYSTANDER_COUNT / 15);
        simulation.disk(roles[0]).latency_max = SLOW_SYNC;
        assert_eq!(simulation.moves_within(10 * SECOND), roles[place], "seed {seed}");
    }
}

#[test]
fn one_more_connection_decides_a_planned_stop_without_delaying_it() {
    for place in [1, 2] {
        let mut simulation = Simulation::even(3, 3);
        simulation.finish_clients();
        let roles = simulation.roles();
        for slot in roles {
            let count = simulation.running(slot).expect("runs").engine.counters().sessions;
            simulation.add_bystanders(slot, BYSTANDER_COUNT * 3 / 2 - count);
        }
        simulation.add_bystanders(roles[place], 1);
        simulation.run(SECOND);
        _ = simulation.begin_hand_over(roles[0]);
        assert_eq!(simulation.moves_within(SECOND / 20), roles[place]);
    }
}

#[test]
fn a_slow_leader_stays_if_the_only_fast_node_does_not_suit_the_clients() {
    for by_settings in [false, true] {
        let mut simulation = Simulation::even(4, 3);
        let roles @ [leader, good, _] = simulation.roles();
        spoil(&mut simulation, roles, by_settings);
        [leader, good].into_iter().for_each(|slot| simulation.disk(slot).latency_max = SLOW_SYNC);
        simulation.stays_for(12 * SECOND);
        simulation.disk(good).latency_max = FAST_SYNC;
        assert_eq!(simulation.moves_within(10 * SECOND), good);
    }
}

#[test]
fn speed_does_not_undo_the_step_down_of_an_operator() {
    let mut simulation = Simulation::even(5, 3);
    let [_, second, third] = simulation.roles();
    simulation.ask_to_step_down();
    [second, third].into_iter().for_each(|slot| simulation.disk(slot).latency_max = SLOW_SYNC);
    simulation.stays_for(90 * SECOND);
}

#[test]
fn moves_for_speed_are_a_minute_apart_but_an_outage_does_not_wait() {
    let mut simulation = Simulation::even(6, 3);
    let mut leader = simulation.roles()[0];
    for pause in [0, 50 * SECOND] {
        simulation.disk(leader).latency_max = SLOW_SYNC;
        simulation.stays_for(pause);
        let next = simulation.moves_within(20 * SECOND);
        simulation.disk(leader).latency_max = FAST_SYNC;
        leader = next;
    }
    simulation.stays_for(SECOND);
    simulation.wall_off(leader);
    simulation.moves_within(3 * SECOND);
}

#[test]
fn nodes_that_are_equally_slow_or_far_keep_their_leader() {
    for (seed, is_idle) in (0..).zip([false, true]) {
        let mut simulation = Simulation::even(seed, 3);
        simulation.is_closing = is_idle;
        for (sync, distance) in [(SLOW_SYNC, 0), (FAST_SYNC, FAR), (SLOW_SYNC, FAR), (FAST_SYNC, 0)]
        {
            (0..3).for_each(|slot| simulation.disk(slot).latency_max = sync);
            simulation.world.distance = distance;
            simulation.stays_for(20 * SECOND);
        }
    }
}

#[test]
fn single_slow_syncs_short_pauses_and_an_idle_disk_move_nothing() {
    let mut simulation = Simulation::even(7, 3);
    let [leader, ..] = simulation.roles();
    for _ in 0..8 {
        simulation.hang(leader, 400_000);
        simulation.stays_for(SECOND);
        simulation.pause_for(leader, 300_000);
        simulation.stays_for(SECOND);
    }
    simulation.disk(leader).latency_max = SLOW_SYNC;
    simulation.stays_for(2 * SECOND);
    simulation.disk(leader).latency_max = FAST_SYNC;
    simulation.finish_clients();
    simulation.disk(leader).latency_max = SLOW_SYNC;
    simulation.stays_for(40 * SECOND);
}

#[test]
fn a_leader_whose_own_load_delays_its_messages_stays() {
    let mut simulation = Simulation::even(8, 3);
    let [leader, ..] = simulation.roles();
    let (session, key) = (simulation.connect_to(leader), "k".repeat(128));
    simulation.world.remoteness[usize::from(leader)] = FAR;
    for round in 0..200 {
        let frames = (1..=80).flat_map(|number| acquire(100 * round + number, 0, 1, &key));
        let _ = simulation.turn_of(leader, session, &frames.collect::<Vec<_>>());
        simulation.stays_for(50_000);
    }
}

#[test]
fn a_bad_leader_stays_if_the_setting_is_off_and_during_a_drain() {
    for is_draining in [false, true] {
        let mut simulation = Simulation::even(9, 3);
        let [leader, ..] = simulation.roles();
        simulation.tell(leader, |engine, now| match is_draining {
            true => engine.set_draining(true, now),
            false => engine.allow_auto_step_down(false),
        });
        simulation.wall_off(leader);
        simulation.world.remoteness[usize::from(leader)] = FAR;
        simulation.stays_for(12 * SECOND);
    }
}
