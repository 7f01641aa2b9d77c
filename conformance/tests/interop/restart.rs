//! The released client when its server is restarted or killed.

use crate::{LEASE, NO_BUDGET, SOON, broker, hold, server, try_once};
use std::net::Ipv4Addr;
use std::time::Duration;
use ticketing::TicketError;
use ticketing_conformance::ServerProcess;
use ticketing_test_servers::free_address;

#[tokio::test]
async fn the_client_reconnects_and_tokens_still_grow() {
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let server = ServerProcess::start_at(address, &[]).await.expect("starts");
    let broker = broker(address).await;
    let ticket = hold(&broker, "k").await;
    let before = ticket.token();
    server.stop().await.expect("the server stops in order");
    let server = ServerProcess::start_at(address, &[]).await.expect("starts again");
    assert!(broker.wait_ready(SOON).await, "the released client reconnects");
    let again = hold(&broker, "k").await;
    assert!(again.token() > before);
    // The new server does not know the old grant, and its release does not affect the new one.
    ticket.release().await.expect("answered");
    let waited = broker.acquire("k", Duration::ZERO, LEASE, NO_BUDGET).await;
    assert!(matches!(waited, Err(TicketError::Timeout)), "the new grant is still held");
    again.release().await.expect("released");
    server.stop().await.expect("the server stops in order");
}

#[tokio::test]
async fn a_ticket_outlasts_the_crashes_of_a_durable_server() {
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let directory = tempfile::tempdir().expect("a directory");
    let arguments = ["--durable", "--state-dir", directory.path().to_str().expect("text")];
    let mut server = ServerProcess::start_at(address, &arguments).await.expect("starts");
    let holder = broker(address).await;
    let mut last_token = 0;
    for _ in 0..3 {
        let ticket = hold(&holder, "k").await;
        assert!(ticket.token() > last_token);
        last_token = ticket.token();
        server.kill().await.expect("killed");
        server = ServerProcess::start_at(address, &arguments).await.expect("starts again");
        let rival = broker(address).await;
        hold(&rival, "free").await.release().await.expect("released");
        assert!(matches!(try_once(&rival, "k").await, Err(TicketError::Timeout)), "still held");
        assert!(holder.wait_ready(SOON).await, "the released client reconnects");
        ticket.release().await.expect("released");
    }
    let again = try_once(&holder, "k").await.expect("the old token has released the key");
    again.release().await.expect("released");
}

#[tokio::test]
async fn a_pending_request_is_indeterminate_if_the_server_is_killed() {
    let server = server(&[]).await;
    let broker = broker(server.address).await;
    let held = hold(&broker, "k").await;
    let waiter = tokio::spawn({
        let broker = broker.clone();
        async move { broker.acquire("k", Duration::from_secs(60), LEASE, NO_BUDGET).await }
    });
    // Time for the request to reach the server. Otherwise it has another outcome and the test
    // fails.
    tokio::time::sleep(Duration::from_millis(500)).await;
    server.kill().await.expect("killed");
    let outcome = waiter.await.expect("the waiter ends");
    assert!(matches!(outcome, Err(TicketError::Indeterminate)), "{:?}", outcome.err());
    drop(held);
}
