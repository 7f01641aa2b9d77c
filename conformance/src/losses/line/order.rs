//! Waiters keep their places over a fault.

use super::client::{LONG_LEASE_SECONDS, Programs, Target, new_connections};
use super::queue::{KEY, Queue, status_shows};
use super::{End, Proxy, Server};
use crate::clock;
use crate::delay;
use crate::failure::{Check, Failure, fail};
use crate::limits::DELAY_COUNT_MAX;
use crate::losses::server_failure;
use crate::process::cluster::ClusterProcess;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

const WAITER_COUNT: usize = 50;
const SPACING: Duration = Duration::from_millis(50);
/// A server reads the hints of a session with one offset while they follow each other within this.
const OFFSET_KEPT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Cut,
    Freeze,
    Kill,
    Stop,
}

/// Calls that are closer together than the delay of a hint can swap. A hint passes through
/// several threads, and a busy machine may delay each.
pub(super) fn tolerance(fault: Instant) -> Duration {
    delay::worst_since(fault) * DELAY_COUNT_MAX
}

/// The holder holds until all are back. [`Fault::Cut`] hits every third waiter, and
/// [`Fault::Kill`] a durable server.
pub(super) async fn single(programs: Programs, fault: Fault) -> Check<String> {
    let mut server = match fault {
        Fault::Kill => Server::start_durable().await?,
        _ => Server::start(None).await?,
    };
    let (proxy, socket) = (Proxy::start(server.address).await?, server.admin_socket());
    let target = Target::single(server.address);
    let behind = if fault == Fault::Cut { proxy.address } else { server.address };
    let some = programs.clients(WAITER_COUNT.div_ceil(3), &Target::single(behind)).await?;
    let others = programs.clients(WAITER_COUNT - some.len(), &target).await?;
    let mut clients: Vec<_> = others.iter().collect();
    for (third, client) in some.iter().enumerate() {
        clients.insert(third * 3, client);
    }
    let held = others[0].hold(KEY, LONG_LEASE_SECONDS).await?;
    let mut queue = Queue::new(Duration::ZERO, LONG_LEASE_SECONDS);
    queue.line_up(clients, &socket, SPACING).await?;
    let begun = clock::now();
    if fault == Fault::Cut {
        proxy.cut_all();
        // No client comes back within 50 ms. By then the server has seen the cuts.
        for client in &some {
            client.connected(target.connection_count + 1).await?;
        }
    } else {
        server.restart(if fault == Fault::Kill { End::Kill } else { End::Stop }).await?;
        // Until its first grant, a server may still show the waiters in its log.
        others[0].hold("61", LONG_LEASE_SECONDS).await?;
    }
    let back = status_shows(&socket, "waiters", queue.len()).await? - begun;
    let tolerance = tolerance(begun);
    others[0].release(&held).await?;
    Ok(format!("{}; all waiters back after {back:.2?}", queue.drain().await?.check(tolerance)?))
}

/// The same for the leader of a cluster.
pub(super) async fn cluster(programs: Programs, fault: Fault) -> Check<String> {
    let mut cluster = ClusterProcess::start().await.map_err(server_failure)?;
    let target = Target::cluster(&cluster);
    let clients = programs.clients(WAITER_COUNT, &target).await?;
    let held = clients[0].hold(KEY, LONG_LEASE_SECONDS).await?;
    let mut queue = Queue::new(Duration::ZERO, LONG_LEASE_SECONDS);
    queue.line_up(&clients, &cluster.leader().await.map_err(server_failure)?, SPACING).await?;
    let begun = clock::now();
    let ended = match fault {
        Fault::Freeze => cluster.freeze_leader().await.map(Some),
        Fault::Stop => cluster.stop_leader().await.map(|()| None),
        Fault::Kill | Fault::Cut => cluster.kill_leader().await.map(|()| None),
    };
    let _frozen = ended.map_err(server_failure)?;
    // Until its first grant, a new leader may still show the waiters of the old one.
    cluster.leader().await.map_err(server_failure)?;
    let _other = clients[0].hold("61", LONG_LEASE_SECONDS).await?;
    let socket = cluster.leader().await.map_err(server_failure)?;
    let back = status_shows(&socket, "waiters", queue.len()).await? - begun;
    let tolerance = tolerance(begun);
    clients[0].release(&held).await?;
    let swapped = queue.drain().await?.check(tolerance)?;
    // The former leader takes no connection. So a new one would replace one to a serving node.
    if let (count @ 1.., language) = new_connections(&clients, &target).await? {
        return fail("no connection to a serving node is closed", format!("{language}: {count}"));
    }
    Ok(format!("{swapped}; all waiters back after {back:.2?}"))
}

/// The key is free when the server grants again, so the first waiter who is back gets it.
pub(super) async fn crash(programs: Programs) -> Check<String> {
    /// The server waits for this after the crash. It must outlast the queueing.
    const LEASE_SECONDS: u32 = 10;
    const HOLD: Duration = Duration::from_millis(200);
    let mut server = Server::start(None).await?;
    let clients = programs.clients(WAITER_COUNT, &Target::single(server.address)).await?;
    let _held = clients[0].hold(KEY, LEASE_SECONDS).await?;
    let mut queue = Queue::new(HOLD, LEASE_SECONDS);
    queue.line_up(&clients, &server.admin_socket(), SPACING).await?;
    let begun = clock::now();
    server.restart(End::Kill).await?;
    let order = queue.drain().await?.without_first_grant();
    Ok(format!("after the first grant, {}", order.check(tolerance(begun))?))
}

/// Calls that began far closer together than their hints are delayed.
pub(super) async fn one_broker(programs: Programs) -> Check<String> {
    const CALL_COUNT: usize = 100;
    let mut running = Vec::new();
    for program in programs.0 {
        let name = program.0.clone();
        running.push((name, tokio::spawn(many_calls(Programs(vec![program]), CALL_COUNT))));
    }
    let mut figures = BTreeSet::new();
    for (name, task) in running {
        let result = task.await.unwrap_or_else(|error| fail("an end", error.to_string()));
        let figure = result.map_err(|failure| Failure {
            expected: format!("{name}: {}", failure.expected),
            ..failure
        })?;
        figures.insert(figure);
    }
    Ok(format!("in each client, {}", Vec::from_iter(figures).join(" or ")))
}

async fn many_calls(programs: Programs, count: usize) -> Check<String> {
    let server = Server::start(None).await?;
    let (proxy, socket) = (Proxy::start_uneven(server.address).await?, server.admin_socket());
    let target = Target::single(proxy.address);
    let clients = programs.each(&target).await?;
    let held = clients[0].hold(KEY, LONG_LEASE_SECONDS).await?;
    let mut queue = Queue::new(Duration::ZERO, LONG_LEASE_SECONDS);
    queue.line_up(std::iter::repeat_n(&clients[0], count), &socket, Duration::ZERO).await?;
    proxy.cut_all();
    clients[0].connected(target.connection_count + 1).await?;
    let begun = clock::now();
    let time = status_shows(&socket, "waiters", count).await? - begun;
    clients[0].release(&held).await?;
    // If this machine stalls for that long, later hints count with their own delays.
    queue.drain().await?.check(if time < OFFSET_KEPT { Duration::ZERO } else { time })
}

/// A released server gets hints while it waits for old leases after a crash, and stays connected.
pub(super) async fn older_server(programs: Programs, program: PathBuf) -> Check<String> {
    let mut server = Server::start(Some(&program)).await?;
    let target = Target::single(server.address);
    programs.clients(1, &target).await?[0].hold(KEY, 3).await?;
    server.end(End::Kill).await?;
    server.run(Some(&program)).await?;
    let clients = programs.each(&target).await?;
    let key = |number: usize| format!("{:02x}", 0x61 + number);
    let mut calls: Vec<_> = (clients.iter().enumerate())
        .map(|(number, client)| client.broker.acquire(&key(number), 20_000, 3))
        .collect();
    let mut longest = Duration::ZERO;
    for (client, call) in clients.iter().zip(&mut calls) {
        longest = longest.max(client.granted_at(call).await? - call.at);
        client.release(call).await?;
    }
    match new_connections(&clients, &target).await? {
        (0, _) => Ok(format!("all granted after {longest:.2?}, and no connection ended")),
        (count, language) => fail("no new connection", format!("{language}: {count}")),
    }
}
