//! The order of calls, and the queue position hints that keep their places.

use super::*;
use ticketing_wire_codec::ErrorCode;

fn not_active(request: &servers::Request) -> Reply {
    Reply::Refused { request_id: request.id, code: ErrorCode::NotActive }
}

#[tokio::test(start_paused = true)]
async fn an_acquire_that_is_sent_again_says_when_it_was_first_sent() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    tokio::time::sleep(seconds(1)).await;
    let call = acquiring(&broker, "k", options(5, 30));
    let mut request = peer.request().await;
    assert_eq!(request.hint, None);
    for now in [1_010_000, 1_030_000] {
        peer.reply(not_active(&request)).await;
        request = peer.request().await;
        assert_eq!(request.hint, Some(servers::QueueHint { first: 1_000_000, now }));
    }
    // The withdrawal names the acquire, and not its hint.
    call.abort();
    let nonce = peer.nonce;
    withdrawal(&mut peer, 5, nonce).await;
}

#[tokio::test(start_paused = true)]
async fn an_immediate_try_has_no_hint() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let _call = acquiring(&broker, "k", options(0, 30));
    let request = peer.request().await;
    peer.reply(not_active(&request)).await;
    assert_eq!(peer.request().await.hint, None);
}

#[tokio::test(start_paused = true)]
async fn calls_of_the_same_microsecond_keep_their_order_in_their_hints() {
    let (broker, mut network) = single();
    let mut first = network.accept().await;
    let second = network.accept().await;
    settle().await;
    let _calls = ["a", "b", "c"].map(|key| acquiring(&broker, key, options(5, 30)));
    for key in ["a", "b", "c"] {
        assert_eq!(first.request().await.keys, [key]);
    }
    drop(first);
    let server = tokio::spawn(second.serve(1));
    settle().await;
    broker.close().await;
    let requests = server.await.expect("served");
    let hint = |key: &str| requests.iter().find(|request| request.keys == [key])?.hint;
    let expected = [1, 2, 3].map(|first| Some(servers::QueueHint { first, now: 3 }));
    assert_eq!(["a", "b", "c"].map(hint), expected);
}

#[tokio::test(start_paused = true)]
async fn the_answer_to_a_hint_is_no_proof_of_time_and_no_error() {
    type Answer = fn(RequestId) -> Reply;
    let answers: [Answer; 3] = [
        |request_id| Reply::Released { request_id },
        |request_id| Reply::NotHeld { request_id },
        |request_id| Reply::Indeterminate { request_id },
    ];
    for answer in answers {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        peer.hint_answer = answer;
        lease::confirm_withdrawal(&broker, &mut peer).await;
        let call = acquiring(&broker, "k", options(5, 30));
        let waiting = peer.request().await;
        tokio::time::sleep(Duration::from_millis(490)).await;
        let _other = acquiring(&broker, "other", options(5, 30));
        let request = peer.request().await;
        peer.reply(not_active(&request)).await;
        assert!(peer.request().await.hint.is_some());
        peer.reply(waiting.granted(8)).await;
        assert_eq!(granted(call).await.remaining(), Duration::from_millis(29_500));
    }
}

#[tokio::test(start_paused = true)]
async fn a_reply_of_the_wrong_kind_to_a_hint_ends_the_session() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    peer.hint_answer = |request_id| Reply::TimedOut { request_id };
    let _call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    peer.reply(not_active(&request)).await;
    peer.request().await;
    assert_eq!(peer.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_for_a_connection_are_sent_in_the_order_of_their_beginning() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let _oldest = acquiring(&broker, "a", options(5, 30));
    let request = peer.request().await;
    peer.reply(not_active(&request)).await;
    drop(peer);
    settle().await;
    // These wait for a connection before the oldest does, because that is in its pause.
    let calls = ["b", "gone", "c"].map(|key| acquiring(&broker, key, options(5, 30)));
    tokio::time::sleep(Duration::from_millis(20)).await;
    calls[1].abort();
    settle().await;
    let mut peer = network.accept().await;
    let _newest = acquiring(&broker, "d", options(5, 30));
    for key in ["a", "b", "c", "d"] {
        assert_eq!(peer.request().await.keys, [key]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_loses_its_connection_unsent_ends_with_its_wait() {
    let (broker, mut network) = network(Broker::builder().address("localhost:1"), 64);
    let peer = network.accept().await;
    let key = "x".repeat(100);
    let _stuck: Vec<_> = (0..700).map(|_| acquiring(&broker, &key, options(100, 250))).collect();
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(2, 30));
    tokio::time::sleep(Duration::from_millis(100)).await;
    drop((peer, network));
    assert_eq!(failed(call).await, Error::Timeout);
    assert_eq!(begin.elapsed(), seconds(2));
}
