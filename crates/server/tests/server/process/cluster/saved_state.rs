//! Saved states that a process must not go on from.

use super::rig::{Cluster, NODE_COUNT};
use crate::support::PATIENCE;
use std::fs;

/// A cluster whose nodes were all stopped in order.
fn stopped() -> Cluster {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    for slot in 0..NODE_COUNT {
        let end = cluster.take(slot).and_then(|process| process.stop(PATIENCE));
        assert_eq!(end.expect("it exits").code(), Some(0));
    }
    cluster
}

/// Together they would know nothing of what the original has granted since.
#[test]
fn a_copy_forms_no_majority_with_a_node_that_has_missed_the_original() {
    let mut cluster = stopped();
    let copy = cluster.path("copy");
    fs::create_dir(&copy).expect("made");
    for file in fs::read_dir(cluster.directory(0)).expect("readable").flatten() {
        fs::copy(file.path(), copy.join(file.file_name())).expect("copied");
    }
    (0..2).for_each(|slot| cluster.start_with_directory(slot));
    cluster.ready(0);
    (0..2).for_each(|slot| cluster.nodes[slot] = None);

    cluster.start(0, &[("TICKETING_STATE_DIR", copy.to_str().expect("text"))]);
    cluster.start_with_directory(2);
    cluster.waits_for(2, &["no answer from slot 1", "without the locks: slot 0"]);
    cluster.wait_for_log(0, &["WARN", "may be a copy"]);
}

#[test]
fn nodes_with_swapped_directories_keep_the_locks_and_say_what_to_do() {
    let mut cluster = stopped();
    cluster.start_with_directory(2);
    for slot in 0..2 {
        let other = cluster.directory(1 - slot);
        cluster.start(slot, &[("TICKETING_STATE_DIR", other.to_str().expect("text"))]);
    }
    (0..2).for_each(|slot| cluster.waits_for(slot, &["the version and the slot that saved them"]));

    (0..2).for_each(|slot| cluster.nodes[slot] = None);
    (0..2).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
}

#[test]
fn a_node_that_is_stopped_while_the_others_crash_does_not_lengthen_the_wait() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| cluster.wait_for_log(slot, &["knows the leases in use"]));
    cluster.take(2).and_then(|process| process.stop(PATIENCE)).expect("it exits");
    (0..2).for_each(|slot| cluster.nodes[slot] = None);
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    cluster.end_of(2);
    cluster.start_with_directory(2);
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
}
