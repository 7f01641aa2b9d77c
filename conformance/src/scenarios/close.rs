//! Group `close`: closing a broker.

use super::{Moment, handshake, timing};
use crate::clock;
use crate::failure::{Check, fail, same};
use crate::limits::{RELEASE_WINDOW, STEP_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::{Identity, Request, answer};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::Duration;

const TOKEN: u64 = 0xc105e;

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(Group::Close, "idle", idle),
        Scenario::new(Group::Close, "never-connected", never_connected),
        Scenario::new(Group::Close, "silent-server", silent_server),
        Scenario::new(Group::Close, "calls-under-way", |context| calls_under_way(context, 'R')),
        Scenario::new(Group::Close, "calls-under-way-then-N", |context| {
            calls_under_way(context, 'N')
        }),
        Scenario::new(Group::Close, "calls-under-way-never-answered", never_answered),
        Scenario::new(Group::Close, "grant-while-closing", grant_while_closing),
        Scenario::new(Group::Close, "lost-call", lost_call),
        Scenario::new(Group::Close, "queued-calls", queued_calls),
        Scenario::new(Group::Close, "waits-for-release", waits_for_release),
        Scenario::new(Group::Close, "waits-for-background-release", waits_for_background),
        Scenario::new(Group::Close, "waits-at-most-5s", waits_at_most),
        Scenario::new(Group::Close, "release-while-closing", release_while_closing),
        Scenario::new(Group::Close, "connection-lost-while-closing", lost_while_closing),
        Scenario::new(Group::Close, "others-live-on", others_live_on),
    ]
}

/// Checks that all sockets are closed and that no new connection is made.
async fn ended(server: &mut MockServer) -> Check {
    let end = clock::now() + STEP_LIMIT;
    while server.open_count() > 0 {
        let left = end.saturating_duration_since(clock::now());
        if server.event_within(left).await?.is_none() {
            return fail("all sockets closed", format!("{} open", server.open_count()));
        }
    }
    let made = server.conns.len();
    server.quiet().await?;
    same("number of connections", made, server.conns.len())
}

async fn idle(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    broker.acquire_and_release(&mut server).await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut close = broker.close();
    let outcome = close.expect("ok").await?;
    timing("close without pending calls", Duration::ZERO, close.at, outcome.at)?;
    ended(&mut server).await?;
    broker.close().expect("ok").await?;
    broker.acquire("61", 1_000, 30).expect("error Closed").await?;
    broker.acquire_set("61,62", 0, 30).expect("error Closed").await?;
    broker.send("ready", "timeout_ms=1000").expect("error Closed").await?;
    broker.release(&held).expect("error Closed").await.map(drop)
}

async fn never_connected(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.refuse(0);
    let broker = context.open_on(&server, "").await?;
    broker.close().expect("ok").await?;
    broker.acquire("61", 1_000, 30).expect("error Closed").await.map(drop)
}

/// A pending handshake does not delay closing.
async fn silent_server(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let broker = context.open_on(&server, "").await?;
    let mut conns = [server.accept(0).await?, server.accept(0).await?];
    let mut close = broker.close();
    let outcome = close.expect("ok").await?;
    timing("close without pending calls", Duration::ZERO, close.at, outcome.at)?;
    for conn in &mut conns {
        handshake::gives_up(conn).await?;
    }
    Ok(())
}

/// Pending acquires end at once. Closing waits until `op` answers their withdrawals.
async fn calls_under_way(context: TestContext, op: char) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut key = broker.acquire("61", 20_000, 30);
    let mut acquires = vec![server.request_of('A').await?];
    let mut set = broker.acquire_set("62,63", 20_000, 30);
    acquires.push(server.request_of('S').await?);
    let mut close = broker.close();
    key.expect("error Indeterminate").await?;
    set.expect("error Indeterminate").await?;
    let mut withdrawals = Vec::new();
    for _ in 0..2 {
        let request = server.request().await?;
        let is_withdrawn = |acquire: &Request| {
            let named = (acquire.id(), server.conns[acquire.conn].nonce);
            acquire.conn == request.conn && request.withdraws() == Some(named)
        };
        let Some(index) = acquires.iter().position(is_withdrawn) else {
            return fail("a withdrawal on the connection of each acquire", request.describe());
        };
        acquires.remove(index);
        withdrawals.push(request);
    }
    server.quiet().await?;
    close.still_open()?;
    let answered = clock::now();
    for request in withdrawals {
        server.reply(request.conn, &answer(op, request.id())).await?;
    }
    let outcome = close.expect("ok").await?;
    timing("close after the last answer", Duration::ZERO, answered, outcome.at)?;
    ended(&mut server).await
}

async fn never_answered(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    let mut close = broker.close();
    let outcome = call.expect("error Indeterminate").await?;
    timing("end of a pending acquire", Duration::ZERO, close.at, outcome.at)?;
    server.withdrawal(acquire.conn, acquire.id()).await?;
    let outcome = close.expect("ok").await?;
    timing("close with a pending withdrawal", RELEASE_WINDOW, close.at, outcome.at)?;
    ended(&mut server).await
}

/// The grant overtakes the withdrawal, so closing waits for its release too.
async fn grant_while_closing(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    let mut close = broker.close();
    let withdrawal = server.withdrawal(acquire.conn, acquire.id()).await?;
    call.expect("error Indeterminate").await?;

    server.reply_success(&acquire, TOKEN).await?;
    let release = server.request_of('R').await?;
    same("token of the release", TOKEN, release.token())?;
    server.reply_success(&withdrawal, TOKEN).await?;
    server.quiet().await?;
    close.still_open()?;

    server.reply_success(&release, TOKEN).await?;
    close.expect("ok").await.map(drop)
}

/// Closing ends a call whose request was lost, and waits for its withdrawal.
async fn lost_call(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let acquire = server.request_of('A').await?;
    server.cut(acquire.conn, Cut::Close);
    let request = server.withdrawal_of_lost(acquire.conn, acquire.id()).await?;
    let mut close = broker.close();
    call.expect("error Indeterminate").await?;
    server.quiet().await?;
    close.still_open()?;
    server.reply(request.conn, &answer('R', request.id())).await?;
    close.expect("ok").await?;
    ended(&mut server).await
}

async fn queued_calls(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.pause(0, true);
    let broker = context.open_on(&server, "").await?;
    let mut key = broker.acquire("61", 20_000, 30);
    let mut set = broker.acquire_set("62,63", 20_000, 30);
    let mut ready = broker.send("ready", "timeout_ms=60000");
    broker.send("ready", "timeout_ms=200").expect("error NotConnected").await?;
    let mut close = broker.close();
    key.expect("error Closed").await?;
    set.expect("error Closed").await?;
    timing("the end of `ready`", Duration::ZERO, close.at, ready.expect("error Closed").await?.at)?;
    close.expect("ok").await.map(drop)
}

async fn waits_for_release(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    let mut close = broker.close();
    server.quiet().await?;
    close.still_open()?;
    server.reply_success(&request, TOKEN).await?;
    release.expect("released").await?;
    close.expect("ok").await?;
    ended(&mut server).await
}

async fn waits_for_background(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    let mut close = broker.close();
    let request = server.request_of('R').await?;
    server.quiet().await?;
    close.still_open()?;
    server.reply_success(&request, TOKEN).await?;
    close.expect("ok").await?;
    ended(&mut server).await
}

async fn waits_at_most(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut dropped = broker.drop_ticket(&held);
    dropped.expect("ok").await?;
    server.request_of('R').await?;
    let mut close = broker.close();
    let outcome = close.expect("ok").await?;
    // Both the release and the close that waits for it take at most 5 s.
    let begun = Moment { earliest: dropped.at, latest: close.at };
    timing("close with a pending release", RELEASE_WINDOW, begun, outcome.at)
}

/// A lock that the program gives back while the broker closes is released.
async fn release_while_closing(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let first = broker.hold(&mut server, "61", TOKEN).await?;
    let second = broker.hold(&mut server, "62", TOKEN + 1).await?;
    let third = broker.hold(&mut server, "63", TOKEN + 2).await?;
    let mut releases = vec![broker.release(&first)];
    let mut requests = vec![server.request_of('R').await?];
    let mut close = broker.close();
    // The driver may run an acquire that comes at once before the close.
    server.quiet().await?;
    broker.acquire("64", 1_000, 30).expect("error Closed").await?;
    releases.push(broker.release(&second));
    requests.push(server.request_of('R').await?);
    broker.drop_ticket(&third).expect("ok").await?;
    requests.push(server.request_of('R').await?);
    close.still_open()?;
    for request in requests {
        server.reply_success(&request, 0).await?;
    }
    for release in &mut releases {
        release.expect("released").await?;
    }
    close.expect("ok").await?;
    ended(&mut server).await
}

/// The broker connects again to carry out a release.
async fn lost_while_closing(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    server.request_of('R').await?;
    let mut close = broker.close();
    server.quiet().await?;
    server.cut_all();
    let request = server.request_of('R').await?;
    server.reply_success(&request, TOKEN).await?;
    release.expect("released").await?;
    close.expect("ok").await?;
    ended(&mut server).await
}

async fn others_live_on(context: TestContext) -> Check {
    let (_first_server, first) = context.single().await?;
    let (mut server, second) = context.single().await?;
    first.close().expect("ok").await?;
    second.acquire_and_release(&mut server).await
}
