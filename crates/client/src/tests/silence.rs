//! Connections that go silent are replaced.

use super::*;
use ticketing_wire_codec::Slot;

/// Reads until the client closes the connection, and answers nothing.
async fn ignore(peer: &mut MemoryPeer) {
    while peer.next().await.is_some() {}
}

async fn stays_open(peer: &mut MemoryPeer, time: Duration) -> bool {
    tokio::time::timeout(time, ignore(peer)).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_is_closed_with_a_silent_one() {
    let (broker, mut network) = single();
    let [mut silent, mut idle] = [network.accept().await, network.accept().await];
    settle().await;
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(5, 30));
    assert_eq!(idle.next().await, None, "it gets no withdrawal");
    assert_eq!(begin.elapsed(), Duration::from_millis(3500));
    ignore(&mut silent).await;
    tokio::spawn(network.accept().await.serve(1));
    drop(granted(call).await);
    assert!(begin.elapsed() <= Duration::from_millis(3601));
}

#[tokio::test(start_paused = true)]
async fn a_release_outlasts_two_silent_connections() {
    let (_broker, mut network, _silent, ticket) = release::held().await;
    let begin = Instant::now();
    let release = tokio::spawn(ticket.release());
    tokio::spawn(network.accept().await.serve(1));
    assert!(ended(release).await.is_ok());
    assert!(begin.elapsed() < seconds(3));
}

#[tokio::test(start_paused = true)]
async fn any_byte_ends_a_suspicion() {
    let (_broker, _network, [mut first, second], ticket) = release::held().await;
    tokio::spawn(second.serve(1));
    let _release = tokio::spawn(ticket.release());
    first.request().await;
    assert!(stays_open(&mut first, Duration::from_millis(2499)).await);
    first.send(b"R").await;

    // The release is still unanswered, so the silence counts again from that byte.
    assert!(stays_open(&mut first, Duration::from_millis(5499)).await);
    assert!(!stays_open(&mut first, Duration::from_millis(10)).await);
}

#[tokio::test(start_paused = true)]
async fn a_pause_of_the_client_closes_no_connection() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let _call = acquiring(&broker, "k", options(60, 30));
    peer.request().await;
    let probe = peer.request().await;
    tokio::time::advance(seconds(7)).await;
    settle().await;
    peer.reply(probe.released()).await;
    assert!(stays_open(&mut peer, seconds(2)).await);
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_has_refused_a_probe_is_closed_when_it_goes_silent() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    wait(&mut peer, seconds(2)).await;
    peer.reply(request.granted(8)).await;
    drop(granted(call).await);
    assert!(!stays_open(&mut peer, seconds(3)).await);
}

#[tokio::test(start_paused = true)]
async fn a_short_wait_names_the_silent_connection() {
    let (broker, mut network) = single();
    let _silent = [network.accept().await, network.accept().await];
    let call = acquiring(&broker, "k", options(2, 30));
    tokio::spawn(network.accept().await.serve(1));
    let reason = not_connected(failed(call).await);
    assert!(reason.contains("the connection to localhost:1 went silent"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_makes_the_old_one_show_that_it_lives() {
    for is_alive in [true, false] {
        let (broker, mut network) = cluster();
        let [mut old, mut new, mut idle] = network.accept_cluster().await;
        let call = acquiring(&broker, "k", options(5, 30));
        old.request().await;
        // Only a node that names itself is believed.
        idle.reply(Reply::Leader { leader: Slot::new(1) }).await;
        assert!(tokio::time::timeout(Duration::from_millis(100), old.next()).await.is_err());
        let begin = Instant::now();
        new.reply(Reply::Leader { leader: Slot::new(1) }).await;
        let nonce = old.nonce;
        let probe = withdrawal(&mut old, 2, nonce).await;
        assert_eq!(begin.elapsed(), Duration::ZERO);
        if is_alive {
            old.reply(probe.released()).await;
            assert!(stays_open(&mut old, seconds(1)).await);
        } else {
            tokio::spawn(new.serve(1));
            drop(granted(call).await);
            assert_eq!(begin.elapsed(), Duration::from_millis(500));
        }
        assert!(tokio::time::timeout(seconds(1), idle.next()).await.is_err());
    }
}
