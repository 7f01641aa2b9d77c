//! Metrics and probes of the nodes of a cluster.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::http::{live, metric};
use crate::support::eventually;
use ticketing_test_servers::Http;

fn start(cluster: &mut Cluster, slot: usize) -> Http {
    let line = cluster.start(slot, &[("TICKETING_HTTP_LISTEN", "127.0.0.1:0")]);
    Http::of(&line).expect("an address")
}

#[test]
fn the_metrics_follow_a_cluster_from_its_first_grant_to_its_end() {
    let mut cluster = Cluster::new();
    let nodes: Vec<_> = (0..NODE_COUNT).map(|slot| start(&mut cluster, slot)).collect();
    let reaches = |slot: usize, series: &str, value| {
        eventually(series, || metric(nodes[slot], series) == Some(value));
    };
    (0..NODE_COUNT).for_each(|slot| reaches(slot, "ready", 1.0));
    let (leader, mut client) = cluster.leader();
    let [second, last] = [1, 2].map(|step| (leader + step) % NODE_COUNT);
    client.take(1, "k", 250);
    for slot in 0..NODE_COUNT {
        reaches(slot, "held_keys", 1.0);
        reaches(slot, "members{state=\"voter\"}", 3.0);
        reaches(slot, "acquires_total{outcome=\"granted\"}", f64::from(slot == leader));
    }
    assert!(metric(nodes[leader], "commit_seconds_sum") > Some(0.0));
    eventually("a follower's page shows the grant", || {
        let samples = &live(nodes[last])["samples"];
        samples.as_array().into_iter().flatten().any(|sample| sample["grants"] == 1)
    });

    drop(cluster.take(leader));
    reaches(last, "members{state=\"missing\"}", 1.0);
    eventually("another leader", || metric(nodes[last], "leader_changes_total") >= Some(2.0));

    drop(cluster.take(second));
    reaches(last, "has_leader", 0.0);
    assert_eq!(nodes[last].get("/readyz").expect("a response").code, 503);
    assert_eq!(nodes[last].get("/livez").expect("a response").code, 200);
    assert_eq!(metric(nodes[last], "identity_over"), Some(0.0));
    start(&mut cluster, leader);
    start(&mut cluster, second);
    reaches(last, "identity_over", 1.0);
}
