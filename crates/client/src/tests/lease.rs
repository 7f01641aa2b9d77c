//! The time until which a holder may rely on its lock.

use super::*;
use ticketing_wire_codec::{ErrorCode, Token};

/// Cancels a call and confirms its withdrawal. Then the client knows that the server keeps the
/// order of its decisions.
pub(super) async fn confirm_withdrawal(broker: &Broker, peer: &mut MemoryPeer) {
    let call = acquiring(broker, "cancelled", options(5, 30));
    let acquire = peer.request().await;
    call.abort();
    let nonce = peer.nonce;
    let request = withdrawal(peer, acquire.id.get(), nonce).await;
    peer.reply(Reply::TimedOut { request_id: acquire.id }).await;
    peer.reply(request.released()).await;
    settle().await;
}

/// Returns how much of a lease of 30 s is left if another acquire, which was sent 600 ms after the
/// first one, is answered 300 ms later, just before the grant.
async fn remaining(is_confirmed: bool, answer: fn(&servers::Request) -> Reply) -> Duration {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    if is_confirmed {
        confirm_withdrawal(&broker, &mut peer).await;
    }
    let call = acquiring(&broker, "k", options(5, 30));
    let first = peer.request().await;
    tokio::time::sleep(Duration::from_millis(600)).await;
    let _other = acquiring(&broker, "other", options(5, 30));
    let request = peer.request().await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    peer.reply(answer(&request)).await;
    peer.reply(first.granted(8)).await;
    granted(call).await.remaining()
}

#[tokio::test(start_paused = true)]
async fn the_lease_counts_from_the_latest_answered_request() {
    let early = Duration::from_millis(29_100);
    let late = Duration::from_millis(29_700);
    let granted = |request: &servers::Request| request.granted(7);
    let timed_out = |request: &servers::Request| Reply::TimedOut { request_id: request.id };
    let busy = |request: &servers::Request| Reply::Busy { request_id: request.id };
    let refused = |request: &servers::Request| {
        let (request_id, code) = (request.id, ErrorCode::BadKey);
        Reply::Refused { request_id, code }
    };
    assert_eq!(remaining(true, granted).await, late);
    assert_eq!(remaining(true, timed_out).await, late);
    assert_eq!(remaining(true, busy).await, early);
    assert_eq!(remaining(true, refused).await, early);
    assert_eq!(remaining(false, granted).await, early, "no withdrawal was confirmed");
}

#[tokio::test(start_paused = true)]
async fn the_lease_counts_from_sending_a_probe_and_not_from_its_answer() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let call = acquiring(&broker, "k", options(60, 30));
    let acquire = peer.request().await;
    let nonce = peer.nonce;
    let probe = withdrawal(&mut peer, 2, nonce).await;

    tokio::time::sleep(seconds(2)).await;
    peer.reply(probe.released()).await;
    peer.reply(acquire.granted(8)).await;

    assert_eq!(granted(call).await.remaining(), seconds(28));
}

#[tokio::test(start_paused = true)]
async fn while_a_call_waits_the_client_asks_once_a_second() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let begin = Instant::now();
    let call = acquiring(&broker, "k", options(60, 30));
    let acquire = peer.request().await;
    let nonce = peer.nonce;
    for id in 2..=50 {
        let probe = withdrawal(&mut peer, id, nonce).await;
        assert_eq!(probe.id.get(), id, "it names itself");
        assert!(begin.elapsed() - seconds(id - 1) < Duration::from_millis(id + 10));
        peer.reply(probe.released()).await;
    }
    tokio::time::sleep(Duration::from_millis(500)).await;
    peer.reply(acquire.granted(8)).await;
    let ticket = granted(call).await;
    assert!(ticket.remaining() > Duration::from_millis(29_490), "{:?}", ticket.remaining());
    assert!(tokio::time::timeout(seconds(9), peer.next()).await.is_err(), "no call waits");
}

#[tokio::test(start_paused = true)]
async fn a_server_that_does_not_confirm_a_probe_is_not_asked_again() {
    type Answer = fn(RequestId) -> Reply;
    let answers: [Answer; 2] = [
        |request_id| Reply::NotHeld { request_id },
        |request_id| Reply::Refused { request_id, code: ErrorCode::BadKey },
    ];
    for answer in answers {
        let (broker, mut network) = single();
        let mut peer = network.accept().await;
        settle().await;
        let call = acquiring(&broker, "k", options(20, 30));
        let acquire = peer.request().await;
        let nonce = peer.nonce;
        let probe = withdrawal(&mut peer, 2, nonce).await;
        peer.reply(answer(probe.id)).await;
        assert!(tokio::time::timeout(seconds(9), peer.next()).await.is_err(), "asked once");
        peer.reply(acquire.granted(8)).await;
        assert!(granted(call).await.remaining() <= seconds(20));
    }
}

#[tokio::test(start_paused = true)]
async fn other_answers_make_probes_unnecessary() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    confirm_withdrawal(&broker, &mut peer).await;
    let _call = acquiring(&broker, "k", options(60, 30));
    peer.request().await;
    for token in 1..=20 {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let other = acquiring(&broker, "other", options(5, 30));
        let request = peer.request().await;
        assert_eq!(request.keys, ["other"]);
        peer.reply(request.granted(token)).await;
        drop(granted(other).await);
        let request = peer.request().await;
        assert_eq!(request.token, Token::new(token).map(Token::get));
        peer.reply(request.released()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_suspension_shortens_the_lease_for_good() {
    let (broker, mut network) = single();
    tokio::spawn(network.accept().await.serve(1));
    let ticket = broker.acquire("k", options(5, 30)).await.expect("granted");
    let valid_before = ticket.valid_before();
    WALL_LEAD.set(Duration::from_millis(50));
    assert_eq!(ticket.valid_before(), valid_before);
    for lead in [seconds(7), Duration::ZERO] {
        WALL_LEAD.set(lead);
        assert_eq!(ticket.valid_before(), valid_before - seconds(7));
        assert_eq!(ticket.remaining(), seconds(23));
    }
    let (begin, end) = (Instant::now(), tokio::spawn(ticket.lease_end()));
    tokio::time::sleep(Duration::from_millis(1500)).await;
    WALL_LEAD.set(seconds(3600));
    ended(end).await;
    assert_eq!(begin.elapsed(), seconds(2));
    let work = async { Ok::<_, Error>(()) };
    assert_eq!(ticket.hold_while(work).await, Err(Error::LeaseEnded));
}

#[tokio::test(start_paused = true)]
async fn work_that_wakes_before_the_timer_takes_no_step_after_the_lease() {
    let (broker, mut network) = single();
    tokio::spawn(network.accept().await.serve(1));
    let ticket = broker.acquire("k", options(5, 30)).await.expect("granted");

    let work = async {
        WALL_LEAD.set(seconds(3600));
        tokio::task::yield_now().await;
    };
    tokio::select! {
        biased;
        () = ticket.lease_end() => {}
        () = work => panic!("the work has resumed after the lease"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_waited_through_a_suspension_is_released() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    WALL_LEAD.set(seconds(30));
    peer.reply(request.granted(8)).await;
    assert_eq!(failed(call).await, Error::InsufficientLease);
    assert_eq!(peer.request().await.token, Some(8));
}

#[tokio::test(start_paused = true)]
async fn probes_go_on_after_a_node_did_not_lead() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    settle().await;
    let (begin, nonce) = (Instant::now(), peer.nonce);
    let _call = acquiring(&broker, "k", options(60, 30));
    peer.request().await;
    for id in 2..=4 {
        let request_id = withdrawal(&mut peer, id, nonce).await.id;
        assert_eq!(begin.elapsed().as_secs(), id - 1);
        let no_leader = Reply::Refused { request_id, code: ErrorCode::NoLeader };
        peer.reply(if id == 2 { Reply::Indeterminate { request_id } } else { no_leader }).await;
    }
}
