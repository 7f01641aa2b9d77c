//! A client that reaches only a follower. The simulation has the other cases of a bad leader.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::http::{live, metric};
use crate::support::{Client, acquire, eventually};
use ticketing_test_servers::Http;
use ticketing_wire_codec::Reply;

const STEP_DOWNS: &str = "auto_step_downs_total{reason=\"unreachable\"}";

/// Returns the leader's slot and metrics, and a client of a follower.
fn start(cluster: &mut Cluster, more: &[(&str, &str)]) -> (usize, Http, Client) {
    let settings = [&[("TICKETING_HTTP_LISTEN", "127.0.0.1:0")], more].concat();
    let lines: Vec<_> = (0..NODE_COUNT).map(|slot| cluster.start(slot, &settings)).collect();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let (leader, _) = cluster.leader();
    let http = Http::of(&lines[leader]).expect("an address");
    (leader, http, cluster.client((leader + 1) % NODE_COUNT))
}

fn is_granted(client: &mut Client) -> bool {
    client.send(&acquire(1, 0, 1, "k"));
    let mut replies = std::iter::repeat_with(|| client.receive());
    matches!(replies.find(|reply| reply.request_id().is_some()), Some(Reply::Granted { .. }))
}

#[test]
fn the_leader_hands_over_to_that_follower_and_says_why() {
    let mut cluster = Cluster::new();
    let (leader, http, mut client) = start(&mut cluster, &[]);
    eventually("the follower grants", || is_granted(&mut client));
    cluster.wait_for_log(leader, &["WARN", "steps down", "firewall"]);
    eventually("it is counted", || metric(http, STEP_DOWNS) >= Some(1.0));
}

#[test]
fn the_setting_turns_that_off() {
    let mut cluster = Cluster::new();
    let (_, http, mut client) = start(&mut cluster, &[("TICKETING_AUTO_STEP_DOWN", "false")]);
    eventually("the leader's page knows of the outage", || {
        let samples = &live(http)["samples"];
        let mut samples = samples.as_array().into_iter().flatten();
        !is_granted(&mut client) && samples.any(|sample| sample["misses_clients"] == true)
    });
    assert_eq!(metric(http, STEP_DOWNS), Some(0.0));
}
