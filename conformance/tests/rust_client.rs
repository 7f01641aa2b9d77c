//! The Rust client with a real server process.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, Error, ReleaseOutcome, Ticket};
use ticketing_conformance::{ClusterProcess, ServerProcess};
use ticketing_test_servers::free_address;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

/// Time limit for anything that should happen at once, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

async fn connected() -> (ServerProcess, Broker) {
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let server = ServerProcess::start_at(address, &[]).await.expect("it starts");
    let broker = Broker::builder().address(address.to_string()).build().expect("valid settings");
    broker.ready(PATIENCE).await.expect("the server runs");
    (server, broker)
}

async fn restart(server: ServerProcess) -> ServerProcess {
    let address = server.address;
    server.stop().await.expect("it stops");
    ServerProcess::start_at(address, &[]).await.expect("it starts again")
}

fn options(wait: u64, lease: u64) -> AcquireOptions {
    AcquireOptions::new().wait(Duration::from_secs(wait)).lease(Duration::from_secs(lease))
}

fn acquiring(broker: &Broker, key: &'static str) -> JoinHandle<Result<Ticket, Error>> {
    let broker = broker.clone();
    tokio::spawn(async move { broker.acquire(key, options(60, 250)).await })
}

#[tokio::test]
async fn a_key_has_one_holder_and_waiters_are_served_in_order() {
    let (server, broker) = connected().await;
    let first = broker.acquire("k", options(5, 250)).await.expect("free");
    let (sender, mut order) = tokio::sync::mpsc::unbounded_channel();
    let holders = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    for index in 0..20 {
        let (waiter, sender, holders) = (broker.clone(), sender.clone(), Arc::clone(&holders));
        tasks.spawn(async move {
            let ticket = waiter.acquire("k", options(60, 250)).await.expect("granted");
            assert_eq!(holders.fetch_add(1, Ordering::SeqCst), 0, "one holder at a time");
            sender.send((index, ticket.token())).expect("the receiver exists");
            tokio::task::yield_now().await;
            holders.fetch_sub(1, Ordering::SeqCst);
            assert_eq!(ticket.release().await, Ok(ReleaseOutcome::Released));
        });
        // Each probe uses one of the two connections. After both, the server has queued the
        // request.
        for _ in 0..2 {
            let probe = broker.acquire(format!("probe-{index}"), options(0, 1)).await;
            probe.expect("free").release().await.expect("released");
        }
    }
    let mut token_last = first.token();
    first.release().await.expect("released");
    drop(sender);
    let mut indexes = Vec::new();
    while let Some((index, token)) = order.recv().await {
        assert!(token > token_last, "tokens grow");
        token_last = token;
        indexes.push(index);
    }
    tasks.join_all().await;
    assert_eq!(indexes, (0..20).collect::<Vec<_>>());
    server.stop().await.expect("it stops");
}

#[tokio::test]
async fn waits_time_out_and_locks_are_not_reentrant() {
    let (_server, broker) = connected().await;
    let held = broker.acquire("k", options(5, 250)).await.expect("free");
    assert_eq!(broker.acquire("k", options(0, 30)).await.err(), Some(Error::Timeout));
    assert_eq!(broker.acquire("k", options(1, 30)).await.err(), Some(Error::Timeout));
    held.release().await.expect("released");
    let next = broker
        .acquire("k", options(0, 30))
        .await
        .expect("the requests that timed out left the queue");
    next.release().await.expect("released");
}

#[tokio::test]
async fn sets_are_all_or_nothing_and_have_one_token() {
    let (_server, broker) = connected().await;
    let one = broker.acquire("b", options(5, 250)).await.expect("free");
    assert_eq!(broker.acquire_set(["a", "b"], options(0, 30)).await.err(), Some(Error::Timeout));
    let a = broker.acquire("a", options(0, 30)).await.expect("not held by the failed set");
    a.release().await.expect("released");
    one.release().await.expect("released");
    let set = broker.acquire_set(["b", "a", "b"], options(5, 250)).await.expect("free");
    assert_eq!(broker.acquire("a", options(0, 30)).await.err(), Some(Error::Timeout));
    assert_eq!(broker.acquire("b", options(0, 30)).await.err(), Some(Error::Timeout));
    assert_eq!(set.release().await, Ok(ReleaseOutcome::Released));
    drop(broker.acquire("a", options(0, 30)).await.expect("free again"));
}

#[tokio::test]
async fn an_ended_lease_passes_the_lock_on_and_a_late_release_is_reported() {
    let (_server, broker) = connected().await;
    let first = broker.acquire("k", options(5, 1)).await.expect("free");
    let second = broker.acquire("k", options(60, 250)).await.expect("after the first lease");
    assert!(first.remaining().is_zero(), "`valid_before` is not after the end of the lease");
    assert!(second.token() > first.token());
    assert_eq!(first.release().await, Ok(ReleaseOutcome::NotHeld));
    assert_eq!(second.release().await, Ok(ReleaseOutcome::Released));
}

#[tokio::test]
async fn dropped_tickets_and_cancelled_acquires_are_released() {
    let (_server, broker) = connected().await;
    drop(broker.acquire("k", options(5, 250)).await.expect("free"));
    let held = broker.acquire("k", options(60, 250)).await.expect("released by the drop");
    let cancelled = acquiring(&broker, "k");
    let probe = broker.acquire("probe", options(5, 30)).await.expect("free");
    probe.release().await.expect("released");
    cancelled.abort();
    held.release().await.expect("released");
    // The cancelled acquire may have been granted. Then it is released at once.
    let next = broker.acquire("k", options(60, 250)).await.expect("granted");
    next.release().await.expect("released");
}

#[tokio::test]
async fn a_wrong_token_is_unauthorized() {
    let server = ServerProcess::start(&["--token", "the right token, long enough"])
        .await
        .expect("it starts");
    let builder = Broker::builder().address(server.address.to_string());
    let right = builder.clone().token("the right token, long enough").build().expect("valid");
    right.ready(PATIENCE).await.expect("accepted");
    let wrong = builder.token("a wrong token, long enough").build().expect("valid");
    let error = wrong.acquire("k", options(1, 30)).await.expect_err("refused");
    assert_eq!(error, Error::Unauthorized);
}

#[tokio::test(flavor = "multi_thread")]
async fn hundreds_of_callers_share_two_connections() {
    let (_server, broker) = connected().await;
    let mut tasks = JoinSet::new();
    for index in 0..500 {
        let broker = broker.clone();
        tasks.spawn(async move {
            let key = format!("key-{}", index % 50);
            for _ in 0..10 {
                let ticket = broker.acquire(&key, options(60, 250)).await.expect("granted");
                // On a machine that stalls for 2 s, the outcome may be that of a second attempt.
                ticket.release().await.expect("a definite answer");
            }
        });
    }
    tasks.join_all().await;
    broker.close().await;
}

#[tokio::test]
async fn the_client_reconnects_to_a_restarted_server_and_tokens_grow() {
    let (server, broker) = connected().await;
    let before = broker.acquire("k", options(5, 250)).await.expect("free");
    let _server = restart(server).await;
    let after = broker.acquire("k", options(60, 250)).await.expect("granted after reconnecting");
    assert!(after.token() > before.token());
    assert_eq!(before.release().await, Ok(ReleaseOutcome::NotHeld));
    assert_eq!(after.release().await, Ok(ReleaseOutcome::Released));
}

#[tokio::test]
async fn a_waiting_call_survives_a_restart_of_the_server() {
    let (server, broker) = connected().await;
    let before = broker.acquire("k", options(5, 250)).await.expect("free");
    let waiting = acquiring(&broker, "k");
    // Each probe uses one of the two connections. After both, the server has queued the request.
    for _ in 0..2 {
        broker.acquire("probe", options(5, 30)).await.expect("free").release().await.expect("held");
    }
    assert!(!waiting.is_finished());
    let _server = restart(server).await;
    let after = waiting.await.expect("no panic").expect("the new server has no other holder");
    assert!(after.token() > before.token());
}

fn cluster_broker(cluster: &ClusterProcess) -> Broker {
    let fingerprint = cluster.fingerprint();
    Broker::builder()
        .addresses(cluster.addresses().split(','))
        .fingerprint(fingerprint.into())
        .token(cluster.token())
        .build()
        .expect("valid settings")
}

/// Acquires and releases a key until it is told to stop. The leases are longer than the test, so a
/// lock without a holder would stop it.
async fn keep_busy(broker: Broker, key: String, stop: watch::Receiver<bool>) {
    let mut token_last = 0;
    while !*stop.borrow() {
        let ticket = broker.acquire(&key, options(60, 250)).await.expect("granted");
        assert!(ticket.token() > token_last, "tokens grow across leaders");
        token_last = ticket.token();
        // After a lost answer, the client asks again, and the lock is no longer held.
        ticket.release().await.expect("a definite answer");
    }
}

/// Runs eight callers on different keys while the leader ends. No call may fail.
async fn call_during(
    cluster: &mut ClusterProcess,
    end_leader: impl AsyncFnOnce(&mut ClusterProcess) -> Result<(), String>,
) {
    let broker = cluster_broker(cluster);
    broker.ready(PATIENCE).await.expect("the cluster runs");
    let (stop, stopped) = watch::channel(false);
    let mut callers = JoinSet::new();
    for caller in 0..8 {
        callers.spawn(keep_busy(broker.clone(), format!("key-{caller}"), stopped.clone()));
    }
    tokio::time::sleep(Duration::from_millis(500)).await;
    end_leader(cluster).await.expect("another node leads");
    // The broker finds the new leader.
    let ticket = broker.acquire("after", options(60, 250)).await.expect("served again");
    ticket.release().await.expect("released");
    stop.send(true).expect("the callers run");
    callers.join_all().await;
    broker.close().await;
}

#[tokio::test]
async fn a_planned_stop_of_the_leader_fails_no_call() {
    let mut cluster = ClusterProcess::start().await.expect("three nodes");
    call_during(&mut cluster, ClusterProcess::stop_leader).await;
}

#[tokio::test]
async fn a_killed_leader_fails_no_call() {
    let mut cluster = ClusterProcess::start().await.expect("three nodes");
    call_during(&mut cluster, ClusterProcess::kill_leader).await;
}

#[tokio::test]
async fn a_lost_long_hold_names_its_causes() {
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");
    let server = ServerProcess::start_at(address, &["--long-holds=true"]).await.expect("it starts");
    let broker = Broker::builder().address(address.to_string()).build().expect("valid settings");
    let hold = async || {
        let options = options(60, 3).hold_max(Duration::from_secs(3600));
        broker.acquire("k", options).await.expect("free")
    };
    let loss = async |ticket: Ticket| {
        let end = ticket.lease_end();
        let work = ticket.hold_while(async {
            end.await;
            Ok::<(), Error>(())
        });
        let error = tokio::time::timeout(PATIENCE, work).await.expect("an end").unwrap_err();
        assert_eq!(error, Error::LeaseEnded);
        error.to_string()
    };

    let ticket = hold().await;
    server.force_release("k", ticket.token()).await.expect("held");
    let message = loss(ticket).await;
    assert!(message.contains("an operator freed it"), "{message}");

    let ticket = hold().await;
    server.kill().await.expect("it ends");
    let message = loss(ticket).await;
    assert!(message.contains("a renewal failed"), "{message}");
}
