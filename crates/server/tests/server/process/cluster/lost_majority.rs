//! What nodes tell their operator after a crash of the majority.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::advice::assert_steps;
use crate::process::rig::{Ended, run};

const START_ALL: &str = "start every node that is not running, with its own TICKETING_STATE_DIR";

fn begin_again(cluster: &Cluster, slot: usize, directory_of: usize) -> Ended {
    let directory = cluster.directory(directory_of).to_str().expect("text").to_owned();
    let mut settings = cluster.settings(slot);
    settings.push(("TICKETING_STATE_DIR", directory));
    run(&["cluster", "begin-again"], &settings)
}

#[test]
fn a_node_without_a_majority_says_what_to_start() {
    let mut cluster = Cluster::with_directories();
    cluster.nodes[0] = None;
    cluster.nodes[1] = None;
    // It cannot know whether the others serve without it.
    let own_view = "a majority of the nodes is missing, as far as this node can tell";
    cluster.waits_for(2, &[own_view, "no answer from slots 0 and 1", START_ALL]);
}

#[test]
fn after_the_loss_of_most_directories_only_the_command_begins_again() {
    let mut cluster = Cluster::with_directories();
    cluster.leader().1.take(1, "held", 8);
    for slot in 0..2 {
        cluster.nodes[slot] = None;
        std::fs::remove_dir_all(cluster.directory(slot)).expect("ours");
    }
    (0..2).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| cluster.waits_for(slot, &["cluster begin-again"]));
    let refused = begin_again(&cluster, 2, 2);
    assert!(!refused.status.success() && refused.errors.contains("stop that server"));

    cluster.stop_all();
    let refused = begin_again(&cluster, 0, 2);
    assert!(!refused.status.success() && refused.errors.contains("belongs to slot 2"));
    let refused = run(&["cluster", "begin-again"], &cluster.settings(0));
    assert!(!refused.status.success() && refused.errors.contains("TICKETING_STATE_DIR: not set"));
    assert_steps(&refused.errors, &["with --state-dir", "stop them all", "old leases"]);
    for slot in 0..NODE_COUNT {
        let done = begin_again(&cluster, slot, slot);
        assert!(done.status.success(), "{}", done.errors);
        assert!(done.output.contains("Risk:") && done.output.contains("282 s"), "{}", done.output);
    }
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    for slot in 0..NODE_COUNT {
        cluster.waits_for(slot, &["the leases from before a crash"]);
        let locks = run(&["locks", "--json"], &cluster.settings(slot));
        assert!(!locks.status.success() && locks.output.is_empty(), "{}", locks.output);
        cluster.wait_for_log(slot, &["WARN", "starting over", "from before a crash"]);
    }
}

#[test]
fn the_manual_says_what_the_nodes_say_while_one_keeps_its_log_beside_permits() {
    const REMEDY: &str = "the cluster begins again once all nodes run without their old logs";
    let mut cluster = Cluster::with_directories();
    cluster.stop_all();
    (0..2).for_each(|slot| assert!(begin_again(&cluster, slot, slot).status.success()));
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| cluster.waits_for(slot, &[REMEDY]));
    assert!(include_str!("../../../../../../docs/src/runbooks.md").contains(REMEDY));

    cluster.nodes[2] = None;
    assert!(begin_again(&cluster, 2, 2).status.success());
    cluster.start_with_directory(2);
    (0..NODE_COUNT).for_each(|slot| cluster.waits_for(slot, &["the leases from before a crash"]));
}

#[test]
fn after_a_crash_without_directories_every_node_says_that_the_identity_is_over() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.start(slot, &[])));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    cluster.nodes[0] = None;
    cluster.nodes[1] = None;
    cluster.waits_for(2, &["no answer from slots 0 and 1", "cannot recover without state"]);
    (0..2).for_each(|slot| drop(cluster.start(slot, &[])));
    for slot in 0..NODE_COUNT {
        cluster.waits_for(slot, &["have no state directory", "this identity is over"]);
    }
    let status = run(&["status"], &cluster.settings(0)).output;
    assert_steps(&status, &["mounted", "identity is over", "stop all", "282 s", "cluster new"]);
}
