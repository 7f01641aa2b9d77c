//! Nodes that resume from their state directories.

use super::rig::{Cluster, NODE_COUNT};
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
fn a_node_that_could_start_a_cluster_without_its_locks_says_how_long_to_stop() {
    let mut cluster = Cluster::new();
    cluster.start(0, &[]);
    cluster.wait_for_log(0, &["without a state directory", "all stopped for 282 s"]);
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
