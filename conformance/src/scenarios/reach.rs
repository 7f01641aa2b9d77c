//! Group `reach`: cluster addresses in any order, and errors that name their cause.

use super::messages::{documented, refusal_of};
use super::{routing, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, same};
use crate::limits::{HINTED_PAUSE_MIN, QUIET_TIME};
use crate::mock::conn::{Conn, Cut};
use crate::mock::frame::{Identity, PROOF_SIZE_BYTES, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::{move_on, probe, warm_up};
use rustls::version::TLS13;
use std::time::Duration;

const EXPLAINED: &str = "key=61 wait_ms=1000 lease=30 explain=yes";
const SERVER_FULL: &str = "the server closed the connection without a result; it has reached its \
                           connection limit or is stopping: check its log";
const STILL_CONNECTING: &str = "the wait ended while the connection was still being made";

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Reach;
    vec![
        Scenario::new(group, "order-0-2-1", |context| any_order(context, &[0, 2, 1])),
        Scenario::new(group, "order-2-0-1", |context| any_order(context, &[2, 0, 1])),
        Scenario::new(group, "order-4-3-0-1-2", |context| any_order(context, &[4, 3, 0, 1, 2])),
        Scenario::new(group, "addresses-swap-slots", swap),
        Scenario::new(group, "slot-claimed-twice", claimed_twice),
        Scenario::new(group, "hint-wakes-last-owner", |context| hint(context, true)),
        Scenario::new(group, "hint-wakes-address-without-hello", |context| hint(context, false)),
        Scenario::new(group, "leader-never-reached", |context| {
            leader_unreachable(context, &[0, 1, 2], false)
        }),
        Scenario::new(group, "leader-no-longer-reached", |context| {
            leader_unreachable(context, &[1, 2, 0], true)
        }),
        Scenario::new(group, "leader-of-unknown-address", |context| {
            leader_unreachable(context, &[1, 2, 0], false)
        }),
        Scenario::new(group, "leader-of-two-unknown-addresses", two_unreached),
        Scenario::new(group, "leader-without-hello", silent_leader),
        Scenario::new(group, "leader-whose-address-claims-another-slot", wrong_claim),
        Scenario::new(group, "reachable-leader-that-refuses", leader_refuses),
        Scenario::new(group, "connection-limit", |context| server_full(context, false, false)),
        Scenario::new(group, "connection-limit-tls", |context| server_full(context, true, false)),
        Scenario::new(group, "connection-limit-tls-close-notify", |context| {
            server_full(context, true, true)
        }),
        Scenario::new(group, "still-connecting-in-tls-handshake", slow_tls),
        Scenario::new(group, "still-connecting-before-verdict", |context| {
            slow_verdict(context, false)
        }),
        Scenario::new(group, "still-connecting-before-verdict-tls", |context| {
            slow_verdict(context, true)
        }),
    ]
}

/// Starts a cluster whose addresses have these slots.
async fn cluster(slots: &[usize]) -> Check<MockServer> {
    let mut server = MockServer::listen(Identity::cluster(slots.len() as u8)).await?;
    for (position, slot) in slots.iter().enumerate() {
        server.claim(position, *slot);
    }
    Ok(server)
}

/// Checks that `L` and `M` lead to each slot.
async fn follows_hints(server: &mut MockServer, broker: &Broker, count: u8) -> Check {
    for slot in 0..count {
        routing::announce(server, broker, slot).await?;
        let mut call = broker.acquire("61", 9_000, 30);
        let request = server.request_of('A').await?;
        same("slot after `L`", usize::from(slot), request.slot)?;
        let next = (slot + 2) % count;
        server.reply(request.conn, &answer_byte('M', request.id(), next)).await?;
        let request = server.request_of('A').await?;
        same("slot after `M`", usize::from(next), request.slot)?;
        server.reply(request.conn, &answer('T', request.id())).await?;
        call.expect("error Timeout").await?;
    }
    Ok(())
}

async fn any_order(context: TestContext, slots: &[usize]) -> Check {
    let mut server = cluster(slots).await?;
    let broker = context.connected_to(&mut server, "").await?;
    follows_hints(&mut server, &broker, slots.len() as u8).await
}

/// Each hello counts, not only the first.
async fn swap(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    for (position, slot) in [(1, 2), (2, 1)] {
        server.cut(server.conn_of(position)?, Cut::Close);
        server.claim(position, slot);
    }
    tokio::time::sleep(QUIET_TIME).await;
    server.connected(3).await?;
    warm_up(&mut server, &broker).await?;
    follows_hints(&mut server, &broker, 3).await
}

/// The second address of a slot is refused for as long as the first is usable.
async fn claimed_twice(context: TestContext) -> Check {
    let mut server = cluster(&[0, 1, 1]).await?;
    server.pause(2, true);
    let broker = context.open_on(&server, "").await?;
    server.connected(2).await?;
    warm_up(&mut server, &broker).await?;
    let first = server.conn_of(1)?;
    for _ in 0..2 {
        let mut conn = server.accept(2).await?;
        // The client may refuse the hello at once, or after the verdict.
        if conn.handshake(&server.identity, Duration::ZERO).await? {
            server.add(conn);
            server.closed(server.conns.len() - 1).await?;
        }
    }
    routing::announce(&mut server, &broker, 1).await?;
    same("connection of slot 1", first, probe(&mut server, &broker).await?.conn)?;
    server.refuse(1);
    server.cut(first, Cut::Close);
    tokio::time::sleep(QUIET_TIME).await;
    server.pause(2, false);
    server.connected(2).await?;
    warm_up(&mut server, &broker).await
}

/// Slot 2 is at the first address, whose connection is in a long pause.
async fn hint(context: TestContext, had_hello: bool) -> Check {
    let mut server = cluster(&[2, 1, 0]).await?;
    server.pause(0, !had_hello);
    let broker = context.open_on(&server, "").await?;
    server.connected(if had_hello { 3 } else { 2 }).await?;
    warm_up(&mut server, &broker).await?;
    if had_hello {
        server.pause(0, true);
        server.cut(server.conn_of(2)?, Cut::Close);
    }
    // After six failures in a row, the pause is at least 1.6 s.
    for _ in 0..6 - usize::from(had_hello) {
        server.accept(0).await?;
    }
    tokio::time::sleep(HINTED_PAUSE_MIN).await;
    let begun = clock::now();
    routing::announce(&mut server, &broker, 2).await?;
    server.accept(0).await?;
    timing("connection to the new leader", Duration::ZERO, begun, clock::now())
}

/// Answers every request with `M` until the call has ended, and checks its error.
async fn redirect(
    server: &mut MockServer,
    mut call: Pending,
    slot: u8,
    (error, parts): (&str, &[&str]),
) -> Check {
    loop {
        tokio::select! {
            message = call.explains(error, parts) => return message.map(drop),
            request = server.request() => {
                let request = request?;
                server.reply(request.conn, &answer_byte('M', request.id(), slot)).await?;
            }
        }
    }
}

/// The leader is at the last address, whose port is closed to this client.
async fn leader_unreachable(context: TestContext, slots: &[usize], had_hello: bool) -> Check {
    let mut server = cluster(slots).await?;
    if !had_hello {
        server.refuse(2);
    }
    let broker = context.open_on(&server, "").await?;
    server.connected(if had_hello { 3 } else { 2 }).await?;
    warm_up(&mut server, &broker).await?;
    let (slot, address) = (slots[2], address(&server, 2));
    if had_hello {
        // An acquire on this connection would be lost if the client has not seen the cut yet.
        let conn = server.conn_of(slot)?;
        move_on(&mut server, &broker, conn).await?;
        server.refuse(2);
        server.cut(conn, Cut::Close);
    }
    let leader = match had_hello || slot == 2 {
        true => format!("the leader (slot {slot}) at {address} cannot be reached: "),
        false => format!("the leader (slot {slot})"),
    };
    let reason = if had_hello || slot == 2 { refusal_of(&context.client) } else { "" };
    let call = broker.send("acquire", EXPLAINED);
    redirect(&mut server, call, slot as u8, ("NotConnected", &[&leader, &address, reason])).await
}

fn address(server: &MockServer, position: usize) -> String {
    format!("127.0.0.1:{}", server.port(position))
}

/// The leader, slot 0, may be at either of the addresses that were never reached.
async fn two_unreached(context: TestContext) -> Check {
    let mut server = cluster(&[2, 0, 1]).await?;
    server.refuse(1);
    server.refuse(2);
    let broker = context.open_on(&server, "").await?;
    server.connected(1).await?;
    broker.ready().await?;

    let parts = ["the leader (slot 0)", &address(&server, 1), &address(&server, 2)];
    redirect(&mut server, broker.send("acquire", EXPLAINED), 0, ("NotConnected", &parts)).await
}

/// Starts a cluster whose second address sends no hello yet, and a broker that uses the others.
async fn without_second(context: &TestContext, slots: &[usize]) -> Check<(MockServer, Broker)> {
    let mut server = cluster(slots).await?;
    server.pause(1, true);
    let broker = context.open_on(&server, "").await?;
    server.connected(2).await?;
    warm_up(&mut server, &broker).await?;
    Ok((server, broker))
}

async fn silent_leader(context: TestContext) -> Check {
    let (mut server, broker) = without_second(&context, &[0, 1, 2]).await?;
    let leader = format!("the leader (slot 1) at {} cannot be reached: ", address(&server, 1));
    let parts = [&leader, "accepted the connection but sent nothing"];
    redirect(&mut server, broker.send("acquire", EXPLAINED), 1, ("NotConnected", &parts)).await
}

/// The reason names both addresses that answer as slot 0.
async fn wrong_claim(context: TestContext) -> Check {
    let (mut server, broker) = without_second(&context, &[0, 0, 2]).await?;
    server.pause(1, false);
    let parts = ["the leader (slot 1)", &address(&server, 0), &address(&server, 1), "slot 0"];

    // A call that ends in the middle of a handshake may name another cause.
    let mut check = Ok(());
    for _ in 0..3 {
        let call = broker.send("acquire", EXPLAINED);
        check = redirect(&mut server, call, 1, ("NotConnected", &parts)).await;
        if check.is_ok() {
            break;
        }
    }
    check
}

/// If the named node can be reached, the cluster is the cause.
async fn leader_refuses(context: TestContext) -> Check {
    let (mut server, broker) = context.cluster(3).await?;
    let call = broker.send("acquire", EXPLAINED);
    redirect(&mut server, call, 1, ("NoLeader", &documented("NoLeader")?)).await
}

fn tls_option(context: &TestContext) -> String {
    format!("tls=ca:{}", context.authority().ca_file().display())
}

async fn unconnected(context: &TestContext, has_tls: bool) -> Check<(MockServer, Broker)> {
    let mut server = MockServer::listen(Identity::single()).await?;
    let mut options = String::new();
    if has_tls {
        server = server.with_tls(context.authority().acceptor(&["127.0.0.1"], &TLS13)?);
        options = tls_option(context);
    }
    let broker = context.open_on(&server, &options).await?;
    Ok((server, broker))
}

/// Returns the next connection once it waits for its verdict.
async fn after_proof(server: &mut MockServer) -> Check<Conn> {
    let mut conn = server.accept(0).await?;
    conn.write(&server.identity.hello(0, &conn.nonce)).await?;
    conn.take("the proof", PROOF_SIZE_BYTES).await?;
    Ok(conn)
}

/// On a busy machine, the first TLS handshake of a runtime can outlast the client's time limit. So
/// another broker makes that one.
async fn warm_up_tls(context: &TestContext) -> Check {
    const ATTEMPT_COUNT_MAX: usize = 8;
    let (mut server, broker) = unconnected(context, true).await?;
    for _ in 0..ATTEMPT_COUNT_MAX {
        if after_proof(&mut server).await.is_ok() {
            return broker.close().expect("ok").await.map(drop);
        }
    }
    fail("a proof over TLS", format!("none in {ATTEMPT_COUNT_MAX} attempts"))
}

/// Checks that a call names its cause with these parts, and gives none of the wrong hints.
async fn names_only(broker: &Broker, parts: &[&str], wrong: &[&str]) -> Check {
    let message = broker.send("acquire", EXPLAINED).explains("NotConnected", parts).await?;
    if wrong.iter().any(|hint| message.contains(hint)) {
        return fail(format!("a message without {wrong:?}"), message);
    }
    Ok(())
}

/// The server closes each connection after the proof.
async fn server_full(context: TestContext, has_tls: bool, notifies: bool) -> Check {
    /// A call that ends in the middle of a handshake may name another cause.
    const CALL_COUNT_MAX: usize = 10;
    if has_tls {
        warm_up_tls(&context).await?;
    }
    let (mut server, broker) = unconnected(&context, has_tls).await?;
    let turn_away = async {
        loop {
            let mut conn = after_proof(&mut server).await?;
            if notifies {
                conn.half_close().await?;
            }
            conn.cut(Cut::Close);
        }
    };
    let call = || names_only(&broker, &[SERVER_FULL], &["TLS", "check the address"]);
    let calls = async {
        for _ in 1..CALL_COUNT_MAX {
            if call().await.is_ok() {
                return Ok(());
            }
        }
        call().await
    };
    tokio::select! {
        check = turn_away => check,
        check = calls => check,
    }
}

async fn slow_tls(context: TestContext) -> Check {
    warm_up_tls(&context).await?;
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, &tls_option(&context)).await?;
    let _conns = [server.accept(0).await?, server.accept(0).await?];
    names_only(&broker, &[STILL_CONNECTING, &server.addresses(), "longer"], &["TLS"]).await
}

async fn slow_verdict(context: TestContext, has_tls: bool) -> Check {
    if has_tls {
        warm_up_tls(&context).await?;
    }
    let (mut server, broker) = unconnected(&context, has_tls).await?;
    let _conns = [after_proof(&mut server).await?, after_proof(&mut server).await?];
    names_only(&broker, &[STILL_CONNECTING, &server.addresses(), "longer"], &["TLS"]).await
}
