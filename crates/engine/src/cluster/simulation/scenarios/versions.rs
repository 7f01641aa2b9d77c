//! The agreement on a protocol version, tried with a future version that adds nothing.

use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::conditions::NEXT_VERSION;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::peer::version::Version;

/// Replaces the slot's process, and returns the leader's version and the slots it calls outdated.
fn replace(simulation: &mut Simulation, slot: u8) -> (Version, Vec<u8>) {
    simulation.stop_at_once(slot);
    simulation.start(slot);
    simulation.run(START_MICROSECONDS);

    let leader = simulation.leader().and_then(|slot| simulation.running(slot)).expect("a leader");
    let status = leader.engine.status(leader.local(simulation.world.now));
    (leader.view().replica.version(), status.outdated)
}

#[test]
fn a_cluster_uses_a_version_once_all_members_know_it_and_then_admits_no_older_process() {
    let mut simulation = Simulation::new(8, 3);
    simulation.run(START_MICROSECONDS / 4);

    simulation.conditions.final_version = NEXT_VERSION;
    assert_eq!(replace(&mut simulation, 0), (Version::NEWEST, vec![]));
    assert_eq!(replace(&mut simulation, 1), (Version::NEWEST, vec![]));
    assert_eq!(replace(&mut simulation, 2), (NEXT_VERSION, vec![]));

    simulation.conditions.final_version = Version::NEWEST;
    assert_eq!(replace(&mut simulation, 2), (NEXT_VERSION, vec![2]));
    assert_eq!(simulation.running(2).expect("runs").engine.member(), None);
}
