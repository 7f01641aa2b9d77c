//! Long holds in a cluster.

use super::rig::{Cluster, NODE_COUNT};
use crate::support::{eventually, id, renewal};
use ticketing_wire_codec::{ErrorCode, Reply};

#[test]
fn a_hold_goes_on_when_all_nodes_are_killed_and_return_without_the_setting() {
    let mut cluster = Cluster::new();
    for slot in 0..NODE_COUNT {
        let directory = cluster.directory(slot);
        let path = directory.to_str().expect("text");
        cluster.start(slot, &[("TICKETING_STATE_DIR", path), ("TICKETING_LONG_HOLDS", "true")]);
    }
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let mut client = cluster.leader().1;
    let (held, plain) = (client.take(1, "held", 250), client.take(2, "plain", 250));
    let ask = |cluster: &Cluster, token, key| {
        let mut client = cluster.leader().1;
        client.send(&renewal(1, token, key));
        client.receive()
    };
    let renewed = Reply::ReleasedSet { request_id: id(1) };
    assert_eq!(ask(&cluster, held, "held"), renewed);

    (0..NODE_COUNT).for_each(|slot| drop(cluster.take(slot)));
    cluster.start_all();
    eventually("the hold goes on", || ask(&cluster, held, "held") == renewed);
    let refused = Reply::Refused { request_id: id(1), code: ErrorCode::BadKey };
    assert_eq!(ask(&cluster, plain, "plain"), refused);
    cluster.expect_held("held", held);
}
