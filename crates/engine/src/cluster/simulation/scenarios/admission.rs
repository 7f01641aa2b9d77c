//! Two processes that claim the same slot.

use crate::cluster::node::view::send_admitted;
use crate::cluster::simulation::faults::MISCONFIGURED;
use crate::cluster::simulation::world::Simulation;
use crate::marks::reached::{Mark, assert_reached};
use crate::peer::hello::PeerProcess;
use crate::peer::ids::Incarnation;
use crate::peer::message::{EpochStart, FreshStatus, PeerMessage, PeerStatus};
use crate::peer::version::Version;
use ticketing_raft_log::NodeId;
use ticketing_test_models::network::LinkState;

/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// Time until a new process has joined.
const JOIN_MICROSECONDS: u64 = 3_000_000;
/// Time until all nodes follow a leader that serves.
const SETTLING_MICROSECONDS: u64 = 1_000_000;

impl Simulation {
    /// The node id of the process in a slot, if it is a member.
    fn member_in(&self, slot: u8) -> Option<NodeId> {
        let process = self.slots[usize::from(slot)].as_ref()?;
        process.view().bootstrap.member().map(|(_, node)| node)
    }

    /// Whether the leader trusts the current process of a slot.
    fn is_linked(&self, leader: u8, slot: u8) -> bool {
        let process = self.slots[usize::from(leader)].as_ref().expect("leads");
        process.view().bootstrap.incarnation_of(slot)
            == self.slots[usize::from(slot)].as_ref().map(|process| process.incarnation)
    }

    /// The leader receives a Join from the misconfigured process.
    fn join_from_misconfigured(&mut self, leader: u8, slot: u8) {
        self.receive_from_misconfigured(leader, slot, PeerMessage::Join);
    }

    /// A node receives a message from the misconfigured process, which claims this slot.
    pub(crate) fn receive_from_misconfigured(&mut self, node: u8, slot: u8, message: PeerMessage) {
        let incarnation = self.slots[usize::from(node)].as_ref().expect("lives").incarnation;
        self.with(node, incarnation, |process, now| {
            process.engine.peer_connected(slot, MISCONFIGURED);
            let taken = process.engine.peer_message(slot, MISCONFIGURED, message, now);
            taken.expect("not a protocol violation");
        });
    }

    fn is_voter(&self, slot: u8) -> bool {
        let process = self.slots[usize::from(slot)].as_ref().expect("lives");
        let log = process.view().log;
        log.is_some_and(|log| log.membership().is_voter(log.id()))
    }

    fn is_admitted(&self, leader: u8, incarnation: Incarnation) -> bool {
        let process = self.slots[usize::from(leader)].as_ref().expect("leads");
        let leadership = process.view().leadership;
        leadership.is_some_and(|leadership| leadership.admissions().node_of(incarnation).is_some())
    }
}

/// A process of the current version.
fn current(incarnation: Incarnation) -> PeerProcess {
    PeerProcess { incarnation, version: Version::NEWEST }
}

/// A cluster in which a follower has been restarted and has not asked for admission yet. Returns
/// the leader and the follower's slot too.
fn restart_follower(seed: u64) -> (Simulation, u8, u8) {
    let mut simulation = Simulation::new(seed, 3);
    simulation.run(START_MICROSECONDS);
    let leader = simulation.leader().expect("a leader");
    let slot = (leader + 1) % 3;
    simulation.crash(slot);
    // Run until the links are open. The first Join is then in flight.
    while !simulation.is_linked(leader, slot) {
        simulation.run(1_000);
    }
    assert_eq!(simulation.member_in(slot), None);
    (simulation, leader, slot)
}

/// Checks that the cluster bootstraps although the misconfigured process sends this message.
fn bootstraps_despite(to: u8, slot: u8, message: &PeerMessage) {
    for seed in 0..10 {
        for is_linked_before in [false, true] {
            let mut simulation = Simulation::new(seed, 3);
            while is_linked_before && !simulation.is_linked(to, slot) {
                simulation.run(1_000);
            }
            // Repeat the message, and close the connection during the bootstrap.
            for _ in 0..10 {
                simulation.receive_from_misconfigured(to, slot, message.clone());
                simulation.run(30_000);
            }
            let own = simulation.slots[usize::from(to)].as_ref().expect("lives").incarnation;
            simulation.with(to, own, |process, now| {
                process.engine.peer_closed(slot, MISCONFIGURED, now);
            });
            simulation.serves_within(START_MICROSECONDS);
            simulation.run(SETTLING_MICROSECONDS);
            assert!(simulation.leader().is_some(), "seed {seed}, linked {is_linked_before}");
            for slot in 0..3 {
                let first = NodeId::new(1, slot);
                assert_eq!(simulation.member_in(slot), first, "seed {seed}, slot {slot}");
            }
        }
    }
}

#[test]
fn a_misconfigured_process_does_not_prevent_bootstrap() {
    let fresh = PeerMessage::Status(PeerStatus::Fresh(FreshStatus {
        may_bootstrap: true,
        ..FreshStatus::default()
    }));
    let late = PeerMessage::Status(PeerStatus::Fresh(FreshStatus {
        may_bootstrap: false,
        ..FreshStatus::default()
    }));
    let prepare = PeerMessage::Prepare {
        round: MISCONFIGURED.0,
        incarnations: vec![MISCONFIGURED; 3],
        epoch_start: EpochStart::default(),
    };
    for message in [fresh, late, prepare] {
        bootstraps_despite(0, 1, &message);
        bootstraps_despite(1, 0, &message);
        bootstraps_despite(2, 1, &message);
    }
}

#[test]
fn only_the_linked_process_is_admitted() {
    for seed in 0..10 {
        let (mut simulation, leader, slot) = restart_follower(seed);
        simulation.join_from_misconfigured(leader, slot);
        simulation.run(JOIN_MICROSECONDS);
        assert!(!simulation.is_admitted(leader, MISCONFIGURED), "seed {seed}");
        let own = simulation.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        assert!(simulation.is_admitted(leader, own), "seed {seed}");
        assert_eq!(simulation.member_in(slot), NodeId::new(2, slot), "seed {seed}");
    }
}

#[test]
fn a_node_id_is_sent_only_to_the_process_it_was_admitted_for() {
    for seed in 0..10 {
        let (mut simulation, leader, slot) = restart_follower(seed);
        // The leader's link leads to the misconfigured process, which is admitted. Then the link
        // leads to the right process again.
        let incarnation =
            simulation.slots[usize::from(leader)].as_ref().expect("leads").incarnation;
        let own = simulation.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        simulation.with(leader, incarnation, |process, _| {
            process.engine.set_link(slot, Some(current(MISCONFIGURED)));
        });
        simulation.join_from_misconfigured(leader, slot);
        simulation.with(leader, incarnation, |process, _| {
            process.engine.set_link(slot, Some(current(own)));
        });
        simulation.run(JOIN_MICROSECONDS);
        simulation.join_from_misconfigured(leader, slot);
        simulation.run(JOIN_MICROSECONDS);
        let member = simulation.member_in(slot).expect("admitted in the end");
        assert!(
            member > NodeId::new(2, slot).expect("valid"),
            "seed {seed}: {member} is another's"
        );
    }
}

#[test]
fn a_process_admitted_by_two_leaders_takes_the_later_id() {
    for seed in 0..10 {
        let (mut simulation, first, slot) = restart_follower(seed);
        let second = 3 - first - slot;
        let own = simulation.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        let until_admitted = |simulation: &mut Simulation, leader| {
            while !simulation.is_admitted(leader, own) {
                simulation.run(100);
            }
        };
        until_admitted(&mut simulation, first);
        // The first leader's message is delayed, and meanwhile the second one takes over.
        simulation.world.set_link(first, slot, LinkState::Silent);
        assert_eq!(simulation.member_in(slot), None, "seed {seed}");
        simulation.begin_hand_over(first);
        until_admitted(&mut simulation, second);
        assert_eq!(simulation.member_in(slot), None, "seed {seed}");
        let leader = simulation.slots[usize::from(first)].as_ref().expect("lives");
        let (group, leader) = (leader.view().group, leader.incarnation);
        let node = NodeId::new(2, slot).expect("valid");
        simulation.with(slot, own, |process, now| {
            let late = PeerMessage::Admitted { group, node, token_floor: 0 };
            process.engine.peer_message(first, leader, late, now).expect("from an honest peer");
        });
        assert_eq!(simulation.member_in(slot), Some(node), "seed {seed}");
        simulation.run(JOIN_MICROSECONDS);
        assert_eq!(simulation.member_in(slot), NodeId::new(3, slot), "seed {seed}");
        assert!(simulation.is_voter(slot), "seed {seed}");
    }
}

/// The process no longer asks once it has an id, but an earlier Join may reach the next leader.
#[test]
fn a_learner_that_a_late_join_has_removed_is_admitted_again() {
    for seed in 0..10 {
        let (mut simulation, first, slot) = restart_follower(seed);
        let second = 3 - first - slot;
        let own = simulation.slots[usize::from(slot)].as_ref().expect("lives").incarnation;
        simulation.world.set_link(slot, second, LinkState::Silent);
        while simulation.member_in(slot).is_none() {
            simulation.run(100);
        }
        simulation.world.set_link(slot, first, LinkState::Silent);
        simulation.begin_hand_over(first);
        simulation.run(JOIN_MICROSECONDS);
        let leader = simulation.slots[usize::from(second)].as_ref().expect("lives").incarnation;
        simulation.with(second, leader, |process, now| {
            let taken = process.engine.peer_message(slot, own, PeerMessage::Join, now);
            taken.expect("from an honest peer");
        });
        simulation.run(SETTLING_MICROSECONDS);
        assert!(simulation.log_of(second).membership().learners.is_empty(), "seed {seed}");
        for peer in [first, second] {
            simulation.world.set_link(slot, peer, LinkState::Up);
        }
        simulation.run(JOIN_MICROSECONDS);
        assert_eq!(simulation.member_in(slot), NodeId::new(3, slot), "seed {seed}");
        assert!(simulation.is_voter(slot), "seed {seed}");
    }
    assert_reached(Mark::RemovedLearnerAdmitted);
}

/// The link may change while an admission waits for a majority.
#[test]
fn a_delayed_admission_is_not_sent_to_another_process() {
    let mut simulation = Simulation::new(0, 3);
    simulation.run(START_MICROSECONDS);
    let leader = simulation.leader().expect("a leader");
    let slot = (leader + 1) % 3;
    let node = NodeId::new(2, slot).expect("valid");
    let process = simulation.slots[usize::from(leader)].as_mut().expect("leads");
    let linked = process.view().bootstrap.linked_to(slot).expect("is linked");
    send_admitted(&mut process.engine.locks, MISCONFIGURED, node);
    assert_eq!(process.engine.frames_size_bytes(slot), 0, "a process is told another one's id");
    send_admitted(&mut process.engine.locks, linked, node);
    assert!(process.engine.frames_size_bytes(slot) > 0, "the linked process is not told its id");
}
