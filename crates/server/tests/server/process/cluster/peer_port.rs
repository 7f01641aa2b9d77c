//! Unexpected connections on the peer port, and nodes with wrong addresses.

use super::rig::{Cluster, NODE_COUNT};
use crate::support::{PATIENCE, connect};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

/// The limit of unauthenticated connections on the peer port.
const UNAUTHENTICATED_COUNT_MAX: usize = 64;
/// Size of the acceptor's hello.
const ANSWER_SIZE_BYTES: usize = 52;

#[test]
fn silent_connections_do_not_block_peers() {
    let (_cluster, address) = lone_node();
    let silent: Vec<_> = (0..2 * UNAUTHENTICATED_COUNT_MAX).map(|_| connect(address)).collect();
    ask(address, &hello(1));
    drop(silent);
}

#[test]
fn alternating_faults_are_logged_once_each() {
    let (cluster, address) = lone_node();
    for _ in 0..20 {
        ask(address, &hello(1));
        ask(address, &hello(9));
    }
    let count = |words: &str| cluster.log(0).lines().filter(|line| line.contains(words)).count();
    cluster.wait_for_log(0, &["peer refused: different cluster identity"]);
    cluster.wait_for_log(0, &["peer refused: incompatible peer protocol"]);
    assert_eq!(count("peer refused"), 2, "{}", cluster.log(0));
}

#[test]
fn a_peer_with_an_old_cluster_protocol_is_refused_with_the_remedy() {
    let (cluster, _) = lone_node();
    let slots = cluster.identity.variable("TICKETING_CLUSTER_SLOTS");
    let (_, peer_address) = slots.split(',').nth(1).and_then(|it| it.split_once('/')).expect("two");
    let old_node = TcpListener::bind(peer_address).expect("the slot has no process");

    let (mut link, _) = old_node.accept().expect("the node dials");
    link.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    link.read_exact(&mut vec![0; hello(1).len()]).expect("the node's hello");
    let (version, verdict_and_slot) = (4_u16.to_be_bytes(), [0, 1]);
    let answer = [&b"TCKNODE\0"[..], &version, &verdict_and_slot, &[7; 8], &[0; 32]].concat();
    link.write_all(&answer).expect("the node reads");

    assert_eq!(link.read(&mut [0]).expect("the link is closed"), 0, "the node sent its proof");
    cluster.wait_for_log(0, &["version 4 of the cluster protocol", "From an older release"]);
}

#[test]
fn a_node_with_swapped_slots_names_the_unreachable_slots() {
    let mut cluster = Cluster::new();
    let slots = cluster.identity.variable("TICKETING_CLUSTER_SLOTS").to_owned();
    let mut slots: Vec<_> = slots.split(',').collect();
    slots.swap(0, 1);
    cluster.start(0, &[]);
    cluster.start(1, &[]);
    cluster.start(2, &[("TICKETING_CLUSTER_SLOTS", &slots.join(","))]);
    let words = ["cannot connect to peer", "compare TICKETING_SLOT and TICKETING_CLUSTER_SLOTS"];
    cluster.wait_for_log(2, &words);
    cluster.wait_for_log(2, &["cannot connect to slots 0 and 1"]);
    cluster.wait_for_log(0, &["no connection from slot 2 yet"]);
}

#[test]
fn the_peer_token_can_be_rotated_node_by_node() {
    let mut cluster = Cluster::new();
    let file = |name: &str, lines: &str| {
        let path = cluster.path(name);
        std::fs::write(&path, lines).expect("written");
        path.to_str().expect("text").to_owned()
    };
    let (old, new) = ("old".repeat(8), "new".repeat(8));
    let steps = [
        file("old", &format!("{old}\n")),
        file("both", &format!("{new}\n{old}\n")),
        file("new", &format!("{new}\n")),
    ];
    for slot in 0..NODE_COUNT {
        cluster.start(slot, &[("TICKETING_PEER_TOKEN_FILE", &steps[0])]);
    }
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    for tokens in &steps[1..] {
        for slot in 0..NODE_COUNT {
            cluster.start(slot, &[("TICKETING_PEER_TOKEN_FILE", tokens)]);
            cluster.ready(slot);
        }
    }
}

/// Starts one node of a cluster and returns its peer address too.
fn lone_node() -> (Cluster, SocketAddr) {
    let mut cluster = Cluster::new();
    let line = cluster.start(0, &[]);
    let address = line.split_whitespace().find_map(|word| word.strip_prefix("peers="));
    (cluster, address.expect("on the start line").parse().expect("an address"))
}

/// A hello to slot 0 with an unknown cluster identity.
fn hello(version: u16) -> Vec<u8> {
    let purpose_and_slots = [0, 1, 0];
    [&b"TCKPEER\0"[..], &version.to_be_bytes(), &purpose_and_slots, &[7; 8], &[0; 32], &[0; 32]]
        .concat()
}

/// Sends a hello and reads the answer.
fn ask(address: SocketAddr, hello: &[u8]) {
    let mut stream: TcpStream = connect(address);
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    stream.write_all(hello).expect("the node reads");
    stream.read_exact(&mut [0; ANSWER_SIZE_BYTES]).expect("the node answers");
}
