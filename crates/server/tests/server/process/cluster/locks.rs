//! `ticketing-server locks` and `release` on the nodes of a cluster.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::rig::run;
use crate::support::{PATIENCE, acquire, eventually, id, release};
use ticketing_wire_codec::Reply;

#[test]
fn every_node_shows_the_locks_and_can_release_them() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.start(slot, &[])));
    let (leader, mut holder) = cluster.leader();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    for slot in 0..NODE_COUNT {
        let request = 3 * slot as u64 + 1;
        let token = holder.take(request, "k", 200).get().to_string();
        let mut next = cluster.client(leader);
        next.send(&acquire(1, 200, 200, "k"));
        let is_shown = || {
            let shown = run(&["locks", "k", "--json"], &cluster.settings(slot)).output;
            shown.contains(&format!("\"token\":\"{token}\"")) && shown.lines().count() == 2
        };
        eventually("the node has both requests", is_shown);
        let release_it = || run(&["release", "k", "--token", &token], &cluster.settings(slot));
        let released = release_it();
        assert!(released.status.success(), "node {slot} of leader {leader}: {}", released.errors);
        let Reply::Granted { token: newer, .. } = next.receive() else { panic!("its turn") };
        let again = release_it();
        assert!(again.errors.contains("nothing was released"), "{}", again.errors);
        next.send(&release(2, newer, "k"));
        assert_eq!(next.receive(), Reply::Released { request_id: id(2) });
    }
}

#[test]
fn the_client_of_a_lock_is_known_after_all_nodes_were_replaced_and_restarted() {
    let mut cluster = Cluster::new();
    (0..NODE_COUNT).for_each(|slot| cluster.start_with_directory(slot));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let (leader, mut holder) = cluster.leader();
    let client = format!("\"client\":\"{}\"", holder.socket().local_addr().expect("connected"));
    let is_shown = |cluster: &Cluster, slot| {
        run(&["locks", "--json"], &cluster.settings(slot)).output.contains(&client)
    };
    holder.take(1, "k", 200);
    eventually("a follower knows the client", || is_shown(&cluster, (leader + 1) % NODE_COUNT));
    drop(holder);
    for slot in 0..NODE_COUNT {
        cluster.start_with_directory(slot);
        cluster.ready(slot);
        // A node is ready while it still lacks the last entries.
        eventually("a replaced node knows the client", || is_shown(&cluster, slot));
    }
    for slot in 0..NODE_COUNT {
        cluster.take(slot).and_then(|process| process.stop(PATIENCE)).expect("it exits");
    }
    cluster.start_with_directory(0);
    eventually("a node knows the client from its disk alone", || is_shown(&cluster, 0));
}

#[test]
fn a_node_without_a_cluster_shows_and_releases_nothing() {
    let mut cluster = Cluster::new();
    cluster.start(0, &[]);
    let refused = |arguments: &[&str], reason: &str| {
        let ended = run(arguments, &cluster.settings(0));
        assert!(!ended.status.success() && ended.output.is_empty(), "{}", ended.output);
        assert!(ended.errors.contains(reason), "{}", ended.errors);
    };
    refused(&["release", "k", "--token", "1"], "this node is not ready");
    refused(&["locks"], "this node has not joined the cluster yet");
    refused(&["locks", "k"], "this node has not joined the cluster yet");
}
