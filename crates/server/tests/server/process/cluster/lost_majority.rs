//! What nodes tell their operator after a crash of the majority.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::run;

/// The exit code of a node without which the cluster can begin again.
const EXIT_OVER: i32 = 3;
const START_ALL: &str = "start every node that does not run, with its own TICKETING_STATE_DIR";

#[test]
fn after_a_crash_with_directories_every_node_says_what_to_start() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| cluster.wait_for_log(slot, &["knows the leases in use"]));
    // The wait for this lease lasts long enough to be seen.
    cluster.leader().1.take(1, "held", 8);
    cluster.nodes[0] = None;
    cluster.nodes[1] = None;
    cluster.waits_for(2, &["no answer from slots 0 and 1", START_ALL]);
    cluster.start_with_directory(0);
    cluster.waits_for(0, &["the other nodes have no leader", START_ALL]);
    cluster.waits_for(2, &["no answer from slot 1", "without the locks: slot 0", START_ALL]);
    cluster.start_with_directory(1);
    assert_eq!(cluster.end_of(2).code(), Some(EXIT_OVER));
    cluster.waits_for(0, &["no connection from slot 2 yet", START_ALL]);
    cluster.start_with_directory(2);
    for slot in 0..NODE_COUNT {
        cluster.waits_for(slot, &["the leases from before a crash"]);
        let locks = run(&["locks", "--json"], &cluster.settings(slot));
        assert!(locks.status.success() && locks.output.is_empty(), "{}", locks.output);
        let log = cluster.log(slot);
        assert!(!log.contains("this identity is over"), "{log}");
    }
    for slot in 0..NODE_COUNT {
        cluster.wait_for_log(slot, &["WARN", "beginning again", "from before a crash"]);
        cluster.wait_for_log(slot, &["INFO", "the leases from before the crash are over"]);
    }
}

#[test]
fn after_a_crash_without_directories_every_node_says_that_the_identity_is_over() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.start(slot, &[])));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    cluster.nodes[0] = None;
    cluster.nodes[1] = None;
    cluster.waits_for(2, &["no answer from slots 0 and 1", "cannot begin again without state"]);
    (0..2).for_each(|slot| drop(cluster.start(slot, &[])));
    for slot in 0..NODE_COUNT {
        cluster.waits_for(slot, &["have no state directory", "this identity is over"]);
    }
}
