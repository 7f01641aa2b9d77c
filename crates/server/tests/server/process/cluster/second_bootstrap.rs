//! Nodes that all restart without their state within the bootstrap window.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::run;
use crate::support::{acquire, eventually, id};
use std::fs;
use std::path::PathBuf;
use ticketing_wire_codec::{ErrorCode, Reply};

/// Each node has a temporary directory of its own, as it would on its own machine.
fn temporary_directory(cluster: &Cluster, slot: usize) -> PathBuf {
    cluster.path(&format!("{slot}.tmp"))
}

fn start_all(cluster: &mut Cluster, has_directories: bool) {
    cluster.nodes.fill_with(|| None);
    for slot in 0..NODE_COUNT {
        let (temporary, state) = (temporary_directory(cluster, slot), cluster.directory(slot));
        fs::create_dir_all(&temporary).expect("ours");

        let mut settings = vec![("TMPDIR", temporary.to_str().expect("text"))];
        settings.extend(
            has_directories.then(|| ("TICKETING_STATE_DIR", state.to_str().expect("text"))),
        );
        cluster.start(slot, &settings);
    }
}

fn file_count(cluster: &Cluster, slot: usize) -> usize {
    let places = fs::read_dir(temporary_directory(cluster, slot)).expect("ours").flatten();
    places.flat_map(|place| fs::read_dir(place.path())).flatten().count()
}

fn expect_wait(cluster: &Cluster) {
    for slot in 0..NODE_COUNT {
        cluster.waits_for(slot, &["before all its nodes restarted, 2"]);
    }

    let mut leader = None;
    eventually("a leader", || {
        let status = cluster.status(0).expect("it answers");
        leader = status.value("leader_slot").and_then(|slot| slot.parse().ok());
        leader.is_some()
    });
    let mut client = cluster.client(leader.expect("a leader"));
    client.send(&acquire(1, 0, 1, "k"));
    assert_eq!(client.receive(), Reply::Refused { request_id: id(1), code: ErrorCode::NotActive });
}

#[test]
fn the_leader_has_left_its_file_before_the_client_gets_the_first_grant() {
    for gets_directories in [false, true] {
        let mut cluster = Cluster::new();
        start_all(&mut cluster, false);
        (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
        let (leader, mut client) = cluster.leader();
        client.take(1, "k", 250);
        assert_eq!(file_count(&cluster, leader), 1);

        start_all(&mut cluster, gets_directories);
        expect_wait(&cluster);
    }
}

#[test]
fn one_node_that_has_kept_its_file_is_enough_in_any_slot() {
    for kept in 0..NODE_COUNT {
        let mut cluster = Cluster::new();
        start_all(&mut cluster, false);
        (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
        cluster.leader().1.take(1, "k", 250);
        eventually("it has seen the grant", || file_count(&cluster, kept) == 1);

        cluster.nodes.fill_with(|| None);
        for slot in (0..NODE_COUNT).filter(|slot| *slot != kept) {
            fs::remove_dir_all(temporary_directory(&cluster, slot)).expect("ours");
        }
        start_all(&mut cluster, false);
        expect_wait(&cluster);
    }
}

#[test]
fn neither_a_restart_before_the_first_lock_nor_that_of_one_node_causes_a_wait() {
    let mut cluster = Cluster::new();
    for _ in 0..2 {
        start_all(&mut cluster, false);
        (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    }
    let token = cluster.leader().1.take(1, "k", 250);

    eventually("it has seen the grant", || file_count(&cluster, 0) == 1);
    let temporary = temporary_directory(&cluster, 0);
    cluster.start(0, &[("TMPDIR", temporary.to_str().expect("text"))]);
    cluster.ready(0);
    cluster.expect_held("k", token);
}

#[test]
fn a_node_that_could_not_leave_its_file_makes_every_bootstrap_wait() {
    let mut cluster = Cluster::new();
    let missing = cluster.path("missing").display().to_string();
    let checked =
        run(&["check"], &[cluster.settings(1), vec![("TMPDIR", missing.clone())]].concat());
    assert!(checked.errors.contains("will grant nothing for 282 s"), "{}", checked.errors);

    cluster.start(0, &[]);
    cluster.start(1, &[("TMPDIR", &missing)]);
    cluster.start(2, &[]);
    cluster.wait_for_log(1, &["cannot create", &missing]);
    expect_wait(&cluster);
}

#[test]
fn a_node_leaves_its_file_if_the_place_has_become_usable() {
    let mut cluster = Cluster::new();
    start_all(&mut cluster, false);
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));

    let temporary = temporary_directory(&cluster, 0);
    fs::remove_dir_all(&temporary).expect("ours");
    cluster.start(0, &[("TMPDIR", temporary.to_str().expect("text"))]);
    cluster.ready(0);
    fs::create_dir(&temporary).expect("ours");

    cluster.leader().1.take(1, "k", 250);
    eventually("it has seen the grant", || file_count(&cluster, 0) == 1);
}

#[test]
fn nodes_that_had_directories_wait_after_a_mistyped_or_forgotten_path() {
    for has_directories in [false, true] {
        let mut cluster = Cluster::new();
        start_all(&mut cluster, true);
        (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
        cluster.leader().1.take(1, "k", 250);

        cluster.nodes.fill_with(|| None);
        (0..NODE_COUNT).for_each(|slot| fs::remove_dir_all(cluster.directory(slot)).expect("ours"));
        start_all(&mut cluster, has_directories);
        expect_wait(&cluster);
    }
}

#[test]
fn a_node_with_a_directory_needs_no_place_for_its_file() {
    let mut cluster = Cluster::new();
    let missing = cluster.path("missing").display().to_string();
    for slot in 0..NODE_COUNT {
        let state = cluster.directory(slot).display().to_string();
        cluster.start(slot, &[("TMPDIR", &missing), ("TICKETING_STATE_DIR", &state)]);
    }
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let (leader, mut client) = cluster.leader();
    client.take(1, "k", 250);

    cluster.stop_all();
    assert!(!cluster.log(leader).contains("cannot create"));
}

/// A path that is too long stands for a disk without inodes: it is writable, but takes no file.
#[test]
fn a_place_is_only_usable_if_a_file_can_be_created_there() {
    let cluster = Cluster::new();
    let mut long = cluster.path("").display().to_string();
    long += &"/.".repeat((libc::PATH_MAX as usize - 40 - long.len()) / 2);

    let checked = run(&["check"], &[cluster.settings(0), vec![("TMPDIR", long)]].concat());
    assert!(checked.errors.contains("will grant nothing for 282 s"), "{}", checked.errors);
}
