//! The table has one export at a time. So a snapshot for the disk and one for a peer take turns.

use crate::cluster::disk::journal::Journal;
use crate::cluster::disk::{Member, Sizes};
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::peer::hello::PEER_VERSION;
use crate::peer::message::Beginning;
use ticketing_lock_core::Instant;

/// Returns a cluster and its leader, which has dropped the beginning of its log.
fn with_compacted_log() -> (Simulation, u8) {
    let mut simulation = Simulation::new(0, 3);
    simulation.run(START_MICROSECONDS);
    let leader = simulation.leader().expect("a leader");
    simulation.flood(leader);
    simulation.run(START_MICROSECONDS / 4);
    (simulation, leader)
}

fn replace_a_follower(simulation: &mut Simulation) {
    let slot = simulation.a_follower();
    simulation.end(slot);
    simulation.start(slot);
}

#[test]
fn a_snapshot_for_a_peer_waits_for_the_one_for_the_disk() {
    let (mut simulation, leader) = with_compacted_log();
    let slot = usize::from(leader);
    simulation.slots[slot].as_mut().expect("leads").view_mut().log.expect("a member").pin();
    replace_a_follower(&mut simulation);
    let exports = |it: &mut Simulation| it.log_of(leader).has_snapshot_for_peer();
    assert!(!simulation.run_until(exports));
    simulation.slots[slot].as_mut().expect("leads").view_mut().log.expect("a member").unpin();
    assert!(simulation.run_until(exports));
}

#[test]
fn a_snapshot_for_the_disk_waits_for_the_one_for_a_peer() {
    let (mut simulation, leader) = with_compacted_log();
    replace_a_follower(&mut simulation);
    assert!(simulation.run_until(|it| it.log_of(leader).has_snapshot_for_peer()));
    let (node, now) = (simulation.log_of(leader).id(), Instant::from_nanos(0));
    let mut journal = Journal::new(leader, PEER_VERSION, Sizes::USUAL, 0);
    journal.found(Member { group: 1, node, beginning: Beginning::default() }, now);
    let mut exports = |simulation: &mut Simulation| {
        let mut view = simulation.slots[usize::from(leader)].as_mut().expect("leads").view_mut();
        (0..4).for_each(|_| journal.tick(view.log.as_deref_mut(), view.replica, now));
        journal.has_job(None)
    };
    assert!(!exports(&mut simulation));
    assert!(simulation.run_until(|it| !it.log_of(leader).has_snapshot_for_peer()));
    assert!(exports(&mut simulation));
}
