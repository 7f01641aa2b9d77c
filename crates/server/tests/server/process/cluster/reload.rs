//! Peers get new tokens, certificates and an authority, one node after another, while the cluster
//! grants locks.

use super::rig::{Cluster, NODE_COUNT};
use super::tls::{Authority, HOST};
use crate::process::rig::{PROGRAM, in_own_session};
use crate::support::{eventually, id, release};
use std::fs;
use std::process::Command;
use ticketing_wire_codec::Reply;

const OLD_TOKEN: &str = "the-old-peer-token-of-this-test";
const NEW_TOKEN: &str = "the-new-peer-token-of-this-test";
const NAMES: [&str; 4] = [
    "TICKETING_PEER_TOKEN_FILE",
    "TICKETING_PEER_TLS_CERT",
    "TICKETING_PEER_TLS_KEY",
    "TICKETING_PEER_TLS_CA",
];

/// The file of a node's setting.
fn file(cluster: &Cluster, slot: usize, name: &str) -> String {
    cluster.path(&format!("{slot}.{name}")).to_str().expect("text").to_owned()
}

/// Writes a node's files: its tokens, a new certificate of `signer`, and the trusted authorities.
fn write(cluster: &Cluster, slot: usize, tokens: &str, signer: &Authority, trusted: &[&Authority]) {
    let [cert, key] = signer.certificate(HOST);
    let authorities: String = trusted.iter().map(|authority| authority.pem()).collect();
    for (name, content) in NAMES.iter().zip([tokens, &cert, &key, &authorities]) {
        fs::write(file(cluster, slot, name), content).expect("written");
    }
}

fn start(cluster: &mut Cluster, slot: usize) {
    let files = NAMES.map(|name| file(cluster, slot, name));
    let settings: Vec<_> = NAMES.into_iter().zip(files.iter().map(String::as_str)).collect();
    let mut command = Command::new(PROGRAM);
    in_own_session(&mut command, false);
    cluster.nodes[slot] = None;
    cluster.nodes[slot] = Some(cluster.spawn(slot, command, &settings).expect("it starts"));
}

/// Sends SIGHUP to a node and waits until it has read its files.
fn reload(cluster: &Cluster, slot: usize) {
    let count = || cluster.log(slot).matches("in use: TICKETING_PEER_TLS_CERT").count();
    let before = count();
    cluster.nodes[slot].as_ref().expect("it runs").signal("HUP").expect("it runs");
    eventually("the files are read", || count() > before);
}

/// Takes and releases a lock.
fn lock(cluster: &Cluster) {
    let mut client = cluster.leader().1;
    let token = client.take(2, "k", 60);
    client.send(&release(3, token, "k"));
    assert_eq!(client.receive(), Reply::Released { request_id: id(3) });
}

/// How many links a node has opened.
fn link_count(cluster: &Cluster, slot: usize) -> usize {
    cluster.log(slot).matches("connected to peer").count()
}

#[test]
fn peers_change_their_tokens_and_their_authority_while_locks_are_granted() {
    let (old, new) = (Authority::new("one"), Authority::new("two"));
    let mut cluster = Cluster::new();
    for slot in 0..NODE_COUNT {
        write(&cluster, slot, OLD_TOKEN, &old, &[&old]);
        start(&mut cluster, slot);
    }
    for slot in 0..NODE_COUNT {
        cluster.ready(slot);
    }
    let both = format!("{NEW_TOKEN}\n{OLD_TOKEN}\n");
    let steps: [(&str, &Authority, &[&Authority]); 3] =
        [(&both, &old, &[&old, &new]), (&both, &new, &[&old, &new]), (NEW_TOKEN, &new, &[&new])];
    for ((tokens, signer, trusted), restart_count) in steps.into_iter().zip(0..) {
        let least = NODE_COUNT - 1 + restart_count;
        eventually("all links are open", || link_count(&cluster, 0) >= least);
        let before = link_count(&cluster, 0);
        for slot in 0..NODE_COUNT {
            write(&cluster, slot, tokens, signer, trusted);
            reload(&cluster, slot);
            lock(&cluster);
        }
        assert_eq!(link_count(&cluster, 0), before, "the links stay open");
        // A new process needs new links to both others, in both directions.
        start(&mut cluster, NODE_COUNT - 1);
        cluster.ready(NODE_COUNT - 1);
        lock(&cluster);
    }
    for slot in 0..NODE_COUNT {
        let log = cluster.log(slot);
        assert!(!log.contains("peer refused"), "{log}");
    }
}
