//! The state directories that released clusters have written (`tests/compatibility/state`).

use super::rig::{Cluster, NODE_COUNT};
use crate::process::old_directories::Fixture;
use crate::process::rig::NAMED_PROGRAM;
use crate::support::PATIENCE;
use ticketing_test_servers::releases::{
    self, DURABLE_LOG, NEW_FORMATS, STORES_AT_STOP, STORES_NOTHING,
};

/// A cluster with the identity of a fixture and copies of its directories, on other addresses.
struct Upgraded {
    fixture: Fixture,
    cluster: Cluster,
}

impl Upgraded {
    fn new(commit: &str, name: &str) -> Self {
        let (fixture, mut cluster) = (Fixture::read(commit, name), Cluster::new());
        base16ct::lower::decode(
            &fixture.identity["fingerprint"],
            &mut cluster.identity.fingerprint,
        )
        .expect("a fingerprint");
        (0..NODE_COUNT).for_each(|slot| fixture.copy(slot, &cluster.directory(slot)));
        Self { fixture, cluster }
    }

    fn start(&mut self, slot: usize) {
        let directory = self.cluster.directory(slot);
        let settings = [
            ("TICKETING_STATE_DIR", directory.to_str().expect("text")),
            ("TICKETING_CLUSTER_ID", &self.fixture.identity["TICKETING_CLUSTER_ID"]),
        ];
        self.cluster.start(slot, &settings);
    }

    fn start_all(&mut self) {
        (0..NODE_COUNT).for_each(|slot| self.start(slot));
    }

    fn wait_ready(&self) {
        (0..NODE_COUNT).for_each(|slot| drop(self.cluster.ready(slot)));
    }
}

/// The first release left neither locks nor tokens, so its identity cannot go on by itself.
#[test]
fn nodes_of_the_first_release_start_and_say_that_they_have_no_locks() {
    for name in ["cluster-stopped", "cluster-killed", "cluster-stopped-after-restarts"] {
        let mut upgraded = Upgraded::new(STORES_NOTHING, name);
        upgraded.start_all();
        (0..NODE_COUNT).for_each(|slot| upgraded.cluster.waits_for(slot, &["cluster new"]));
    }
}

#[test]
fn the_locks_of_a_stopped_cluster_go_on_and_survive_the_next_stop() {
    for commit in releases_to_open(STORES_AT_STOP) {
        expect_locks(commit, "cluster-stopped");
        expect_locks(commit, "cluster-stopped-after-restarts");
    }
}

#[test]
fn the_locks_of_a_killed_durable_cluster_go_on_and_survive_the_next_stop() {
    for commit in releases_to_open(DURABLE_LOG) {
        expect_locks(commit, "cluster-killed");
        expect_locks(commit, "cluster-killed-with-snapshots");
    }
}

/// Starting a cluster is slow, so only a published server opens the directories of every release.
/// Other builds open one release for each format, and the newest.
fn releases_to_open(first: &'static str) -> impl Iterator<Item = &'static str> {
    releases::since(first).filter(|commit| {
        NEW_FORMATS.contains(commit) || *commit == releases::newest() || NAMED_PROGRAM.is_some()
    })
}

fn expect_locks(commit: &str, name: &str) {
    for stop_count in 0..2 {
        println!("{commit} {name}, after {stop_count} further stops");
        let mut upgraded = Upgraded::new(commit, name);
        for _ in 0..stop_count {
            upgraded.start_all();
            upgraded.wait_ready();
            upgraded.cluster.stop_all();
        }
        upgraded.start_all();
        upgraded.wait_ready();
        // A majority would hide a node that takes its files for damaged, and joins anew.
        for slot in 0..NODE_COUNT {
            upgraded.cluster.wait_for_log(slot, &["this member's log", "resuming"]);
        }
        upgraded.fixture.expect_locks(&mut upgraded.cluster.leader().1);
    }
}

/// It may first wait for processes on other machines, and then waits for the leases.
#[test]
fn a_killed_cluster_begins_again_and_says_that_it_waits_for_the_old_leases() {
    let mut upgraded = Upgraded::new(STORES_AT_STOP, "cluster-killed");
    upgraded.start_all();
    for slot in 0..NODE_COUNT {
        let words = ["starting over", "from before a crash"];
        let cluster: &ticketing_test_servers::Cluster = &upgraded.cluster;
        cluster.wait_for_log(slot, &words, 2 * PATIENCE).expect("logged");
        upgraded.cluster.waits_for(slot, &["the leases from before a crash"]);
    }
}
