//! Releases: definite answers, repeated attempts, and releases in the background.

use super::*;
use crate::{ErrorCode, ReleaseOutcome};
use std::collections::HashSet;

/// Returns a ticket granted on the first of two connections. The release goes there too.
pub(super) async fn held() -> (Broker, Network, [MemoryPeer; 2], Ticket) {
    let (broker, mut network) = single();
    let mut peers = [network.accept().await, network.accept().await];
    settle().await;
    let call = acquiring(&broker, "k", options(5, 250));
    let request = peers[0].request().await;
    peers[0].reply(request.granted(8)).await;
    let ticket = granted(call).await;
    (broker, network, peers, ticket)
}

fn releasing(ticket: Ticket) -> JoinHandle<Result<ReleaseOutcome, Error>> {
    tokio::spawn(async move { ticket.release().await })
}

#[tokio::test(start_paused = true)]
async fn definite_answers_are_returned() {
    type Answer = fn(RequestId) -> Reply;
    let cases: [(Answer, Result<ReleaseOutcome, Error>); 3] = [
        (|request_id| Reply::Released { request_id }, Ok(ReleaseOutcome::Released)),
        (|request_id| Reply::NotHeld { request_id }, Ok(ReleaseOutcome::NotHeld)),
        (
            |request_id| Reply::Refused { request_id, code: ErrorCode::GroupMismatch },
            Err(Error::Rejected(ErrorCode::GroupMismatch)),
        ),
    ];
    for (answer, expected) in cases {
        let (_broker, _network, [mut first, _second], ticket) = held().await;
        let (outcome, ()) = tokio::join!(ticket.release(), async {
            let request = first.request().await;
            assert_eq!(request.token, Some(8));
            first.reply(answer(request.id)).await;
        });
        assert_eq!(outcome, expected);
        assert!(tokio::time::timeout(seconds(9), first.next()).await.is_err(), "sent once");
    }
}

#[tokio::test(start_paused = true)]
async fn a_release_is_sent_again_after_an_indefinite_answer() {
    let (_broker, _network, [mut first, mut second], ticket) = held().await;
    let begin = Instant::now();
    let release = releasing(ticket);
    let request = first.request().await;
    first.reply(Reply::Indeterminate { request_id: request.id }).await;
    let request = first.request().await;
    assert_eq!(begin.elapsed(), Duration::from_millis(10));
    let code = ErrorCode::NotActive;
    first.reply(Reply::Refused { request_id: request.id, code }).await;
    let request = second.request().await;
    assert_eq!(begin.elapsed(), Duration::from_millis(30));
    second.reply(Reply::Moved { request_id: request.id, leader: None }).await;
    let request = first.request().await;
    assert_eq!(begin.elapsed(), Duration::from_millis(70));
    drop(first);
    let request_again = second.request().await;
    assert_eq!(begin.elapsed(), Duration::from_millis(150));
    assert_eq!((&request_again.keys, request_again.token), (&request.keys, request.token));
    second.reply(Reply::NotHeld { request_id: request_again.id }).await;
    assert_eq!(ended(release).await, Ok(ReleaseOutcome::NotHeld));
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_release_is_sent_again_on_the_other_connection() {
    let (_broker, _network, [mut first, mut second], ticket) = held().await;
    let begin = Instant::now();
    let release = releasing(ticket);
    let silent = first.request().await;
    let repeated = second.request().await;
    assert_eq!(begin.elapsed(), seconds(2));
    assert_eq!((silent.token, repeated.token), (Some(8), Some(8)));
    tokio::time::sleep(Duration::from_millis(400)).await;
    first.reply(silent.released()).await;
    assert_eq!(ended(release).await, Ok(ReleaseOutcome::Released));
    assert_eq!(begin.elapsed(), Duration::from_millis(2400));
    // A late answer to the other attempt does not end the session.
    second.reply(Reply::NotHeld { request_id: repeated.id }).await;
    assert!(tokio::time::timeout(seconds(9), second.next()).await.is_err(), "still connected");
}

#[tokio::test(start_paused = true)]
async fn a_release_behind_a_full_socket_is_sent_again_on_the_other_connection() {
    let (broker, _network, [first, mut second], ticket) = held().await;
    // The server reads nothing on the first connection.
    let sets = (0..199).map(|set| (0..16).map(move |key| format!("{set:04}{key:0120}")));
    let _calls: Vec<_> = sets
        .map(|keys| {
            let broker = broker.clone();
            tokio::spawn(async move { broker.acquire_set(keys, options(60, 30)).await })
        })
        .collect();
    settle().await;
    let begin = Instant::now();
    let release = releasing(ticket);
    let request = second.request().await;
    assert_eq!(request.token, Some(8));
    assert_eq!(begin.elapsed(), seconds(2));
    second.reply(request.released()).await;
    assert_eq!(ended(release).await, Ok(ReleaseOutcome::Released));
    drop(first);
}

#[tokio::test(start_paused = true)]
async fn a_release_without_a_definite_answer_is_unconfirmed_after_five_seconds() {
    let (_broker, _network, [mut first, mut second], ticket) = held().await;
    let begin = Instant::now();
    let result = ticket.release().await;
    assert_eq!(result, Err(Error::ReleaseUnconfirmed));
    assert_eq!(begin.elapsed(), seconds(5));
    let mut attempts = 0;
    for peer in [&mut second, &mut first] {
        while let Ok(Some(request)) = tokio::time::timeout(seconds(9), peer.next()).await {
            assert_eq!(request.token, Some(8));
            attempts += 1;
        }
    }
    assert_eq!(attempts, 2, "at 0 and 2 s, before both connections are closed as silent");
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_attempt_in_the_last_second_does_not_prolong_a_release() {
    let (_broker, _network, [mut first, _second], ticket) = held().await;
    let begin = Instant::now();
    let release = releasing(ticket);

    while begin.elapsed() < Duration::from_millis(4_700) {
        let request_id = first.request().await.id;
        first.reply(Reply::Indeterminate { request_id }).await;
    }

    assert_eq!(ended(release).await, Err(Error::ReleaseUnconfirmed));
    assert_eq!(begin.elapsed(), seconds(5));
}

#[tokio::test(start_paused = true)]
async fn a_release_without_a_connection_is_unconfirmed_after_five_seconds() {
    let (_broker, network, peers, ticket) = held().await;
    drop((network, peers));
    let begin = Instant::now();
    assert_eq!(ticket.release().await, Err(Error::ReleaseUnconfirmed));
    assert_eq!(begin.elapsed(), seconds(5));
}

#[tokio::test(start_paused = true)]
async fn a_release_waits_for_a_new_connection() {
    let (_broker, mut network, peers, ticket) = held().await;
    drop(peers);
    let release = releasing(ticket);
    let mut peer = network.accept().await;
    let request = peer.request().await;
    peer.reply(request.released()).await;
    assert_eq!(ended(release).await, Ok(ReleaseOutcome::Released));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_ticket_is_released_in_the_background() {
    let (_broker, _network, [mut first, mut second], ticket) = held().await;
    drop(ticket);
    let request = first.request().await;
    assert_eq!(request.token, Some(8));
    drop(first);
    let request = second.request().await;
    second.reply(request.released()).await;
}

#[tokio::test(start_paused = true)]
async fn a_release_continues_after_its_future_is_dropped() {
    let (_broker, _network, [mut first, mut second], ticket) = held().await;
    let request = tokio::select! {
        _ = ticket.release() => panic!("not answered"),
        request = first.request() => request,
    };
    drop(ticket);
    assert!(tokio::time::timeout(seconds(1), second.next()).await.is_err(), "the answer is due");
    first.reply(Reply::Indeterminate { request_id: request.id }).await;
    let request = first.request().await;
    assert_eq!(request.token, Some(8));
    first.reply(request.released()).await;
    assert!(tokio::time::timeout(seconds(9), first.next()).await.is_err(), "released once");
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_release_is_sent_again_after_its_future_is_dropped() {
    for dropped_after in [500, 1500] {
        let (_broker, _network, [mut first, mut second], ticket) = held().await;
        let begin = Instant::now();
        let time = Duration::from_millis(dropped_after);
        assert!(tokio::time::timeout(time, ticket.release()).await.is_err(), "not answered");
        assert_eq!(first.request().await.token, Some(8));
        let request = second.request().await;
        assert_eq!(request.token, Some(8));
        assert_eq!(begin.elapsed(), seconds(2));
        second.reply(request.released()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn releases_are_never_refused_for_lack_of_room() {
    const COUNT: u64 = 5000;
    let (broker, mut network) = single();
    let server = tokio::spawn(network.accept().await.serve(1));
    settle().await;
    let mut tickets = Vec::new();
    for key in 0..COUNT {
        tickets.push(broker.acquire(key.to_string(), options(5, 250)).await.expect("granted"));
    }
    drop(tickets);
    broker.close().await;
    let requests = server.await.expect("served");
    let released: HashSet<u64> = requests.iter().filter_map(|request| request.token).collect();
    assert_eq!(released.len() as u64, COUNT);
}

#[tokio::test(start_paused = true)]
async fn a_failed_release_can_be_tried_again() {
    let (_broker, mut network, peers, ticket) = held().await;
    drop(peers);
    for _ in 0..2 {
        assert_eq!(ticket.release().await, Err(Error::ReleaseUnconfirmed));
    }
    let mut peer = network.accept().await;
    let (outcome, ()) = tokio::join!(ticket.release(), async {
        let request = peer.request().await;
        assert_eq!(request.token, Some(8));
        peer.reply(request.released()).await;
    });
    assert_eq!(outcome, Ok(ReleaseOutcome::Released));
    assert_eq!(ticket.release().await, Ok(ReleaseOutcome::Released), "the first answer");
    drop(ticket);
    assert!(tokio::time::timeout(seconds(9), peer.next()).await.is_err(), "sent once");
}

#[tokio::test(start_paused = true)]
async fn simultaneous_releases_of_a_ticket_share_the_answer() {
    let (_broker, _network, [mut first, _second], ticket) = held().await;
    let (one, other, ()) = tokio::join!(ticket.release(), ticket.release(), async {
        let request = first.request().await;
        assert!(tokio::time::timeout(seconds(1), first.next()).await.is_err(), "sent once");
        first.reply(request.released()).await;
    });
    assert_eq!([one, other], [Ok(ReleaseOutcome::Released), Ok(ReleaseOutcome::Released)]);
}

#[tokio::test(start_paused = true)]
async fn simultaneous_releases_of_a_ticket_share_an_error() {
    let (_broker, network, peers, ticket) = held().await;
    drop((network, peers));
    let begin = Instant::now();
    let (one, other) = tokio::join!(ticket.release(), ticket.release());
    assert_eq!([one, other], [Err(Error::ReleaseUnconfirmed), Err(Error::ReleaseUnconfirmed)]);
    assert_eq!(begin.elapsed(), seconds(5));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_ticket_is_released_again_after_an_error() {
    let (_broker, mut network, peers, ticket) = held().await;
    drop(peers);
    assert_eq!(ticket.release().await, Err(Error::ReleaseUnconfirmed));
    drop(ticket);
    assert_eq!(network.accept().await.request().await.token, Some(8));
}

/// Tries the key, and returns the token of the first request that the server receives.
async fn first_token_after_a_try(broker: &Broker, peer: &mut MemoryPeer) -> Option<u64> {
    tokio::select! {
        biased;
        result = broker.acquire("k", options(0, 30)) => panic!("{result:?} without an answer"),
        request = peer.request() => request.token,
    }
}

#[tokio::test(start_paused = true)]
async fn the_release_of_a_dropped_ticket_is_ahead_of_the_next_acquire() {
    let (broker, _network, [mut first, _second], ticket) = held().await;
    drop(ticket);
    assert_eq!(first_token_after_a_try(&broker, &mut first).await, Some(8));
}

#[tokio::test(start_paused = true)]
async fn the_release_of_a_cancelled_grant_is_ahead_of_the_next_acquire() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let mut acquire = Box::pin(broker.acquire("k", options(5, 30)));
    let request = tokio::select! {
        result = &mut acquire => panic!("{result:?} without an answer"),
        request = peer.request() => request,
    };
    peer.reply(request.granted(8)).await;
    settle().await;
    drop(acquire);
    assert_eq!(first_token_after_a_try(&broker, &mut peer).await, Some(8));
}

#[tokio::test(start_paused = true)]
async fn a_ticket_dropped_before_the_runtime_stalls_is_released_once() {
    let (_broker, _network, [mut first, mut second], ticket) = held().await;
    tokio::time::sleep(seconds(2)).await;
    drop(ticket);
    tokio::time::advance(seconds(3)).await;
    let request = first.request().await;
    settle().await;
    first.reply(request.released()).await;
    assert!(tokio::time::timeout(seconds(9), second.next()).await.is_err(), "sent twice");
}

/// Drops the ticket, and lets a minute pass in which no task runs.
async fn drop_and_stall(ticket: Ticket) {
    drop(ticket);
    // `advance` moves the clock in its first poll, and would let other tasks run afterwards.
    tokio::select! {
        biased;
        () = tokio::time::advance(seconds(60)) => unreachable!("it yields once"),
        () = std::future::ready(()) => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_release_stays_ahead_of_the_next_acquire_while_the_runtime_stalls() {
    let (broker, _network, [mut first, _second], ticket) = held().await;
    drop_and_stall(ticket).await;
    assert_eq!(first_token_after_a_try(&broker, &mut first).await, Some(8));
}

#[tokio::test(start_paused = true)]
async fn close_waits_for_a_release_from_before_the_runtime_stalled() {
    let (broker, _network, [mut first, _second], ticket) = held().await;
    drop_and_stall(ticket).await;
    let closing = tokio::spawn(async move { broker.close().await });
    let request = first.request().await;
    assert_eq!(request.token, Some(8));
    tokio::time::sleep(Duration::from_millis(1500)).await;
    assert!(!closing.is_finished());
    first.reply(request.released()).await;
    ended(closing).await;
}
