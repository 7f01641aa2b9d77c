//! Group `unwanted`: grants that the caller no longer needs are released in the background.

use crate::failure::{Check, same, same_bytes};
use crate::mock::conn::Cut;
use crate::mock::frame::{self, Request};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::Duration;

const TOKEN: u64 = 0x5151;
/// A release that races with the next acquire often wins, so one round would prove little.
const RACE_ROUND_COUNT: usize = 20;

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(Group::Unwanted, "dropped-ticket", dropped),
        Scenario::new(Group::Unwanted, "dropped-ticket-then-try", dropped_then_tried),
        Scenario::new(Group::Unwanted, "dropped-set", dropped_set),
        Scenario::new(Group::Unwanted, "dropped-ticket-connection-cut", dropped_and_cut),
        Scenario::new(Group::Unwanted, "dropped-ticket-without-answer", dropped_unanswered),
        Scenario::new(Group::Unwanted, "insufficient-lease", insufficient),
        Scenario::new(Group::Unwanted, "insufficient-lease-without-budget", expired),
        Scenario::new(Group::Unwanted, "budget-met", budget_met),
        Scenario::new(Group::Unwanted, "grant-after-indeterminate", after_indeterminate),
    ]
}

/// Expects the background release of key `a` and confirms it.
async fn released(server: &mut MockServer) -> Check<Request> {
    let request = server.request().await?;
    same_bytes("background release", &frame::release(request.id(), TOKEN, b"a"), &request.bytes)?;
    server.reply_success(&request, TOKEN).await?;
    Ok(request)
}

async fn released_set(server: &mut MockServer) -> Check {
    let request = server.request().await?;
    let expected = frame::release_set(request.id(), TOKEN, &[b"a", b"b"]);
    same_bytes("background release", &expected, &request.bytes)?;
    server.reply_success(&request, TOKEN).await
}

async fn dropped(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    released(&mut server).await?;
    server.quiet().await
}

/// A try that overtook the release would find the key held by its own program.
async fn dropped_then_tried(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    server.probe_answer = Some('R');
    let mut held = broker.hold(&mut server, "61", TOKEN).await?;
    for _ in 0..RACE_ROUND_COUNT {
        held = broker.send("acquire", &format!("key=61 wait_ms=0 lease=30 drop={}", held.tag));
        let release = released(&mut server).await?;
        let acquire = server.request_of('A').await?;
        same("connection of the try", release.conn, acquire.conn)?;
        server.reply_success(&acquire, TOKEN).await?;
        held.granted(TOKEN).await?;
    }
    server.quiet().await
}

async fn dropped_set(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold_set(&mut server, "61,62", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    released_set(&mut server).await?;
    server.quiet().await
}

async fn dropped_and_cut(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    let first = server.request_of('R').await?;
    server.cut(first.conn, Cut::Close);
    released(&mut server).await?;
    server.quiet().await
}

async fn dropped_unanswered(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    let first = server.request_of('R').await?;
    let second = released(&mut server).await?;
    same("another connection", true, first.conn != second.conn)?;
    server.quiet().await
}

/// When the grant arrives, less of the lease is left than the budget.
async fn insufficient(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.send("acquire", "key=61 wait_ms=5000 lease=2 budget_ms=1500");
    let request = server.request_of('A').await?;
    tokio::time::sleep(Duration::from_millis(700)).await;
    server.reply_success(&request, TOKEN).await?;
    call.expect("error InsufficientLease").await?;
    released(&mut server).await?;
    server.quiet().await
}

/// A grant that arrives after its lease has ended is reported, even without a budget.
async fn expired(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 1);
    let request = server.request_of('A').await?;
    tokio::time::sleep(Duration::from_millis(1_050)).await;
    server.reply_success(&request, TOKEN).await?;
    call.expect("error InsufficientLease").await?;
    released(&mut server).await?;
    server.quiet().await
}

async fn budget_met(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.send("acquire", "key=61 wait_ms=5000 lease=250 budget_ms=240000");
    let request = server.request_of('A').await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet().await
}

/// A grant that arrives after the call was indeterminate is released. Answers to probes keep the
/// connection open in the meantime.
async fn after_indeterminate(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 0, 30);
    let request = server.request_of('A').await?;
    server.probe_answer = Some('R');
    let withdrawal = server.withdrawal(request.conn, request.id()).await?;
    call.expect("error Indeterminate").await?;
    same("connection of the withdrawal", request.conn, withdrawal.conn)?;
    server.reply_success(&request, TOKEN).await?;
    server.reply_success(&withdrawal, TOKEN).await?;
    released(&mut server).await?;
    same("open connections", 2, server.open_count())?;
    broker.acquire_and_release(&mut server).await
}
