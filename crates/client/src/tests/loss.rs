//! Lost connections and faulty servers. An acquire is withdrawn exactly if a byte of it may have
//! been sent.

use super::*;
use ticketing_wire_codec::{ErrorCode, RequestKind, Token};
use tokio::io::AsyncReadExt;

/// Size of an acquire frame with a key of one byte.
const FRAME_SIZE_BYTES: usize = 14;

#[tokio::test(start_paused = true)]
async fn an_acquire_is_withdrawn_if_the_connection_ends_after_any_of_its_bytes() {
    for size in 0..=FRAME_SIZE_BYTES {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        settle().await;
        let call = acquiring(&broker, "k", options(5, 30));
        settle().await;
        let mut bytes = vec![0; size];
        peer.stream.read_exact(&mut bytes).await.expect("sent");
        let lost = peer.nonce;
        drop(peer);
        let mut other = network.accept().await;
        let request = withdrawal(&mut other, 1, lost).await;
        if size % 2 == 0 {
            other.reply(request.released()).await;
            let request = other.request().await;
            assert_eq!(request.terms, Some((5, 30)));
            other.reply(request.granted(8)).await;
            assert_eq!(granted(call).await.token(), 8);
        } else {
            other.reply(Reply::NotHeld { request_id: request.id }).await;
            assert_eq!(failed(call).await, Error::Indeterminate, "{size} bytes");
            broker.close().await;
            assert_eq!(other.next().await, None, "not sent again");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_without_a_sent_byte_is_sent_again() {
    // The socket accepts the first request and a part of the second.
    let builder = Broker::builder().address("localhost:1");
    let (broker, mut network) = network(builder, FRAME_SIZE_BYTES + 1);
    let peer = {
        let (_, stream) = network.dialed().await;
        let mut peer = Peer::new(stream);
        let hello = ticketing_wire_codec::Hello {
            mode: ticketing_wire_codec::Mode::Single,
            nonce: peer.nonce,
        };
        peer.send(&hello.encode()).await;
        let mut proof = [0; 32];
        peer.stream.read_exact(&mut proof).await.expect("a proof");
        peer.send(&[1]).await;
        peer
    };
    settle().await;
    let [first, second] = ["a", "b"].map(|key| acquiring(&broker, key, options(5, 30)));
    let later = ["c", "d", "e", "f"].map(|key| acquiring(&broker, key, options(5, 30)));
    settle().await;
    let lost = peer.nonce;
    drop(peer);
    let mut other = network.accept().await;
    // The order stays the same.
    for key in ["c", "d", "e", "f"] {
        let request = other.request().await;
        assert_eq!(request.keys, [key]);
        other.reply(request.granted(3)).await;
    }
    for id in [1, 2] {
        not_withdrawn(&mut other, id, lost).await;
    }
    assert_eq!(failed(first).await, Error::Indeterminate);
    assert_eq!(failed(second).await, Error::Indeterminate);
    for call in later {
        drop(granted(call).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reply_to_a_request_that_was_not_sent_ends_the_session() {
    let builder = Broker::builder().address("localhost:1");
    let (broker, mut network) = network(builder, 2 * FRAME_SIZE_BYTES);
    let mut peer = network.accept().await;
    settle().await;
    let stuck = acquiring(&broker, &"x".repeat(100), options(5, 30));
    settle().await;
    let behind = acquiring(&broker, "k", options(5, 30));
    settle().await;
    let (request_id, token) = (RequestId::new(2).expect("not 0"), Token::new(9).expect("not 0"));
    let reply = Reply::Granted { request_id, token }.encode();
    peer.send(reply.as_bytes()).await;
    let mut other = network.accept().await;
    let request = other.request().await;
    not_withdrawn(&mut other, 1, peer.nonce).await;
    assert_eq!(failed(stuck).await, Error::Indeterminate);
    assert_eq!(request.keys, ["k"]);
    other.reply(request.granted(3)).await;
    assert_eq!(granted(behind).await.token(), 3);
}

#[tokio::test(start_paused = true)]
async fn queued_requests_of_a_lost_connection_move_to_another_at_once() {
    let (broker, mut network) = single();
    let peer = network.accept().await;
    settle().await;
    // The connection is closed before the call, but the worker does not know yet.
    drop(peer);
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(5, 30));
    let mut other = network.accept().await;
    let request = other.request().await;
    other.reply(request.granted(1)).await;
    drop(granted(call).await);
    assert_eq!(begin.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn one_connection_is_enough() {
    let (broker, mut network) = single();
    let mut first = network.accept().await;
    let server = tokio::spawn(network.accept().await.serve(1));
    settle().await;
    let call = acquiring(&broker, "lost", options(5, 30));
    first.request().await;
    drop(first);
    granted(call).await.release().await.expect("released");
    for _ in 0..5 {
        let ticket = broker.acquire("k", options(5, 30)).await.expect("granted");
        ticket.release().await.expect("released");
    }
    broker.close().await;
    assert_eq!(server.await.expect("served").len(), 1 + 2 + 10);
}

/// Answers an acquire with `bytes`, which must end the session.
async fn ends_session(case: &str, bytes: impl Fn(&servers::Request) -> Vec<u8>) {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    peer.send(&bytes(&request)).await;
    let next = tokio::time::timeout(seconds(1), peer.next()).await;
    assert_eq!(next, Ok(None), "{case}");
    not_withdrawn(&mut network.accept().await, 1, peer.nonce).await;
    assert_eq!(failed(call).await, Error::Indeterminate, "{case}");
}

#[tokio::test(start_paused = true)]
async fn an_invalid_reply_ends_the_session() {
    let encoded = |reply: Reply| reply.encode().as_bytes().to_vec();
    let other = RequestId::new(2).expect("not 0");
    let token = Token::new(9).expect("not 0");
    type Bytes = Box<dyn Fn(&servers::Request) -> Vec<u8>>;
    let cases: Vec<(&str, Bytes)> = vec![
        ("unknown id", Box::new(move |_| encoded(Reply::Granted { request_id: other, token }))),
        (
            "a set's grant",
            Box::new(move |r| encoded(Reply::GrantedSet { request_id: r.id, token })),
        ),
        ("a release's answer", Box::new(move |r| encoded(Reply::Released { request_id: r.id }))),
        ("not held", Box::new(move |r| encoded(Reply::NotHeld { request_id: r.id }))),
        (
            "a release's code",
            Box::new(move |r| {
                encoded(Reply::Refused { request_id: r.id, code: ErrorCode::BadToken })
            }),
        ),
        ("an unknown code", Box::new(|_| b"E\x00\x09\x00\x00\x00\x00\x00\x00\x00\x01\x08".into())),
        ("an unknown opcode", Box::new(|_| b"Z\x00\x08\x00\x00\x00\x00\x00\x00\x00\x01".into())),
        ("a wrong length", Box::new(|_| b"T\x00\x09\x00\x00\x00\x00\x00\x00\x00\x01\x00".into())),
        ("a slot", Box::new(|_| b"M\x00\x09\x00\x00\x00\x00\x00\x00\x00\x01\x00".into())),
        ("L", Box::new(|_| b"L\x00\x01\xff".into())),
        ("id 0", Box::new(|_| b"T\x00\x08\x00\x00\x00\x00\x00\x00\x00\x00".into())),
        (
            "token 0",
            Box::new(|_| b"A\x00\x10\x00\x00\x00\x00\x00\x00\x00\x01\0\0\0\0\0\0\0\0".into()),
        ),
    ];
    for (case, bytes) in cases {
        ends_session(case, bytes).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_reply_ends_the_session() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    let reply = request.granted(4).encode();
    peer.send(&[reply.as_bytes(), reply.as_bytes()].concat()).await;
    let ticket = granted(call).await;
    assert_eq!(peer.next().await, None);
    let mut other = network.accept().await;
    drop(ticket);
    assert_eq!(other.request().await.token, Some(4));
}

#[tokio::test(start_paused = true)]
async fn replies_can_arrive_byte_by_byte() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    for byte in request.granted(4).encode().as_bytes() {
        assert!(!call.is_finished());
        peer.send(&[*byte]).await;
        settle().await;
    }
    assert_eq!(granted(call).await.token(), 4);
}

#[tokio::test(start_paused = true)]
async fn an_acquire_is_withdrawn_if_the_connection_ends_within_the_reply() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    peer.send(&request.granted(4).encode().as_bytes()[..18]).await;
    let lost = peer.nonce;
    drop(peer);
    let mut other = network.accept().await;
    let request = withdrawal(&mut other, 1, lost).await;
    other.reply(request.released()).await;
    let request = other.request().await;
    other.reply(request.granted(5)).await;
    assert_eq!(granted(call).await.token(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_any_reply_is_closed_after_the_answer_grace() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let earlier = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    // The server refuses a probe, so the client sends no more of them.
    wait(&mut peer, seconds(2)).await;
    peer.reply(Reply::TimedOut { request_id: request.id }).await;
    assert_eq!(failed(earlier).await, Error::Timeout);
    let mut other = network.accept().await;
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(0, 30));
    peer.request().await;
    assert_eq!(failed(call).await, Error::Indeterminate);
    assert_eq!(begin.elapsed(), seconds(5));
    assert_eq!(peer.next().await, None);
    withdrawal(&mut other, 3, peer.nonce).await;
}

/// Checks that a connection was closed 2.5 s after a probe, which was sent after 1 s.
fn is_closed_after_a_probe(begin: Instant) {
    let time = begin.elapsed().as_millis();
    assert!((3_500..3_700).contains(&time), "{time} ms");
}

#[tokio::test(start_paused = true)]
async fn an_acquire_leaves_a_connection_that_does_not_answer_a_probe() {
    let (broker, mut network) = single();
    let mut silent = network.accept().await;
    settle().await;
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(60, 30));
    silent.request().await;
    tokio::time::sleep(seconds(2)).await;
    let mut other = network.accept().await;
    let request = withdrawal(&mut other, 1, silent.nonce).await;
    is_closed_after_a_probe(begin);
    other.reply(request.released()).await;
    let request = other.request().await;
    assert_eq!(request.terms, Some((57, 30)), "the remaining wait");
    other.reply(request.granted(8)).await;
    assert_eq!(granted(call).await.token(), 8);
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_is_closed_if_all_its_acquires_are_cancelled() {
    let (broker, mut network) = single();
    let mut silent = network.accept().await;
    settle().await;
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(255, 30));
    silent.request().await;
    call.abort();
    while silent.next().await.is_some() {}
    assert_eq!(begin.elapsed(), Duration::from_millis(2500), "after the withdrawal");
}

#[tokio::test(start_paused = true)]
async fn a_connection_whose_server_reads_nothing_is_closed() {
    let (broker, mut network) = network(Broker::builder().address("localhost:1"), 64);
    let _silent = network.accept().await;
    let _in_handshake = network.dialed().await;
    settle().await;
    let begin = Instant::now();
    let key = "x".repeat(100);
    let _calls: Vec<_> = (0..700).map(|_| acquiring(&broker, &key, options(100, 250))).collect();
    network.dialed().await;
    is_closed_after_a_probe(begin);
}

#[tokio::test(start_paused = true)]
async fn a_connection_with_other_replies_stays_open_and_a_late_grant_is_released() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(5, 30));
    let overdue = peer.request().await;
    wait(&mut peer, seconds(3)).await;
    let other = acquiring(&broker, "other", options(5, 30));
    let request = peer.request().await;
    peer.reply(Reply::TimedOut { request_id: request.id }).await;
    assert_eq!(failed(other).await, Error::Timeout);
    assert_eq!(failed(call).await, Error::Indeterminate);
    assert_eq!(begin.elapsed(), seconds(10));
    let nonce = peer.nonce;
    not_withdrawn(&mut peer, 1, nonce).await;
    tokio::time::sleep(seconds(60)).await;
    peer.reply(overdue.granted(8)).await;
    let release = peer.request().await;
    assert_eq!((release.kind, release.token), (RequestKind::Release, Some(8)));
}

#[tokio::test(start_paused = true)]
async fn an_acquire_cancelled_in_the_queue_is_not_sent() {
    let (broker, mut network) = single();
    let call = acquiring(&broker, "cancelled", options(5, 30));
    settle().await;
    call.abort();
    settle().await;
    let mut peer = network.accept().await;
    settle().await;
    let _call = acquiring(&broker, "k", options(5, 30));
    assert_eq!(peer.request().await.keys, ["k"]);
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_arrives_just_before_cancelling_is_released() {
    for keys in [&["k"][..], &["a", "b"]] {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        settle().await;
        let mut call = Box::pin(broker.acquire_set(keys, options(5, 30)));
        let request = tokio::select! {
            _ = &mut call => panic!("not answered yet"),
            request = peer.request() => request,
        };

        peer.reply(request.granted(8)).await;
        // The call has its reply, but is dropped before it is polled again.
        settle().await;
        drop(call);

        let release = peer.request().await;
        assert_eq!((release.keys, release.token), (request.keys, Some(8)));
    }
}
