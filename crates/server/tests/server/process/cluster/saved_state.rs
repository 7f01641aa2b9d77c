//! Nodes that resume from their state directories.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::advice::assert_steps;
use crate::process::rig::run;
use std::fs;

#[test]
fn a_majority_that_was_killed_goes_on_with_all_locks() {
    let mut cluster = Cluster::with_directories();
    for absent in 0..NODE_COUNT {
        let token = cluster.leader().1.take(1, "held", 250);
        (0..NODE_COUNT).for_each(|slot| cluster.nodes[slot] = None);
        let others = (0..NODE_COUNT).filter(|slot| *slot != absent);
        others.clone().for_each(|slot| cluster.start_with_directory(slot));
        others.for_each(|slot| assert!(cluster.ready(slot).contains(&"generation 1".to_owned())));
        cluster.expect_held("held", token);
        cluster.start_with_directory(absent);
        cluster.ready(absent);
    }
}

#[test]
fn directories_can_be_copied_to_other_disks_while_their_nodes_are_stopped() {
    let mut cluster = Cluster::with_directories();
    let token = cluster.leader().1.take(1, "held", 250);
    cluster.stop_all();
    for slot in 0..NODE_COUNT {
        let (directory, old) = (cluster.directory(slot), cluster.path("old"));
        fs::rename(&directory, &old).expect("ours");
        fs::create_dir(&directory).expect("made");
        for file in fs::read_dir(&old).expect("readable").flatten() {
            fs::copy(file.path(), directory.join(file.file_name())).expect("copied");
        }
        fs::remove_dir_all(old).expect("ours");
    }
    cluster.start_all();
    cluster.expect_held("held", token);
}

#[test]
fn nodes_with_swapped_directories_keep_the_locks_and_say_what_to_do() {
    let mut cluster = Cluster::with_directories();
    let token = cluster.leader().1.take(1, "held", 250);
    cluster.stop_all();
    cluster.start_with_directory(2);
    for slot in 0..2 {
        let other = cluster.directory(1 - slot);
        cluster.start(slot, &[("TICKETING_STATE_DIR", other.to_str().expect("text"))]);
    }
    (0..2).for_each(|slot| cluster.waits_for(slot, &["with the slot that saved them"]));

    (0..2).for_each(|slot| cluster.nodes[slot] = None);
    cluster.start_all();
    cluster.expect_held("held", token);
}

#[test]
fn a_directory_of_another_slot_or_kind_of_server_is_named() {
    let mut cluster = Cluster::with_directories();
    cluster.stop_all();
    let other = cluster.directory(1).display().to_string();

    let checked = run(&["--state-dir", &other, "check"], &cluster.settings(0));
    assert!(checked.status.success(), "{}", checked.errors);
    assert!(checked.errors.contains("is that of slot 1, but TICKETING_SLOT is 0"));

    let single = run(&["--state-dir", &other, "--listen", "127.0.0.1:0", "check"], &[]);
    let steps = ["has a cluster node's files", "cluster settings", "stop all", "init --wait"];
    assert_steps(&single.errors, &steps);

    cluster.start(0, &[("TICKETING_STATE_DIR", &other)]);
    cluster.wait_for_log(0, &["is that of slot 1, but TICKETING_SLOT is 0"]);
}

#[test]
fn a_new_node_says_why_it_has_not_heard_from_the_others() {
    let mut cluster = Cluster::new();
    cluster.start(0, &[]);
    cluster.waits_for(0, &["slots 1 and 2 yet: nothing is listening"]);

    let other_identity = Cluster::new().settings(1);
    let id = other_identity.iter().find(|(name, _)| *name == "TICKETING_CLUSTER_ID");
    cluster.start(1, &[("TICKETING_CLUSTER_ID", &id.expect("a setting").1)]);
    cluster.waits_for(0, &["slot 1: the cluster identity", "slot 2: nothing is listening"]);
}

#[test]
fn a_node_ignores_the_setting_for_a_single_server_without_a_record() {
    let mut cluster = Cluster::new();
    let directory = cluster.directory(0).display().to_string();
    let setting = "TICKETING_ON_MISSING_STATE";
    cluster.start(0, &[(setting, "refuse"), ("TICKETING_STATE_DIR", &directory)]);
    cluster.start(1, &[(setting, "refuse")]);
    cluster.start(2, &[(setting, "wait")]);
    (0..3).for_each(|slot| drop(cluster.ready(slot)));
    cluster.leader().1.take(1, "k", 1);
}
