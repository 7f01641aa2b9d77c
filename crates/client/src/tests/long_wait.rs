//! Long waits with rounds and outages of their real length.

use super::*;
use ticketing_auth::SINGLE_FINGERPRINT;
use ticketing_wire_codec::Mode;
use tokio::time::{sleep, timeout};

type Acquiring = JoinHandle<Result<Ticket, Error>>;

fn long(wait_max: u64) -> AcquireOptions {
    options(0, 30).wait_max(seconds(wait_max))
}

/// Returns a long wait whose first request was lost with the connection that had this nonce.
async fn lost(wait_max: u64) -> (Broker, Network, Acquiring, [u8; 16]) {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let call = acquiring(&broker, "k", long(wait_max));
    peer.request().await;
    (broker, network, call, peer.nonce)
}

/// Closes every new connection for this time.
async fn outage(network: &mut Network, time: Duration) {
    let close_all = async { while network.dialed.recv().await.is_some() {} };
    timeout(time, close_all).await.expect_err("the broker lives");
}

async fn refuse_tokens(mut network: Network) {
    let other = ClientToken::new(&[7; 16]).expect("long enough");
    while let Some((_, stream)) = network.dialed.recv().await {
        Peer::accept_as(stream, Mode::Single, &SINGLE_FINGERPRINT, &other).await;
    }
}

#[tokio::test(start_paused = true)]
async fn each_round_asks_for_the_rest_and_keeps_the_place() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let (begin, call) = (Instant::now(), acquiring(&broker, "k", long(600)));
    for (round, first) in [(255, None), (255, Some(1)), (90, Some(1))] {
        let request = peer.request().await;
        assert_eq!(request.terms, Some((round, 30)));
        assert_eq!(request.note.map(|note| note.first), first);
        wait(&mut peer, seconds(round.into())).await;
        peer.reply(Reply::TimedOut { request_id: request.id }).await;
    }
    assert_eq!((failed(call).await, begin.elapsed()), (Error::Timeout, seconds(600)));
}

#[tokio::test(start_paused = true)]
async fn a_withdrawal_outlasts_an_outage_of_many_rounds() {
    let (_broker, mut network, call, nonce) = lost(604_800).await;
    outage(&mut network, seconds(1000)).await;
    let mut peer = network.accept().await;
    let request = withdrawal(&mut peer, 1, nonce).await;
    peer.reply(request.released()).await;
    let server = tokio::spawn(peer.serve(8));
    assert_eq!(granted(call).await.remaining(), seconds(30));
    server.abort();
}

#[tokio::test(start_paused = true)]
async fn an_outage_beyond_the_whole_wait_is_indeterminate() {
    let begin = Instant::now();
    let (_broker, network, call, _) = lost(602).await;
    drop(network);
    assert_eq!((failed(call).await, begin.elapsed()), (Error::Indeterminate, seconds(607)));
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_wait_is_withdrawn_for_ten_more_minutes_and_not_for_days() {
    for (rest, is_withdrawn) in [(590, true), (610, false)] {
        let (_broker, mut network, call, _) = lost(604_800).await;
        outage(&mut network, seconds(1001)).await;
        call.abort();
        outage(&mut network, seconds(rest)).await;
        let mut peer = network.accept().await;
        let request = timeout(seconds(10), peer.request()).await;
        assert_eq!(request.is_ok_and(|request| request.withdrawal().is_some()), is_withdrawn);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_token_ends_the_wait_at_the_next_check() {
    let begin = Instant::now();
    let (broker, network, sent, _) = lost(604_800).await;
    tokio::spawn(refuse_tokens(network));
    sleep(seconds(1)).await;
    let unsent = acquiring(&broker, "other", long(604_800));
    assert_eq!((failed(sent).await, begin.elapsed()), (Error::Indeterminate, seconds(5)));
    assert_eq!((failed(unsent).await, begin.elapsed()), (Error::Unauthorized, seconds(6)));
}
