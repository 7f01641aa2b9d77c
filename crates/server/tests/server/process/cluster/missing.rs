//! What nodes tell their operator while others are missing, and the service goes on.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::run;
use crate::support::{PATIENCE, eventually};

#[test]
fn every_node_says_which_one_is_missing() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.start(slot, &[])));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let is_healthy = |cluster: &Cluster, slot, seconds| {
        run(&["status", "--wait-healthy", seconds], &cluster.settings(slot)).status.success()
    };
    assert!((0..NODE_COUNT).all(|slot| is_healthy(&cluster, slot, "30")));
    cluster.nodes[1] = None;
    let missing = "missing slot 1: the cluster will stop granting locks";
    for slot in [0, 2] {
        eventually("the loss is shown", || {
            cluster.ready(slot).iter().any(|line| line.starts_with(missing))
        });
        cluster.wait_for_log(slot, &["WARN", missing]);
        let fault = "fault cannot connect to slot 1: ";
        assert!(cluster.ready(slot).iter().any(|line| line.starts_with(fault)));
        assert!(!is_healthy(&cluster, slot, "0"));
    }
    cluster.start(1, &[]);
    for slot in 0..NODE_COUNT {
        let is_whole = || !cluster.ready(slot).iter().any(|line| line.contains("slot 1: "));
        eventually("nothing is missing", is_whole);
        assert!(is_healthy(&cluster, slot, "30"));
    }
}

/// The leader and a follower have different tokens, and the third node accepts both.
#[test]
fn a_node_that_the_leader_refuses_says_why() {
    const TOKEN: &str = "TICKETING_PEER_TOKEN_FILE";
    let (old, new) = ("old".repeat(8), "new".repeat(8));
    let mut cluster = Cluster::new();
    let settings = |cluster: &Cluster, slot: usize, tokens: &str| {
        let file = cluster.path(&format!("{slot}.tokens"));
        std::fs::write(&file, tokens).expect("written");
        [file, cluster.directory(slot)].map(|path| path.to_str().expect("text").to_owned())
    };
    let start = |cluster: &mut Cluster, slot: usize, tokens: &str| {
        let [file, directory] = settings(cluster, slot, tokens);
        cluster.start(slot, &[(TOKEN, &file), ("TICKETING_STATE_DIR", &directory)]);
    };
    (0..NODE_COUNT).for_each(|slot| start(&mut cluster, slot, &old));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let leader = cluster.leader().0;
    let (refused, between) = ((leader + 1) % NODE_COUNT, (leader + 2) % NODE_COUNT);
    start(&mut cluster, between, &format!("{old}\n{new}\n"));
    cluster.ready(between);
    let stopped = cluster.take(refused).and_then(|process| process.stop(PATIENCE));
    assert!(stopped.expect("it stops").success());
    start(&mut cluster, refused, &new);

    let silent = format!("no answer from slot {leader}");
    cluster.waits_for(refused, &["this node has no leader", &silent]);
    let fault = format!("fault cannot connect to slot {leader}: wrong peer token");
    let status = cluster.status(refused).expect("it answers");
    assert!(status.text().contains(&fault), "{}", status.text());
    cluster.wait_for_log(refused, &["ERROR", "this node has no leader", &silent]);
}
