//! Withdrawals of acquires that were sent but not answered.

use super::*;
use ticketing_wire_codec::ErrorCode;

/// Returns a call whose request was lost with the first of two connections, and its withdrawal on
/// the second.
async fn lost(
    options: AcquireOptions,
) -> (Broker, Network, JoinHandle<Result<Ticket, Error>>, MemoryPeer, servers::Request) {
    let (broker, mut network) = single();
    let mut first = network.accept().await;
    let mut second = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options);
    first.request().await;
    let nonce = first.nonce;
    drop(first);
    let request = withdrawal(&mut second, 1, nonce).await;
    (broker, network, call, second, request)
}

async fn is_quiet(peer: &mut MemoryPeer) -> bool {
    tokio::time::timeout(seconds(60), peer.next()).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_acquire_is_withdrawn_on_its_own_connection() {
    let (broker, mut network) = single();
    let mut peers = [network.accept().await, network.accept().await];
    settle().await;
    for _ in 0..2 {
        let peer = &mut peers[0];
        let begin = Instant::now();
        let call = acquiring(&broker, "k", options(255, 30));
        let acquire = peer.request().await;
        call.abort();
        let nonce = peer.nonce;
        let request = withdrawal(peer, acquire.id.get(), nonce).await;
        assert_eq!(begin.elapsed(), Duration::ZERO);
        peer.reply(Reply::TimedOut { request_id: acquire.id }).await;
        peer.reply(request.released()).await;
    }
    assert!(is_quiet(&mut peers[0]).await && is_quiet(&mut peers[1]).await);
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_races_with_the_cancel_is_released() {
    for is_granted_first in [true, false] {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        settle().await;
        let call = acquiring(&broker, "k", options(5, 30));
        let acquire = peer.request().await;
        call.abort();
        settle().await;
        let nonce = peer.nonce;
        if is_granted_first {
            peer.reply(acquire.granted(8)).await;
        }
        let request = withdrawal(&mut peer, 1, nonce).await;
        if !is_granted_first {
            peer.reply(acquire.granted(8)).await;
        }
        peer.reply(request.released()).await;
        let release = peer.request().await;
        assert_eq!((&*release.keys, release.token), (&["k".to_owned()][..], Some(8)));
        peer.reply(Reply::NotHeld { request_id: release.id }).await;
        assert!(is_quiet(&mut peer).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_that_coincides_with_the_grant_loses_no_ticket() {
    let limit = Duration::from_millis(200);
    for is_granted_first in [true, false] {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        settle().await;
        let mut call = Box::pin(tokio::time::timeout(limit, broker.acquire("k", options(5, 30))));
        let acquire = tokio::select! {
            biased;
            result = &mut call => panic!("{result:?}"),
            request = peer.request() => request,
        };
        tokio::time::sleep(limit).await;

        // On another thread, the grant can arrive after the timeout but before the call is dropped.
        if !is_granted_first {
            assert!((&mut call).await.is_err());
        }
        peer.reply(acquire.granted(8)).await;
        settle().await;

        if is_granted_first {
            assert_eq!(call.await.expect("in time").expect("granted").token(), 8);
        } else {
            let begin = Instant::now();
            drop(call);
            assert_eq!(peer.request().await.token, Some(8));
            assert_eq!(begin.elapsed(), Duration::ZERO);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn cancelled_calls_take_no_room() {
    let builder = Broker::builder().address("localhost:1").pending_limit(1);
    let (broker, mut network) = network(builder, BUFFER_SIZE_BYTES);
    let mut peer = network.accept().await;
    settle().await;
    // The server answers nothing in the meantime.
    for id in 0..10_000 {
        let mut call = Box::pin(broker.acquire("k", options(255, 30)));
        tokio::select! {
            result = &mut call => panic!("{result:?}"),
            request = peer.request() => assert_eq!(request.id.get(), 2 * id + 1),
        }
        drop(call);
        let nonce = peer.nonce;
        withdrawal(&mut peer, 2 * id + 1, nonce).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_request_is_sent_again_only_after_its_withdrawal_is_confirmed() {
    type Answer = fn(RequestId) -> Reply;
    let answers: [Answer; 4] = [
        |request_id| Reply::Indeterminate { request_id },
        |request_id| Reply::Moved { request_id, leader: None },
        |request_id| Reply::Refused { request_id, code: ErrorCode::NoLeader },
        |request_id| Reply::Refused { request_id, code: ErrorCode::NotActive },
    ];
    let (_broker, _network, call, mut peer, mut request) = lost(options(5, 30)).await;
    for answer in answers {
        peer.reply(answer(request.id)).await;
        let again = peer.request().await;
        assert_eq!((again.withdrawal(), again.terms), (request.withdrawal(), None));
        request = again;
    }
    tokio::time::sleep(seconds(1)).await;
    peer.reply(request.released()).await;
    let request = peer.request().await;
    assert_eq!(request.terms, Some((4, 30)), "the remaining wait");
    peer.reply(request.granted(8)).await;
    assert_eq!(granted(call).await.token(), 8);
}

#[tokio::test(start_paused = true)]
async fn a_request_with_the_longest_wait_can_be_lost() {
    let (_broker, _network, call, mut peer, request) = lost(options(255, 30)).await;
    peer.reply(request.released()).await;
    let request = peer.request().await;
    assert_eq!(request.terms, Some((255, 30)));
    peer.reply(request.granted(8)).await;
    assert_eq!(granted(call).await.token(), 8);
}

#[tokio::test(start_paused = true)]
async fn a_withdrawal_is_sent_again_over_another_connection() {
    for is_lost in [true, false] {
        let (_broker, mut network, call, peer, request) = lost(options(30, 30)).await;
        let begin = Instant::now();
        let mut other = network.accept().await;
        let lost_after = begin.elapsed();
        let _silent = (!is_lost).then_some(peer);
        let again = other.request().await;
        assert_eq!(again.withdrawal(), request.withdrawal());
        let pause = lost_after + Duration::from_millis(10);
        assert_eq!(begin.elapsed(), if is_lost { pause } else { seconds(2) });
        other.reply(again.released()).await;
        let request = other.request().await;
        other.reply(request.granted(8)).await;
        assert_eq!(granted(call).await.token(), 8);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_times_out_if_its_withdrawal_is_confirmed_after_the_wait() {
    let (_broker, _network, call, mut peer, earlier) = lost(options(1, 30)).await;
    let begin = Instant::now();
    let request = peer.request().await;
    assert_eq!(begin.elapsed(), seconds(2));
    peer.reply(earlier.released()).await;
    peer.reply(request.released()).await;
    assert_eq!(failed(call).await, Error::Timeout);
    assert!(is_quiet(&mut peer).await);
}

#[tokio::test(start_paused = true)]
async fn a_lost_acquire_is_indeterminate_if_its_withdrawal_is_not_confirmed() {
    type Answer = fn(RequestId) -> Reply;
    let answers: [Answer; 2] = [
        |request_id| Reply::NotHeld { request_id },
        |request_id| Reply::Refused { request_id, code: ErrorCode::GroupMismatch },
    ];
    for answer in answers {
        let (_broker, _network, call, mut peer, request) = lost(options(5, 30)).await;
        let begin = Instant::now();
        peer.reply(answer(request.id)).await;
        assert_eq!(failed(call).await, Error::Indeterminate);
        assert_eq!(begin.elapsed(), Duration::ZERO);
        assert!(is_quiet(&mut peer).await);
    }
    let (_broker, network, call, peer, _) = lost(options(5, 30)).await;
    let begin = Instant::now();
    drop((network, peer));
    assert_eq!(failed(call).await, Error::Indeterminate);
    assert_eq!(begin.elapsed(), seconds(10), "the end of the answer grace");
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_acquire_whose_connection_is_lost_is_withdrawn_over_another() {
    let (broker, mut network) = single();
    let mut first = network.accept().await;
    let mut second = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(60, 30));
    first.request().await;
    call.abort();
    let nonce = first.nonce;
    withdrawal(&mut first, 1, nonce).await;
    drop(first);
    let begin = Instant::now();
    let earlier = withdrawal(&mut second, 1, nonce).await;
    let request = withdrawal(&mut second, 1, nonce).await;
    assert_eq!(begin.elapsed(), seconds(2));
    second.reply(earlier.released()).await;
    second.reply(request.released()).await;
    assert!(is_quiet(&mut second).await);
}
