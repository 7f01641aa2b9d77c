//! What an operator does to change a cluster: `drain`, `step-down`, and new settings on one node.

use super::rig::{Cluster, NODE_COUNT};
use crate::process::drain::{Drain, not_active};
use crate::process::http::metric;
use crate::process::rig::run;
use crate::support::{Client, acquire, connect, eventually, id, release, renewal};
use std::fs;
use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use ticketing_test_servers::{Http, Login};
use ticketing_wire_codec::{Reply, Slot};

/// The next reply that is not about the leader.
fn answer(client: &mut Client) -> Reply {
    std::iter::repeat_with(|| client.receive())
        .find(|reply| !matches!(reply, Reply::Leader { .. }))
        .expect("endless")
}

#[test]
fn a_drain_begun_on_a_follower_outlasts_its_leader_and_leaves_directories_without_a_wait() {
    let mut cluster = Cluster::with_directories();
    let (first, mut holder) = cluster.leader();
    let token = holder.take(1, "k", 250);
    holder.send(&[acquire(2, 250, 1, "k"), acquire(3, 0, 1, "k")].concat());
    assert_eq!(holder.receive(), Reply::TimedOut { request_id: id(3) });
    let mut drain = Drain::start(&cluster.settings((first + 1) % NODE_COUNT));
    assert_eq!(holder.receive(), not_active(2));
    drain.waits_for(&token.get().to_string());

    drop(cluster.take(first));
    let mut client = cluster.leader().1;
    client.send(&[acquire(1, 0, 1, "free"), release(2, token, "k")].concat());
    assert_eq!(answer(&mut client), not_active(1));
    assert_eq!(answer(&mut client), Reply::Released { request_id: id(2) });
    drain.waits_for(&format!("waiting for confirmation from slot {first};"));
    cluster.start_with_directory(first);
    drain.ends_with(0, "drained: no lock is held. The drain ends if most nodes restart");
    assert_eq!(cluster.status(first).expect("it answers").value("draining"), Some("true"));

    cluster.stop_all();
    let mut next = Cluster::new();
    for slot in 0..NODE_COUNT {
        fs::rename(cluster.directory(slot), next.directory(slot)).expect("ours");
    }
    next.start_all();
    next.leader().1.take(1, "k", 1);
}

#[test]
fn a_drain_is_logged_by_every_node_and_cancelled_on_any() {
    let cluster = Cluster::with_directories();
    Drain::start(&cluster.settings(0)).ends_with(0, "drained");
    (0..NODE_COUNT).for_each(|slot| cluster.wait_for_log(slot, &["draining", "drain --cancel"]));
    assert!(run(&["drain", "--cancel"], &cluster.settings(1)).status.success());
    for slot in 0..NODE_COUNT {
        cluster.wait_for_log(slot, &["the drain has ended"]);
        let status = || cluster.status(slot).expect("it answers");
        eventually("it grants again", || status().value("draining") == Some("false"));
    }
    cluster.leader().1.take(1, "k", 1);
}

#[test]
fn a_node_without_a_majority_begins_no_drain() {
    let mut cluster = Cluster::with_directories();
    (1..NODE_COUNT).for_each(|slot| drop(cluster.take(slot)));
    Drain::start(&cluster.settings(0)).ends_with(1, "so nothing has changed");
    cluster.start_with_directory(1);
    cluster.leader().1.take(1, "k", 1);
}

#[test]
fn a_drain_that_is_interrupted_without_a_majority_does_not_begin_when_that_returns() {
    let mut cluster = Cluster::with_directories();
    (1..NODE_COUNT).for_each(|slot| drop(cluster.take(slot)));
    // The real command does not show when the node has its request.
    let mut command = UnixStream::connect(cluster.admin_socket(0)).expect("it listens");
    command.write_all(b"drain begin\n").expect("open");
    command.read_exact(&mut [0]).expect("it is told to wait");
    command.shutdown(Shutdown::Both).expect("open");
    drop(command);
    cluster.wait_for_log(0, &["interrupted `drain`"]);
    cluster.start_with_directory(1);
    cluster.leader().1.take(1, "k", 1);
}

#[test]
fn a_leader_that_steps_down_redirects_its_waiters_and_serves_when_it_leads_again() {
    let cluster = Cluster::with_directories();
    let (first, mut client) = cluster.leader();
    let token = client.take(1, "k", 250);
    client.send(&[acquire(2, 250, 1, "k"), acquire(3, 0, 1, "k")].concat());
    assert_eq!(client.receive(), Reply::TimedOut { request_id: id(3) });
    let stepped = run(&["step-down"], &cluster.settings(first));
    let second = cluster.leader().0;
    assert_eq!(stepped.output, format!("slot {second} is now the leader\n"), "{}", stepped.errors);
    let leader = Slot::new(second as u8);
    assert_eq!(answer(&mut client), Reply::Moved { request_id: id(2), leader });
    let again = run(&["step-down"], &cluster.settings(first));
    assert_eq!(again.output, format!("slot {second} is already the leader\n"), "{}", again.errors);

    eventually("the first node leads again", || {
        run(&["step-down"], &cluster.settings(cluster.leader().0));
        cluster.leader().0 == first
    });
    cluster.expect_held("k", token);
}

#[test]
fn nodes_name_what_differs_stay_healthy_and_leave_the_rights_to_the_leader() {
    let token = "the-token-of-the-application";
    let mut cluster = Cluster::new();
    let files = [0, 1, 2].map(|slot| cluster.path(&format!("{slot}.rights")));
    let write = |slot: usize, lines: &str| {
        let new = files[slot].with_extension("new");
        fs::write(&new, format!("application shop\ntoken {token}\n{lines}")).expect("ours");
        fs::rename(new, &files[slot]).expect("ours");
    };
    let start = |cluster: &mut Cluster, slot: usize, more: &[(&str, &str)]| {
        let file = ("TICKETING_RIGHTS_FILE", files[slot].to_str().expect("text"));
        let line = cluster
            .start(slot, &[&[file, ("TICKETING_HTTP_LISTEN", "127.0.0.1:0")], more].concat());
        Http::of(&line).expect("an address")
    };
    let long_holds = [("TICKETING_LONG_HOLDS", "true")];
    (0..NODE_COUNT).for_each(|slot| write(slot, "prefix a\nprefix b\n"));
    let pages = [0, 1, 2].map(|slot| start(&mut cluster, slot, &long_holds));
    (0..NODE_COUNT).for_each(|slot| drop(cluster.ready(slot)));
    let leader = cluster.leader().0;
    let odd = (leader + 1) % NODE_COUNT;
    write(odd, "prefix a\n");
    start(&mut cluster, odd, &[("TICKETING_TOKEN", "a-token-that-was-revoked")]);
    let shows = |settings: &str| {
        eventually(settings, || {
            let status = cluster.status(leader).expect("it answers");
            status.value("differs") == Some(&format!("slot={odd} settings={settings}"))
                && status.value("healthy") == Some("true")
        });
    };
    shows("client_tokens,rights,long_holds");
    let count =
        |setting| metric(pages[leader], &format!("differing_nodes{{setting=\"{setting}\"}}"));
    assert_eq!([count("rights"), count("tls")], [Some(1.0), Some(0.0)]);

    cluster.ready(odd);
    let login = Login::single(Some(token)).in_cluster(cluster.identity.fingerprint, 3);
    let mut client = Client::log_in(connect(cluster.identity.slots[odd].clients), &login);
    let held = cluster.leader().1.take(1, "b", 250);
    client.send(&[acquire(1, 0, 1, "b"), renewal(2, held, "b")].concat());
    assert!(matches!(
        [answer(&mut client), answer(&mut client)],
        [Reply::Moved { .. }, Reply::Moved { .. }]
    ));

    write(odd, "# The order does not matter.\nprefix b\nprefix a\n");
    cluster.nodes[odd].as_ref().expect("it runs").signal("HUP").expect("it runs");
    shows("client_tokens,long_holds");
}
