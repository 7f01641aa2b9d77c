//! Closing a broker.

use super::*;

#[tokio::test(start_paused = true)]
async fn closing_ends_pending_calls_and_refuses_new_ones() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let sent = acquiring(&broker, "k", options(5, 30));
    let served = tokio::spawn(async move {
        peer.request().await;
        let nonce = peer.nonce;
        not_withdrawn(&mut peer, 1, nonce).await;
        peer.next().await
    });
    settle().await;
    broker.close().await;
    assert_eq!(failed(sent).await, Error::Indeterminate);
    assert_eq!(served.await.expect("as scripted"), None);
    assert_eq!(error(broker.acquire("k", options(5, 30)).await), Error::Closed);
    assert_eq!(error(broker.ready(seconds(1)).await), Error::Closed);
    broker.close().await;

    let (broker, _network) = single();
    let unsent = acquiring(&broker, "k", options(5, 30));
    settle().await;
    let begin = Instant::now();
    broker.close().await;
    assert_eq!(failed(unsent).await, Error::Closed);
    assert_eq!(begin.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn closing_waits_for_releases_for_a_limited_time() {
    for is_answered in [true, false] {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        settle().await;
        let call = acquiring(&broker, "k", options(5, 30));
        let request = peer.request().await;
        peer.reply(request.granted(8)).await;
        drop(granted(call).await);
        let release = peer.request().await;
        let begin = Instant::now();
        let closing = tokio::spawn({
            let broker = broker.clone();
            async move { broker.close().await }
        });
        tokio::time::sleep(seconds(1)).await;
        assert!(!closing.is_finished());
        assert_eq!(error(broker.acquire("k", options(5, 30)).await), Error::Closed);
        if is_answered {
            peer.reply(release.released()).await;
        }
        closing.await.expect("closed");
        assert_eq!(begin.elapsed(), seconds(if is_answered { 1 } else { 5 }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_arrives_while_closing_is_released() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let held = acquiring(&broker, "held", options(5, 30));
    let request = peer.request().await;
    peer.reply(request.granted(8)).await;
    let waiting = acquiring(&broker, "waiting", options(5, 30));
    let late = peer.request().await;
    drop(granted(held).await);
    let release = peer.request().await;
    let closing = tokio::spawn(async move { broker.close().await });
    assert_eq!(failed(waiting).await, Error::Indeterminate);
    let nonce = peer.nonce;
    let withdrawal = withdrawal(&mut peer, late.id.get(), nonce).await;
    peer.reply(late.granted(9)).await;
    peer.reply(withdrawal.released()).await;
    peer.reply(release.released()).await;
    let late_release = peer.request().await;
    assert_eq!(late_release.token, Some(9));
    settle().await;
    assert!(!closing.is_finished());
    peer.reply(late_release.released()).await;
    closing.await.expect("closed");
}

#[tokio::test(start_paused = true)]
async fn closing_waits_for_withdrawals_for_a_limited_time() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let sent = acquiring(&broker, "k", options(60, 30));
    let request = peer.request().await;
    let begin = Instant::now();
    let closing = tokio::spawn(async move { broker.close().await });
    assert_eq!(failed(sent).await, Error::Indeterminate);
    assert_eq!(begin.elapsed(), Duration::ZERO);
    let nonce = peer.nonce;
    withdrawal(&mut peer, request.id.get(), nonce).await;
    closing.await.expect("closed");
    assert_eq!(begin.elapsed(), seconds(5));
}

#[tokio::test(start_paused = true)]
async fn closing_ends_a_call_whose_lost_request_is_being_withdrawn() {
    let (broker, mut network) = single();
    let mut peers = [network.accept().await, network.accept().await];
    settle().await;
    let call = acquiring(&broker, "k", options(60, 30));
    peers[0].request().await;
    let [first, mut second] = peers;
    let lost = first.nonce;
    drop(first);
    let request = withdrawal(&mut second, 1, lost).await;
    let closing = tokio::spawn(async move { broker.close().await });
    assert_eq!(failed(call).await, Error::Indeterminate);
    assert!(!closing.is_finished());
    second.reply(request.released()).await;
    closing.await.expect("closed");
}

#[tokio::test(start_paused = true)]
async fn closing_does_not_wait_for_the_caller() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let mut call = Box::pin(broker.acquire("k", options(60, 30)));
    tokio::select! {
        _ = &mut call => panic!("not answered"),
        _ = peer.request() => {}
    }
    let server = tokio::spawn(peer.serve(1));
    let begin = Instant::now();
    broker.close().await;
    assert_eq!(begin.elapsed(), Duration::ZERO);
    assert_eq!(error(call.await), Error::Indeterminate);
    assert_eq!(server.await.expect("served").len(), 1, "the withdrawal");
}

#[tokio::test(start_paused = true)]
async fn a_release_after_closing_is_refused() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    peer.reply(request.granted(8)).await;
    let ticket = granted(call).await;
    broker.close().await;
    assert_eq!(ticket.release().await, Err(Error::Closed));
}

#[tokio::test(start_paused = true)]
async fn a_ticket_keeps_the_connections_open() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    peer.reply(request.granted(8)).await;
    let ticket = granted(call).await;
    drop(broker);
    assert!(tokio::time::timeout(seconds(60), peer.next()).await.is_err(), "still open");
    drop(ticket);
    let release = peer.request().await;
    peer.reply(Reply::NotHeld { request_id: release.id }).await;
    assert_eq!(peer.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn releases_are_carried_out_while_the_broker_closes() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let mut tickets = Vec::new();
    for token in [8, 9] {
        let call = acquiring(&broker, "k", options(5, 30));
        let request = peer.request().await;
        peer.reply(request.granted(token)).await;
        tickets.push(granted(call).await);
    }
    drop(tickets.pop());
    peer.request().await;
    let closing = tokio::spawn({
        let broker = broker.clone();
        async move { broker.close().await }
    });
    settle().await;
    let (outcome, ()) = tokio::join!(tickets[0].release(), async {
        let request = peer.request().await;
        assert_eq!(request.token, Some(8));
        // The connection is lost, so both releases are sent again on a new one.
        drop(peer);
        let mut peer = network.accept().await;
        for _ in 0..2 {
            let request = peer.request().await;
            peer.reply(request.released()).await;
        }
    });
    assert_eq!(outcome, Ok(crate::ReleaseOutcome::Released));
    closing.await.expect("closed");
}

#[test]
fn a_broker_that_has_outlived_its_runtime_says_so() {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build();
    let build = async { single() };
    let (broker, _network) = runtime().expect("a runtime").block_on(build);
    let acquire = broker.acquire("k", AcquireOptions::new());
    let error = runtime().expect("a runtime").block_on(acquire).expect_err("it is closed");
    let message = error.to_string();
    assert!(message.starts_with("the broker is closed; create a new one"), "{message}");
    assert!(message.contains("the Tokio runtime that created it"), "{message}");
}
