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
    cluster.wait_for_log(leader, &["WARN", "steps down", "firewall", "token"]);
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

#[test]
fn the_follower_names_that_client_and_stays_healthy() {
    let mut cluster = Cluster::new();
    // A busy machine must not move the leader to the client.
    let settings =
        [("TICKETING_HTTP_LISTEN", "127.0.0.1:0"), ("TICKETING_AUTO_STEP_DOWN", "false")];
    let lines: Vec<_> = (0..NODE_COUNT).map(|slot| cluster.start(slot, &settings)).collect();
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    // Each reaches one node, so one of them is served.
    let mut clients = [0, 1, 2].map(|slot| cluster.client(slot).named("night\u{202e}job"));
    let pages = [0, 1, 2].map(|slot| Http::of(&lines[slot]).expect("an address"));
    let follower = || pages.iter().position(|it| metric(*it, "long_redirects_total") > Some(0.0));
    eventually("a follower counts its client", || {
        clients.iter_mut().for_each(|client| _ = is_granted(client));
        follower().is_some()
    });
    let slot = follower().expect("it has counted");
    let address = clients[slot].socket().local_addr().expect("open").to_string();
    let named = format!(r#"the client "night\u{{202e}}job" at {address} has reached this node"#);
    eventually("the status warns, and is healthy", || {
        let status = cluster.status(slot).expect("it answers");
        status.text().contains(&format!("\nwarning {named}"))
            && status.value("healthy") == Some("true")
    });
    cluster.wait_for_log(slot, &["WARN", "but not the leader", "night", &address]);
    assert!(live(pages[slot])["cut_off"].as_str().is_some_and(|text| text.starts_with(&named)));
    let request = "GET /live.json HTTP/1.1\r\nHost: locks.example\r\nConnection: close\r\n\r\n";
    let public = pages[slot].send(request).expect("a response").body;
    assert!(public.contains("a client has reached") && !public.contains(&address), "{public}");
}
