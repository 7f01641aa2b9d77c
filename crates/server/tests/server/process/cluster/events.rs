//! The log lines about changes of the leader and of the members.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::run;
use crate::support::PATIENCE;

const PREFIX: &str = "INFO ticketing_server::net::peers: ";

fn term(cluster: &Cluster, slot: usize) -> String {
    cluster.status(slot).expect("it answers").value("term").expect("a member").to_owned()
}

/// Makes the leader step down, and returns the slots of the old and the new leader.
fn step_down(cluster: &Cluster) -> (usize, usize) {
    let old = cluster.leader().0;
    let ended = run(&["step-down"], &cluster.settings(old));
    assert!(ended.status.success(), "{}", ended.errors);
    (old, cluster.leader().0)
}

#[test]
fn eight_quick_step_downs_leave_eight_leader_lines() {
    let mut cluster = Cluster::with_directories();
    let first = cluster.leader().0;
    let mut terms = vec![(first, term(&cluster, first), "elected".to_owned())];
    for _ in 0..8 {
        let (old, new) = step_down(&cluster);
        terms.push((new, term(&cluster, new), format!("handed over by slot {old}")));
    }
    cluster.stop_all();

    for (slot, term, how) in terms {
        let state = format!("leader (slot {slot} generation 1), term {term}, leader slot {slot}");
        let log = cluster.log(slot);
        assert_eq!(log.matches(&state).count(), 1, "{state}\n{log}");
        assert!(log.contains(&format!("{PREFIX}{state}; {how}\n")), "{state}; {how}\n{log}");
    }
}

#[test]
fn problems_are_not_sampled_in_the_middle_of_a_change_of_leader() {
    let mut cluster = Cluster::with_directories();
    let old = cluster.leader().0;
    let (missing, new) = ((old + 1) % NODE_COUNT, (old + 2) % NODE_COUNT);
    cluster.nodes[missing] = None;
    cluster.wait_for_log(new, &["missing slot"]);

    let ended = run(&["step-down"], &cluster.settings(old));
    assert!(ended.status.success(), "{}", ended.errors);
    cluster.wait_for_log(new, &[&format!("leader slot {new}; missing slot {missing}")]);
    let log = cluster.log(new);
    assert!(log.contains(&format!("; handed over by slot {old}\n")), "{log}");
}

#[test]
fn a_flapping_cluster_logs_its_final_state_and_how_much_it_has_skipped() {
    const STEP_DOWN_COUNT: usize = 50;
    let mut cluster = Cluster::with_directories();
    let leaders: Vec<_> = (0..STEP_DOWN_COUNT).map(|_| step_down(&cluster).1).collect();
    let leader = leaders[STEP_DOWN_COUNT - 1];
    let follower = (leader + 1) % NODE_COUNT;
    let state = format!("term {}, leader slot {leader}", term(&cluster, leader));
    cluster.wait_for_log(follower, &[&state]);
    cluster.stop_all();

    let log = cluster.log(follower);
    assert!(log.contains(" skipped="), "{log}");
    assert!(log.matches("leader slot").count() < 2 * STEP_DOWN_COUNT, "{log}");
}

#[test]
fn every_node_logs_a_replacement_once() {
    const CHANGED: &str = "the members have changed";
    let mut cluster = Cluster::with_directories();
    cluster.start(2, &[]);
    cluster.wait_for_log(2, &[CHANGED, "in a snapshot", "slot 0 generation 1"]);
    for slot in 0..NODE_COUNT {
        cluster.wait_for_log(slot, &[PREFIX, CHANGED, "is complete", "slot 2 generation 2"]);
    }

    cluster.leader().1.take(1, "k", 1);
    cluster.take(0).and_then(|node| node.stop(PATIENCE)).expect("it exits");
    cluster.start_with_directory(0);
    cluster.ready(0);
    cluster.stop_all();
    for change in ["has joined as a learner", "is replacing slot 2 generation 1"] {
        let log = cluster.log(0);
        let line = format!("{CHANGED}: slot 2 generation 2 {change}");
        assert_eq!(log.matches(&line).count(), 1, "{log}");
    }
}
