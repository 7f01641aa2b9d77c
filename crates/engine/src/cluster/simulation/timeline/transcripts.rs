//! Three short timelines that show how a cluster works. They are kept in `snapshots`.

use super::{Timeline, tell};
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::release;

/// Long enough for a bootstrap, an election or a replacement.
const STEP_MICROSECONDS: u64 = 3_000_000;

/// Starts a cluster and lets `happen` act on it while a lock is held. `happen` is passed the
/// leader's slot.
fn check_transcript(name: &str, happen: impl FnOnce(&mut Simulation, u8)) {
    let timeline = Timeline::new(Some(String::new()));
    let mut simulation = Simulation::new(1, 3);
    simulation.is_closing = true;
    simulation.keep_directories(0..3);
    simulation.begin_timeline(timeline.clone());
    simulation.run(STEP_MICROSECONDS);

    let leader = simulation.leader().expect("a leader");
    let token = simulation.try_key().expect("is free");
    tell!(simulation, Client, "a client gets a lock from slot {leader}: token {}", token.get());

    happen(&mut simulation, leader);
    simulation.run(STEP_MICROSECONDS);

    let leader = simulation.leader().expect("a leader");
    simulation.confirm(&release(1, token));
    tell!(simulation, Client, "the lock has survived, and the client releases it at slot {leader}");

    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!(name, timeline.text());
    });
}

#[test]
fn an_election() {
    check_transcript("election", |simulation, leader| {
        tell!(simulation, Run, "the leader will hang, so the others time out and elect a new one");
        tell!(simulation, Run, "a candidate only starts a new term once it has won a pre-vote");
        simulation.pause_for(leader, 2_000_000);
    });
}

#[test]
fn a_replacement() {
    check_transcript("replacement", |simulation, _| {
        tell!(simulation, Run, "a follower will lose its log, so it has to join as a new member");
        let follower = simulation.a_follower();
        simulation.lose_directory(follower);
        simulation.crash(follower);
    });
}

#[test]
fn a_hand_over() {
    check_transcript("hand_over", |simulation, leader| {
        tell!(simulation, Run, "the leader will pick a successor, so nobody waits for a timeout");
        simulation.stop(leader);
    });
}
