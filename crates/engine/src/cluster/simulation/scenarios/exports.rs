//! The table has one export at a time. So a snapshot for the disk and one for a peer take turns.

use crate::cluster::disk::journal::Journal;
use crate::cluster::disk::simulated::Directory;
use crate::cluster::disk::{SavedMember, Sizes};
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::peer::ids::GroupId;
use crate::peer::message::EpochStart;
use crate::peer::version::Version;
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
    simulation.slots[slot].as_mut().expect("leads").member_mut().log.pin();
    replace_a_follower(&mut simulation);
    let exports = |it: &mut Simulation| it.log_of(leader).has_snapshot_for_peer();
    assert!(!simulation.run_until(exports));
    simulation.slots[slot].as_mut().expect("leads").member_mut().log.unpin();
    assert!(simulation.run_until(exports));
}

#[test]
fn a_snapshot_for_the_disk_waits_for_the_one_for_a_peer() {
    let (mut simulation, leader) = with_compacted_log();
    replace_a_follower(&mut simulation);
    assert!(simulation.run_until(|it| it.log_of(leader).has_snapshot_for_peer()));
    let (node, now) = (simulation.log_of(leader).id(), Instant::from_nanos(0));
    let mut journal = Journal::new(leader, Version::NEWEST, Sizes::USUAL, 0);
    journal.bootstrap(
        SavedMember { group: GroupId(1), node, epoch_start: EpochStart::default() },
        now,
    );
    let mut exports = |simulation: &mut Simulation| {
        let member = simulation.slots[usize::from(leader)].as_mut().expect("leads").member_mut();
        (0..4).for_each(|_| journal.tick(Some(member), now));
        journal.has_job(None)
    };
    assert!(!exports(&mut simulation));
    assert!(simulation.run_until(|it| !it.log_of(leader).has_snapshot_for_peer()));
    assert!(exports(&mut simulation));
}

/// The receiver stands still, so the transfer does not end.
#[test]
fn the_directory_of_a_leader_stays_small_and_in_place_during_a_slow_transfer() {
    let mut simulation = Simulation::with_log_size(1, 1 << 20);
    let (leader, slot) = (simulation.leader().expect("a leader"), simulation.a_follower());
    let size_bytes = |it: &mut Simulation| it.disk(leader).files.directory().size_bytes();
    let before = size_bytes(&mut simulation);
    simulation.restart_with(slot, Directory::default());
    assert!(simulation.run_until(|it| it.log_of(leader).has_snapshot_for_peer()));
    simulation.pause_for(slot, 4 * START_MICROSECONDS);
    simulation.run(2 * START_MICROSECONDS);
    assert!(size_bytes(&mut simulation) < before + (1 << 16), "it has grown");
    simulation.lose_directory(leader);
    simulation.run(3 * START_MICROSECONDS / 2);
    assert!(simulation.has_log(leader) && simulation.log_of(leader).has_snapshot_for_peer());
    simulation.heal_and_check();
}
