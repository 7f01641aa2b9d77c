//! Cluster addresses in any order, and errors that name the cause.

use super::*;
use ticketing_wire_codec::Slot;

const SHORT: Duration = Duration::from_millis(20);

async fn accept_as(stream: DuplexStream, slot: u8) -> MemoryPeer {
    let token = ClientToken::none();
    let peer = Peer::accept_as(stream, servers::slot(slot), &FINGERPRINT, &token).await;
    settle().await;
    peer
}

/// Returns the first attempt of each address, in their order.
async fn attempts(network: &mut Network) -> [DuplexStream; 3] {
    let mut dialed = [network.dialed().await, network.dialed().await, network.dialed().await];
    dialed.sort_by_key(|(port, _)| *port);
    dialed.map(|(_, stream)| stream)
}

/// Sends every request on to this slot.
async fn follow(mut peer: MemoryPeer, leader: u8) {
    while let Some(request) = peer.next().await {
        peer.reply(Reply::Moved { request_id: request.id, leader: Slot::new(leader) }).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_hello_names_the_slot() {
    let (broker, mut network) = cluster();
    let [first, second, third] = attempts(&mut network).await;
    tokio::spawn(follow(accept_as(first, 0).await, 1));
    let _silent = accept_as(second, 2).await;
    tokio::spawn(accept_as(third, 1).await.serve(1));
    let begin = Instant::now();
    drop(broker.acquire("k", options(5, 30)).await.expect("granted"));
    assert_eq!(begin.elapsed(), Duration::from_millis(10));
}

#[tokio::test(start_paused = true)]
async fn a_slot_outside_the_cluster_is_refused() {
    let (broker, mut network) = cluster();
    let [first, _second, _third] = attempts(&mut network).await;
    assert_eq!(accept_as(first, 3).await.next().await, None);
    let reason = not_connected(error(broker.ready(SHORT).await));
    assert!(reason.contains("expected a node of a cluster of 3, found slot 3"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_slot_that_two_addresses_claim_is_refused() {
    let (broker, mut network) = cluster();
    let [first, second, third] = attempts(&mut network).await;
    tokio::spawn(follow(accept_as(first, 0).await, 1));
    tokio::spawn(follow(accept_as(third, 2).await, 1));
    assert_eq!(accept_as(second, 0).await.next().await, None);
    tokio::spawn(async move {
        loop {
            accept_as(network.dialed().await.1, 0).await;
        }
    });
    let reason = not_connected(error(broker.acquire("k", options(1, 30)).await));
    assert!(reason.starts_with("the leader (slot 1) at localhost:2 cannot be reached"), "{reason}");
    assert!(reason.contains("localhost:1 and localhost:2 are both slot 0"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_cannot_be_reached_is_named() {
    let (broker, mut network) = cluster();
    let [first, second, third] = attempts(&mut network).await;
    tokio::spawn(follow(accept_as(first, 0).await, 2));
    tokio::spawn(follow(accept_as(third, 1).await, 2));
    drop((accept_as(second, 2).await, network));
    let reason = not_connected(error(broker.acquire("k", options(1, 30)).await));
    assert_eq!(reason, "the leader (slot 2) at localhost:2 cannot be reached: connection refused");
}

#[tokio::test(start_paused = true)]
async fn only_a_server_that_closes_after_a_wait_has_sent_nothing() {
    for (wait, has_hint) in [(Duration::ZERO, false), (seconds(5), true)] {
        let (broker, mut network) = single();
        let silent = [network.dialed().await, network.dialed().await];
        tokio::time::sleep(wait).await;
        drop(silent);

        let reason = not_connected(error(broker.ready(Duration::from_millis(10)).await));
        assert_eq!(reason.contains("sent nothing; use ticketings://"), has_hint, "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_does_not_speak_first_gets_a_hint() {
    let (broker, mut network) = single();
    let _silent = [network.dialed().await, network.dialed().await];
    drop(network);
    for time in [seconds(1), Duration::from_millis(9020)] {
        let reason = not_connected(error(broker.ready(time).await));
        assert!(
            reason.contains("accepted the connection but sent nothing; use ticketings://"),
            "{reason}"
        );
    }
}
