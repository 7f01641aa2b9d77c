//! Group `cut`: connections that end during a request. An acquire is withdrawn if and only if a
//! byte of it may have been sent. A release is sent again.

use crate::driver::Pending;
use crate::failure::{Check, fail, hex, same, same_bytes};
use crate::limits::{QUIET_TIME, SCENARIO_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::{self, Identity, granted};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::on_two_connections;
use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::time::Duration;

const TOKEN: u64 = 0x1122_3344_5566_7788;

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = Vec::new();
    for set in [false, true] {
        let what = if set { "set" } else { "key" };
        let acquire_size = if set {
            frame::acquire_set(1, 5, 30, &[b"a", b"b"]).len()
        } else {
            frame::acquire(1, 5, 30, b"a").len()
        };
        for count in 0..=acquire_size {
            let name = format!("acquire-{what}-after-byte-{count:02}");
            all.push(Scenario::new(Group::Cut, name, move |context| {
                acquire(context, set, count, Cut::Close)
            }));
        }
        all.push(Scenario::new(Group::Cut, format!("acquire-{what}-reset"), move |context| {
            acquire(context, set, acquire_size, Cut::Reset)
        }));
        let release_size = if set {
            frame::release_set(1, TOKEN, &[b"a", b"b"]).len()
        } else {
            frame::release(1, TOKEN, b"a").len()
        };
        for count in 0..=release_size {
            let name = format!("release-{what}-after-byte-{count:02}");
            all.push(Scenario::new(Group::Cut, name, move |context| {
                release(context, set, count, Cut::Close)
            }));
        }
        all.push(Scenario::new(Group::Cut, format!("release-{what}-reset"), move |context| {
            release(context, set, release_size, Cut::Reset)
        }));
    }
    for count in 0..19 {
        all.push(Scenario::new(
            Group::Cut,
            format!("grant-after-byte-{count:02}"),
            move |context| partial_grant(context, count),
        ));
    }
    all.push(Scenario::new(Group::Cut, "half-close", half_close));
    all.push(Scenario::new(Group::Cut, "before-any-byte", before_any_byte));
    all.push(Scenario::new(Group::Cut, "before-any-byte-set", before_any_byte_set));
    all.push(Scenario::new(Group::Cut, "all-in-flight", |context| {
        all_in_flight(context, Duration::ZERO)
    }));
    // The second connection becomes usable late. The test must wait for it.
    all.push(Scenario::new(Group::Cut, "all-in-flight-late-verdict", |context| {
        all_in_flight(context, QUIET_TIME)
    }));
    all.push(Scenario::new(Group::Cut, "grant-then-cut", grant_then_cut));
    all.push(Scenario::new(Group::Cut, "socket-full", socket_full));
    all
}

fn send_acquire(broker: &Broker, set: bool) -> Pending {
    if set { broker.acquire_set("61,62", 5_000, 30) } else { broker.acquire("61", 5_000, 30) }
}

async fn acquire(context: TestContext, set: bool, count: usize, how: Cut) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = send_acquire(&broker, set);
    let conn = server.readable().await?;
    server.conns[conn].take("the request", count).await?;
    let id = server.conns[conn].next_id;
    server.cut(conn, how);
    granted_again(&mut server, (conn, id), &mut call).await?;
    broker.acquire_and_release(&mut server).await
}

/// Confirms the withdrawal of a lost acquire, given by connection and id. Then the client sends it
/// again.
async fn granted_again(
    server: &mut MockServer,
    (conn, id): (usize, u64),
    call: &mut Pending,
) -> Check {
    let request = server.sent_again(conn, id).await?;
    let expected = match request.op() {
        'S' => frame::acquire_set(request.id(), 5, 30, &[b"a", b"b"]),
        _ => frame::acquire(request.id(), 5, 30, b"a"),
    };
    same_bytes("sent again", &expected, &request.bytes)?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

async fn release(context: TestContext, set: bool, count: usize, how: Cut) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = if set {
        broker.hold_set(&mut server, "61,62", TOKEN).await?
    } else {
        broker.hold(&mut server, "61", TOKEN).await?
    };
    let mut release = broker.release(&held);
    let conn = server.readable().await?;
    server.conns[conn].take("the request", count).await?;
    server.cut(conn, how);
    let again = server.request().await?;
    let expected = if set {
        frame::release_set(again.id(), TOKEN, &[b"a", b"b"])
    } else {
        frame::release(again.id(), TOKEN, b"a")
    };
    same_bytes("release sent again", &expected, &again.bytes)?;
    // This is the answer if the first attempt was successful.
    server.reply(again.conn, &frame::answer('N', again.id())).await?;
    release.expect("not-held").await?;
    broker.acquire_and_release(&mut server).await
}

/// An incomplete grant does not count.
async fn partial_grant(context: TestContext, count: usize) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = send_acquire(&broker, false);
    let request = server.request_of('A').await?;
    server.reply(request.conn, &granted('A', request.id(), TOKEN)[..count]).await?;
    server.cut(request.conn, Cut::Close);
    granted_again(&mut server, (request.conn, request.id()), &mut call).await?;
    broker.acquire_and_release(&mut server).await
}

/// If the server stops sending, the client gives up the connection.
async fn half_close(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = send_acquire(&broker, false);
    let request = server.request_of('A').await?;
    server.conns[request.conn].half_close().await?;
    granted_again(&mut server, (request.conn, request.id()), &mut call).await?;
    broker.acquire_and_release(&mut server).await
}

/// While no connection is usable, a request stays queued. The next connection carries it, once.
async fn before_any_byte(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let call = broker.acquire("61", 10_000, 30);
    queued_then_sent(&mut server, &broker, call, false).await
}

async fn before_any_byte_set(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let call = broker.acquire_set("61,62", 10_000, 30);
    queued_then_sent(&mut server, &broker, call, true).await
}

/// The first call is served, then all connections end before the second call.
async fn queued_then_sent(
    server: &mut MockServer,
    broker: &Broker,
    first: Pending,
    set: bool,
) -> Check {
    let mut first = first;
    let request = server.request().await?;
    server.reply_success(&request, TOKEN).await?;
    first.granted(TOKEN).await?;
    server.pause(0, true);
    server.cut_all();
    // Time for the client to notice that both connections have ended.
    tokio::time::sleep(QUIET_TIME).await;
    let mut second = if set {
        broker.acquire_set("63,64", 10_000, 30)
    } else {
        broker.acquire("63", 10_000, 30)
    };
    // These connections end before the handshake, so the request cannot have been sent.
    for _ in 0..2 {
        let mut conn = server.accept(0).await?;
        conn.write(&server.identity.hello(0, &[7; 16])[..5]).await?;
        conn.cut(Cut::Close);
    }
    second.still_open()?;
    server.pause(0, false);
    let request = server.request().await?;
    server.reply_success(&request, TOKEN + 1).await?;
    second.granted(TOKEN + 1).await?;
    server.quiet().await
}

/// All requests on the closed connection are withdrawn and sent again. Those on the other one are
/// not affected.
async fn all_in_flight(context: TestContext, verdict_delay: Duration) -> Check {
    const COUNT: u8 = 20;
    let mut server =
        MockServer::listen(Identity::single()).await?.with_verdict_delay(verdict_delay);
    let broker = context.connected_to(&mut server, "").await?;
    let mut calls = on_two_connections(&mut server, &broker, COUNT).await?;
    let gone = calls[0].1.conn;
    server.cut(gone, Cut::Close);
    let mut lost: HashSet<u64> = calls
        .iter()
        .filter(|(_, request)| request.conn == gone)
        .map(|(_, request)| request.id())
        .collect();
    same("requests on one of two connections", usize::from(COUNT) / 2, lost.len())?;
    let mut again = 0;
    while again < usize::from(COUNT) / 2 {
        let request = server.request().await?;
        if let Some((id, nonce)) = request.withdraws() {
            same_bytes("nonce of a withdrawal", &server.conns[gone].nonce, &nonce)?;
            same("withdrawal of a lost request, once", true, lost.remove(&id))?;
        } else {
            again += 1;
        }
        server.reply_success(&request, TOKEN).await?;
    }
    same("lost requests that were not withdrawn", 0, lost.len())?;
    for (call, request) in &mut calls {
        if request.conn != gone {
            call.still_open()?;
            server.reply_success(request, TOKEN).await?;
        }
        call.granted(TOKEN).await?;
    }
    server.quiet().await
}

/// A lock stays held after its connection has ended, and is released over another one.
async fn grant_then_cut(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    server.cut_all();
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    same_bytes("release", &frame::release(request.id(), TOKEN, b"a"), &request.bytes)?;
    server.reply_success(&request, TOKEN).await?;
    release.expect("released").await.map(drop)
}

/// The client sends more than fits into the socket buffers, so that some requests are still in the
/// client when a connection ends. Each request must either be withdrawn or be sent over another
/// connection, and only once. The server refuses withdrawals.
async fn socket_full(context: TestContext) -> Check {
    const COUNT: usize = 300;
    const ROOM_SIZE_BYTES: u32 = 4_096;
    let host = Ipv4Addr::LOCALHOST.into();
    let mut server = MockServer::listen_on(Identity::single(), host, Some(ROOM_SIZE_BYTES))?;
    let broker = context.connected_to(&mut server, "").await?;
    let mut calls: Vec<Pending> = (0..COUNT)
        .map(|number| {
            // The longest possible frames.
            let keys: Vec<String> = (0..16).map(|key| hex(&long_key(number, key))).collect();
            broker.acquire_set(&keys.join(","), 60_000, 30)
        })
        .collect();
    let first = server.readable().await?;
    // The server reads nothing, so the buffers fill up.
    tokio::time::sleep(QUIET_TIME * 4).await;
    server.cut(first, Cut::Close);
    let mut received = HashSet::new();
    let mut indeterminate = 0;
    for (number, call) in calls.iter_mut().enumerate() {
        let outcome = loop {
            tokio::select! {
                outcome = call.outcome() => break outcome?,
                request = server.request_within(SCENARIO_LIMIT) => {
                    let request = request?;
                    if request.withdraws().is_some() {
                        server.reply(request.conn, &frame::answer('N', request.id())).await?;
                        continue;
                    }
                    if !received.insert(request.bytes[15..15 + 128].to_vec()) {
                        return fail("each request at most once", request.describe());
                    }
                    server.reply(request.conn, &frame::answer('B', request.id())).await?;
                }
            }
        };
        let was_received = received.contains(&long_key(number, 0));
        match outcome.text.as_str() {
            "error Busy" if was_received => {}
            "error Indeterminate" if !was_received => indeterminate += 1,
            other => {
                let expected = if was_received { "error Busy" } else { "error Indeterminate" };
                return fail(
                    format!("request {number}, received: {was_received}: {expected}"),
                    other,
                );
            }
        }
    }
    server.quiet().await?;
    if indeterminate == 0 {
        return fail("indeterminate requests", "none");
    }
    if received.is_empty() {
        return fail("unsent requests over another connection", "none");
    }
    Ok(())
}

/// Returns a key of the maximum length. It identifies the request.
fn long_key(number: usize, key: usize) -> Vec<u8> {
    let mut bytes = format!("{key:02}-{number:04}-").into_bytes();
    bytes.resize(128, b'k');
    bytes
}
