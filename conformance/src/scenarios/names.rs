//! Group `names`: hosts with several addresses, and name servers that do not answer. It runs in the
//! namespaces of [`crate::process::isolation`].

use super::{at_most, timing};
use crate::clock;
use crate::failure::{Check, fail, same};
use crate::limits::{FALLBACK_TIME_MAX, NAME_SERVER_LIMIT, QUIET_TIME};
use crate::mock::frame::Identity;
use crate::mock::server::MockServer;
use crate::process::isolation::{ANSWERED_NAME, DUAL_NAME, FIRST, LAST, TWO_NAME, UNANSWERED_NAME};
use crate::suite::scenario::{Broker, Group, Scenario, TestContext, options_of};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};

const TOKEN: &[u8] = b"a host name needs a token";

pub(super) fn scenarios() -> Vec<Scenario> {
    let (group, first, ipv6) = (Group::Names, FIRST.into(), Ipv6Addr::LOCALHOST.into());
    [
        Scenario::new(group, "first-address-drops-packets", move |context| {
            second_address(context, TWO_NAME, first, true)
        }),
        Scenario::new(group, "ipv6-address-drops-packets", move |context| {
            second_address(context, DUAL_NAME, ipv6, true)
        }),
        Scenario::new(group, "first-address-refuses", move |context| {
            second_address(context, TWO_NAME, first, false)
        }),
        Scenario::new(group, "first-name-server-is-down", second_server),
        Scenario::new(group, "lookup-delays-nothing", |context| context.alone(endless_lookup)),
        // Node.js can neither end a lookup nor exit during one.
        Scenario::new(group, "exit-during-a-lookup", exit).except(&["javascript"]),
    ]
    .map(Scenario::isolated)
    .into()
}

/// A port that drops packets, because its backlog is full.
async fn black_hole(address: SocketAddr) -> Check<(TcpListener, Vec<TcpStream>)> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.bind(address)?;
    let (listener, mut backlog) = (socket.listen(0)?, Vec::new());
    while let Ok(stream) = tokio::time::timeout(QUIET_TIME, TcpStream::connect(address)).await {
        backlog.push(stream?);
    }
    Ok((listener, backlog))
}

/// Keeps the start of a runtime, and its first lookup, out of the times that are checked.
async fn warm_up(context: &TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = open(context, &server, &["localhost"]).await?;
    broker.acquire_and_release(&mut server).await?;
    broker.close().expect("ok").await.map(drop)
}

async fn open(context: &TestContext, server: &MockServer, names: &[&str]) -> Check<Broker> {
    let address = |(position, name)| format!("{name}:{}", server.port(position));
    let addresses: Vec<String> = names.iter().enumerate().map(address).collect();
    context.open(&format!("addrs={} {}", addresses.join(","), options_of(&server.identity))).await
}

async fn second_address(context: TestContext, name: &str, first: IpAddr, drops: bool) -> Check {
    warm_up(&context).await?;
    let mut server =
        MockServer::listen_on(Identity::single().with_token(TOKEN), LAST.into(), None)?;
    let first = SocketAddr::new(first, server.port(0));
    let found: Vec<SocketAddr> = lookup_host((name, first.port())).await?.collect();
    same("the resolver's first address", true, found.len() == 2 && found[0] == first)?;
    let _black_hole = if drops { Some(black_hole(first).await?) } else { None };
    let broker = open(&context, &server, &[name]).await?;
    let begun = clock::now();
    server.connected(2).await?;
    at_most("connecting", FALLBACK_TIME_MAX, begun, clock::now())?;
    broker.acquire_and_release(&mut server).await
}

/// The resolver asks the second name server after 5 s.
async fn second_server(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single().with_token(TOKEN)).await?;
    let begun = clock::now();
    let broker = open(&context, &server, &[ANSWERED_NAME]).await?;
    server.connected(2).await?;
    if begun.elapsed() < NAME_SERVER_LIMIT / 2 {
        return fail("a lookup that waits for the first name server", "it was answered at once");
    }
    broker.acquire_and_release(&mut server).await
}

/// Other connections work, a call says what it waited for, and `close()` does not wait.
async fn endless_lookup(context: TestContext) -> Check {
    warm_up(&context).await?;
    let mut cluster = MockServer::listen(Identity::cluster(3).with_token(TOKEN)).await?;
    let broker = open(&context, &cluster, &[UNANSWERED_NAME, "localhost", "localhost"]).await?;
    let begun = clock::now();
    cluster.connected(2).await?;
    broker.acquire_and_release(&mut cluster).await?;
    at_most("a call over another connection", NAME_SERVER_LIMIT / 2, begun, clock::now())?;
    let single = MockServer::listen(Identity::single().with_token(TOKEN)).await?;
    let waiting = open(&context, &single, &[UNANSWERED_NAME]).await?;
    let mut call = waiting.send("acquire", "key=61 wait_ms=1000 lease=30 explain=yes");
    let message = call.explains("NotConnected", &[UNANSWERED_NAME]).await?;
    if !["look", "resolv"].iter().any(|word| message.to_lowercase().contains(word)) {
        return fail("a message about the lookup", message);
    }
    for mut close in [broker.close(), waiting.close()] {
        let outcome = close.expect("ok").await?;
        timing("close during a lookup", Duration::ZERO, close.at, outcome.at)?;
    }
    Ok(())
}

/// The lookup takes 20 s, which is twice the time that a driver has for its exit.
async fn exit(context: TestContext) -> Check {
    let context = context.with_another_driver()?;
    let server = MockServer::listen(Identity::single().with_token(TOKEN)).await?;
    let broker = open(&context, &server, &[UNANSWERED_NAME]).await?;
    broker.send("ready", "timeout_ms=500").expect("error NotConnected").await?;
    drop(broker);
    context.finish().await
}
