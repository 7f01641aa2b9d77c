//! Peers get new tokens, certificates and an authority, one node after another, while the cluster
//! grants locks.

use super::rig::{Cluster, NODE_COUNT};
use super::tls::{Authority, HOST};
use crate::process::rig::{PROGRAM, end, in_own_session};
use crate::support::{eventually, id, release};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use std::fs;
use std::process::{Command, Stdio};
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

#[test]
fn a_certificate_that_other_nodes_refuse_fails_the_check_and_is_not_put_in_force() {
    let authority = Authority::new("one");
    let mut cluster = Cluster::new();
    write(&cluster, 0, OLD_TOKEN, &authority, &[&authority]);
    start(&mut cluster, 0);
    let check = |[cert, key]: &[String; 2]| {
        fs::write(file(&cluster, 0, NAMES[1]), cert).expect("written");
        fs::write(file(&cluster, 0, NAMES[2]), key).expect("written");
        let files = NAMES[1..].iter().map(|name| (name, file(&cluster, 0, name)));
        let mut command = Command::new(PROGRAM);
        command.arg("check").env_clear().envs(cluster.settings(0)).envs(files);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let ended = end(command);
        (ended.status.code(), ended.errors)
    };
    for (pair, cause) in [
        (authority.certificate_for(HOST, &[ServerAuth]), "lacks clientAuth"),
        (authority.certificate_for(HOST, &[ClientAuth]), "lacks serverAuth"),
        (Authority::new("one").certificate(HOST), "not signed by a CA"),
        (authority.certificate("elsewhere.example"), "not valid for 127.0.0.1"),
    ] {
        let (code, errors) = check(&pair);
        assert!(code == Some(1) && errors.contains(cause), "{cause}: {errors}");
        cluster.nodes[0].as_ref().expect("it runs").signal("HUP").expect("it runs");
        cluster.wait_for_log(0, &[cause, "What was read before stays in force"]);
    }
    assert_eq!(cluster.log(0).matches("in use: TICKETING_PEER_TLS_CERT").count(), 1);
    let good = authority.certificate_for(HOST, &[ServerAuth, ClientAuth]);
    assert_eq!(check(&good), (Some(0), String::new()));
    reload(&cluster, 0);
}

#[test]
fn nodes_whose_token_files_were_saved_in_different_ways_form_a_cluster() {
    let authority = Authority::new("one");
    let mut cluster = Cluster::new();
    let files = [OLD_TOKEN.into(), format!("\u{feff}{OLD_TOKEN}\r\n"), format!("'{OLD_TOKEN}'\n")];
    for (slot, tokens) in files.iter().enumerate() {
        write(&cluster, slot, tokens, &authority, &[&authority]);
        start(&mut cluster, slot);
    }
    for slot in 0..NODE_COUNT {
        eventually("all links are open", || link_count(&cluster, slot) >= NODE_COUNT - 1);
    }
    cluster.wait_for_log(1, &["WARN", "a byte order mark"]);
}
