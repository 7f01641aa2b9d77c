//! The listener, the end of a lease, and work under a lock.

use super::*;
use crate::Event;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

/// Returns a broker whose listener writes down all events.
fn listened() -> (Broker, Network, Arc<Mutex<Vec<String>>>) {
    let events = Arc::new(Mutex::new(Vec::new()));
    let written = Arc::clone(&events);
    let builder = Broker::builder().address("localhost:1").listener(move |event| {
        let text = match event {
            Event::Acquired { keys, waited } => format!("acquired {keys:?} {waited:?}"),
            Event::AcquireFailed { keys, error, waited } => {
                format!("failed {keys:?} {} {waited:?}", error.name())
            }
            Event::Connected { address } => format!("connected {address}"),
            Event::Disconnected { address, reason } => format!("lost {address}: {reason}"),
            Event::Released { keys, outcome, held } => {
                format!("released {keys:?} {outcome:?} {held:?}")
            }
        };
        written.lock().expect("no panic").push(text);
        panic!("a listener must not disturb the broker");
    });
    let (broker, network) = network(builder, BUFFER_SIZE_BYTES);
    (broker, network, events)
}

#[tokio::test(start_paused = true)]
async fn a_listener_gets_each_event() {
    let (broker, mut network, events) = listened();
    let seen = || std::mem::take(&mut *events.lock().expect("no panic"));
    let mut peer = network.accept().await;
    let other = network.accept().await;
    settle().await;
    assert_eq!(seen(), ["connected localhost:1", "connected localhost:1"]);

    let call = acquiring(&broker, "k", options(5, 30));
    let request = peer.request().await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    peer.reply(request.granted(8)).await;
    let ticket = granted(call).await;
    assert_eq!(seen(), ["acquired [\"k\"] 300ms"]);

    tokio::time::sleep(seconds(2)).await;
    drop(ticket);
    let release = peer.request().await;
    peer.reply(release.released()).await;
    settle().await;
    assert_eq!(seen(), ["released [\"k\"] Ok(Released) 2s"]);

    assert!(broker.acquire("", options(5, 30)).await.is_err());
    let cancelled = acquiring(&broker, "cancelled", options(5, 30));
    peer.request().await;
    cancelled.abort();
    settle().await;
    assert_eq!(seen(), ["failed [\"cancelled\"] Cancelled 0ns"]);

    drop(other);
    settle().await;
    assert!(seen()[0].starts_with("lost localhost:1: the server closed the connection"));
}

#[tokio::test(start_paused = true)]
async fn a_grant_is_released_if_the_listener_has_used_up_its_time() {
    for (lease, budget) in [(1, 0), (30, 29)] {
        let (failed, failures) = std::sync::mpsc::channel();
        let builder = Broker::builder().address("localhost:1").listener(move |event| {
            let _ = failed.send(matches!(event, Event::AcquireFailed { .. }));
            if matches!(event, Event::Acquired { .. }) {
                // The first poll moves the clock.
                let passing = pin!(tokio::time::advance(seconds(2)));
                let _ = passing.poll(&mut Context::from_waker(Waker::noop()));
            }
        });
        let (broker, mut network) = network(builder, BUFFER_SIZE_BYTES);
        let mut peer = network.accept().await;
        let call = acquiring(&broker, "k", options(5, lease).budget(seconds(budget)));
        let request = peer.request().await;
        peer.reply(request.granted(8)).await;
        assert_eq!(call.await.expect("no panic").err(), Some(Error::InsufficientLease));
        assert_eq!(peer.request().await.token, Some(8));
        assert!(!failures.try_iter().any(|is_failure| is_failure), "the call has had its event");
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_lease_is_a_future() {
    let (broker, mut network) = single();
    tokio::spawn(network.accept().await.serve(1));
    let begin = Instant::now();
    let ticket = broker.acquire("k", options(5, 30)).await.expect("granted");
    let end = tokio::spawn(ticket.lease_end());
    ticket.lease_end().await;
    assert_eq!(Instant::now(), ticket.valid_before().into());
    assert!(begin.elapsed() >= seconds(30));
    end.await.expect("it can outlive the ticket");
}
