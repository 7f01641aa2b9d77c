//! The client in the programs that users write: `select!` in a task, and threads that block.

use std::future::pending;
use std::thread;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, ReleaseOutcome};
use ticketing_test_models::servers::{Peer, Request};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

ticketing_test_models::reset_surroundings!();

/// Grants only the key `free`. Confirms releases and withdrawals.
async fn serve(stream: TcpStream, requests: mpsc::UnboundedSender<Request>) {
    let mut peer = Peer::accept(stream).await;
    while let Some(request) = peer.next().await {
        if !request.kind.is_acquire() {
            peer.reply(request.released()).await;
        } else if request.keys == ["free"] {
            peer.reply(request.granted(1)).await;
        }
        // The test may have ended.
        let _ = requests.send(request);
    }
}

/// Returns a broker, and the requests that its server receives.
async fn connected() -> (Broker, mpsc::UnboundedReceiver<Request>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let (sender, requests) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, sender.clone()));
        }
    });
    (Broker::builder().address(address).build().expect("valid settings"), requests)
}

#[tokio::test(flavor = "multi_thread")]
async fn select_ends_work_with_its_lease() {
    let (broker, _requests) = connected().await;
    let options = AcquireOptions::new().lease(Duration::from_secs(1));
    let ticket = broker.acquire("free", options).await.expect("granted");
    tokio::select! {
        () = pending() => unreachable!("endless work"),
        () = ticket.lease_end() => assert!(ticket.remaining().is_zero()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acquire_that_select_drops_is_withdrawn() {
    let (broker, mut requests) = connected().await;
    let acquire = tokio::select! {
        result = broker.acquire("taken", AcquireOptions::new()) => panic!("{result:?}"),
        request = requests.recv() => request.expect("the acquire"),
    };
    let request = requests.recv().await.expect("a withdrawal");
    assert_eq!(request.withdrawal().map(|withdrawn| withdrawn.request_id), Some(acquire.id));
}

#[tokio::test]
async fn a_spawned_release_outlives_its_ticket_and_is_sent_once() {
    let (broker, mut requests) = connected().await;
    let ticket = broker.acquire("free", AcquireOptions::new()).await.expect("granted");
    let task = tokio::spawn(ticket.release());
    drop(ticket);
    assert_eq!(task.await.expect("no panic"), Ok(ReleaseOutcome::Released));
    broker.close().await;
    let mut release_count = 0;
    while let Ok(request) = requests.try_recv() {
        release_count += usize::from(!request.kind.is_acquire());
    }
    assert_eq!(release_count, 1);
}

#[tokio::test]
async fn a_release_that_is_dropped_before_it_runs_still_ends_the_lock_of_a_dropped_ticket() {
    let (broker, mut requests) = connected().await;
    let ticket = broker.acquire_set(["free"], AcquireOptions::new()).await.expect("granted");
    let release = ticket.release();
    drop((ticket, release));
    let kinds = [requests.recv().await, requests.recv().await].map(|r| r.expect("sent").kind);
    assert_eq!(kinds.map(|kind| kind.is_acquire()), [true, false]);
}

#[test]
fn the_threads_of_a_blocking_program_share_a_broker() {
    let runtime = Runtime::new().expect("a runtime");
    let (broker, _requests) = runtime.block_on(connected());
    thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let ticket = runtime.block_on(broker.acquire("free", AcquireOptions::new()));
                let outcome = runtime.block_on(ticket.expect("granted").release());
                assert_eq!(outcome, Ok(ReleaseOutcome::Released));
            });
        }
    });
    runtime.block_on(broker.close());
}
