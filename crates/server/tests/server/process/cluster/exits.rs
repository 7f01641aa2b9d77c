//! Why a node exits by itself. Each test follows the message's advice while a lock is held.

use super::rig::{Cluster, NODE_COUNT};
use crate::support::{PATIENCE, eventually};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use ticketing_test_servers::free_address;
use tokio::runtime::Runtime;

const TAKEN_OVER: &str = "another process has taken over this node's slot; stopping";

/// Expects the node to exit with `message`, restarts it, and checks that a lock survives that.
fn expect_exit_and_restart(cluster: &mut Cluster, slot: usize, message: &str) {
    let status = cluster.take(slot).expect("started").wait(PATIENCE).expect("it exits");
    let log = cluster.log(slot);
    assert_eq!(status.code(), Some(3), "{log}");
    assert!(log.contains(&format!("ERROR ticketing_server::net::role: {message}")), "{log}");
    assert_eq!(log.contains(TAKEN_OVER), message == TAKEN_OVER, "{log}");

    let token = cluster.leader().1.take(1, "held", 250);
    cluster.start_with_directory(slot);
    assert!(!cluster.ready(slot).contains(&"generation 1".to_owned()));
    cluster.expect_held("held", token);
}

/// Kills the node, and starts it with the directory that the test has kept as `old`.
fn restore(cluster: &mut Cluster, slot: usize) {
    cluster.nodes[slot] = None;
    fs::remove_dir_all(cluster.directory(slot)).expect("ours");
    fs::rename(cluster.path("old"), cluster.directory(slot)).expect("ours");
    cluster.start_with_directory(slot);
}

/// Forwards connections to `target`, until the returned runtime is dropped.
fn forward(listener: &TcpListener, target: SocketAddr) -> Runtime {
    let listener = listener.try_clone().expect("a descriptor");
    listener.set_nonblocking(true).expect("a socket option");
    let runtime = Runtime::new().expect("a runtime");
    runtime.spawn(async move {
        let listener = tokio::net::TcpListener::from_std(listener).expect("a listener");
        while let Ok((mut incoming, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut outgoing = tokio::net::TcpStream::connect(target).await?;
                tokio::io::copy_bidirectional(&mut incoming, &mut outgoing).await
            });
        }
    });
    runtime
}

#[test]
fn the_directory_of_a_replaced_member_is_called_outdated() {
    let mut cluster = Cluster::with_directories();
    cluster.start(2, &[]);
    cluster.ready(2);

    cluster.start_with_directory(2);
    expect_exit_and_restart(&mut cluster, 2, "TICKETING_STATE_DIR is outdated");
}

#[test]
fn a_restored_backup_is_said_to_lack_entries() {
    let mut cluster = Cluster::with_directories();
    let (leader, mut client) = cluster.leader();
    let slot = (leader + 1) % NODE_COUNT;
    let node = cluster.nodes[slot].as_ref().expect("started");
    node.signal("STOP").expect("it runs");
    fs::create_dir(cluster.path("old")).expect("made");
    for file in fs::read_dir(cluster.directory(slot)).expect("readable").flatten() {
        fs::copy(file.path(), cluster.path("old").join(file.file_name())).expect("copied");
    }
    node.signal("CONT").expect("it runs");

    client.take(1, "after-the-backup", 250);
    cluster.wait_for_acknowledgements();
    restore(&mut cluster, slot);
    expect_exit_and_restart(&mut cluster, slot, "TICKETING_STATE_DIR lacks log entries");
}

#[test]
fn a_node_from_an_earlier_bootstrap_says_so() {
    let mut cluster = Cluster::with_directories();
    cluster.stop_all();
    fs::rename(cluster.directory(2), cluster.path("old")).expect("ours");
    (0..2).for_each(|slot| fs::remove_dir_all(cluster.directory(slot)).expect("ours"));
    cluster.start_all();

    restore(&mut cluster, 2);
    expect_exit_and_restart(&mut cluster, 2, "the cluster was bootstrapped more than once");
}

#[test]
fn a_node_that_was_replaced_while_paused_says_that_its_slot_was_taken_over() {
    let mut cluster = Cluster::new();
    let listener = TcpListener::bind(cluster.identity.slots[2].peers).expect("a free port");
    let [old, new, clients] =
        [(); 3].map(|()| free_address(Ipv4Addr::LOCALHOST).expect("a free port"));
    let route = forward(&listener, old);
    let socket = cluster.path("old.admin").display().to_string();
    let elsewhere = [
        ("TICKETING_PEER_LISTEN", &*old.to_string()),
        ("TICKETING_LISTEN", &clients.to_string()),
        ("TICKETING_ADMIN_SOCKET", &socket),
    ];
    cluster.start(2, &elsewhere);
    (0..2).for_each(|slot| cluster.start_with_directory(slot));
    (0..2).for_each(|slot| drop(cluster.ready(slot)));
    cluster.wait_for_log(2, &["leader slot"]);

    let paused = cluster.take(2).expect("started");
    paused.signal("STOP").expect("it runs");
    drop(route);
    let route = forward(&listener, new);
    cluster.start(2, &[("TICKETING_PEER_LISTEN", &new.to_string())]);
    cluster.ready(2);

    // The other nodes can only tell the old process once the slot's address leads to it again.
    drop(route);
    let route = forward(&listener, old);
    cluster.nodes[2].insert(paused).signal("CONT").expect("it runs");
    cluster.wait_for_log(2, &[TAKEN_OVER, "Only restart this node if"]);

    drop((route, listener));
    eventually("the port is free", || TcpStream::connect(cluster.identity.slots[2].peers).is_err());
    expect_exit_and_restart(&mut cluster, 2, TAKEN_OVER);
}
