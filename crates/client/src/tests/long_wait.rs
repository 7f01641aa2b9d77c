//! Long waits with rounds and outages of their real length.

use super::*;
use std::sync::atomic::{AtomicUsize, Ordering};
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
        assert_eq!(request.hint.map(|hint| hint.first), first);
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
async fn a_server_that_freezes_near_the_end_does_not_prolong_the_wait() {
    let (broker, mut network) = single();
    let mut frozen = network.accept().await;
    let (begin, call) = (Instant::now(), acquiring(&broker, "k", long(2)));
    frozen.request().await;
    assert_eq!((failed(call).await, begin.elapsed()), (Error::Indeterminate, seconds(7)));

    outage(&mut network, seconds(60)).await;
    withdrawal(&mut network.accept().await, 1, frozen.nonce).await;
}

/// The wait of a request is rounded up, so a round can outlast the whole wait.
#[tokio::test(start_paused = true)]
async fn a_request_that_is_lost_after_the_grace_is_withdrawn_in_the_background() {
    let (broker, mut network) = single();
    let (begin, call) = (Instant::now(), acquiring(&broker, "k", long(2)));
    sleep(Duration::from_millis(900)).await;
    let mut peer = network.accept().await;
    peer.request().await;
    wait(&mut peer, Duration::from_millis(6_600)).await;
    let nonce = peer.nonce;
    drop(peer);
    assert_eq!(failed(call).await, Error::Indeterminate);
    assert_eq!(begin.elapsed(), Duration::from_millis(7_500));

    withdrawal(&mut network.accept().await, 1, nonce).await;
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

#[tokio::test(start_paused = true)]
async fn the_command_line_gets_one_warning_for_each_outage() {
    let (broker, mut network) = single();
    let (warnings, _call) = (broker.divert_warnings(), acquiring(&broker, "k", long(604_800)));
    outage(&mut network, seconds(9)).await;
    assert_eq!(warnings.len(), 0);
    outage(&mut network, seconds(300)).await;
    let mut peer = network.accept().await;
    peer.request().await;
    wait(&mut peer, seconds(200)).await;
    drop(peer);
    outage(&mut network, seconds(9)).await;
    assert_eq!(warnings.len(), 1);
    outage(&mut network, seconds(7)).await;
    assert_eq!(warnings.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_log_gets_one_warning_a_minute_and_its_panic_ends_no_call() {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    struct Logger;
    impl log::Log for Logger {
        fn enabled(&self, _: &log::Metadata<'_>) -> bool {
            true
        }

        fn log(&self, record: &log::Record<'_>) {
            if record.args().to_string().starts_with(r#"still waiting for "logged\u{1b}""#) {
                COUNT.fetch_add(1, Ordering::Relaxed);
                std::panic::resume_unwind(Box::new(()));
            }
        }

        fn flush(&self) {}
    }
    log::set_logger(&Logger).expect("no other test has a logger");
    log::set_max_level(log::LevelFilter::Warn);
    let (broker, mut network) = single();
    let calls = [(); 3].map(|()| acquiring(&broker, "logged\u{1b}", long(604_800)));
    for (time, count) in [(9, 0), (2, 1), (58, 1), (2, 2)] {
        outage(&mut network, seconds(time)).await;
        assert_eq!(COUNT.load(Ordering::Relaxed), count);
    }
    assert!(!calls.iter().any(JoinHandle::is_finished));
}

/// The withdrawal is confirmed 10 s after the loss, but before the next token check.
#[tokio::test(start_paused = true)]
async fn the_end_of_an_outage_causes_no_warning() {
    let (broker, mut network) = single();
    let mut peer = network.accept().await;
    let (warnings, call) = (broker.divert_warnings(), acquiring(&broker, "k", long(604_800)));
    peer.request().await;
    wait(&mut peer, seconds(6)).await;
    drop(peer);
    outage(&mut network, seconds(10)).await;
    tokio::spawn(network.accept().await.serve(8));
    drop(granted(call).await);
    assert_eq!(warnings.len(), 0);
}
