//! Group `outage`: releases and withdrawals go on in the background after their 5 s.

use super::{Moment, check_timing, events, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, same, same_bytes};
use crate::limits::{
    BACKGROUND_COUNT_MAX, BACKGROUND_PAUSE, BACKGROUND_WINDOW, LATENESS_MAX, RELEASE_WINDOW,
    SCENARIO_LIMIT, STEP_LIMIT,
};
use crate::mock::conn::Cut;
use crate::mock::frame::{self, Answer, Identity, Request, answer, answer_byte};
use crate::mock::server::{Event, MockServer};
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use std::collections::HashSet;
use std::time::Duration;

const TOKEN: u64 = 0x0ff;
/// An attempt that comes this long after the window was not sent within it.
const MARGIN: Duration = Duration::from_millis(500);
/// A client that goes on sends again within this time.
const SILENT_TIME: Duration = Duration::from_millis(1_500);

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = vec![
        Scenario::new(Group::Outage, "pause-of-1s-whatever-the-lease", pause),
        Scenario::new(Group::Outage, "server-comes-back", comes_back),
        Scenario::new(Group::Outage, "dropped-set", dropped_set),
        Scenario::new(Group::Outage, "insufficient-lease", insufficient),
        Scenario::new(Group::Outage, "withdrawal-after-cancel", |context| withdrawn(context, true)),
        Scenario::new(Group::Outage, "withdrawal-after-Indeterminate", |context| {
            withdrawn(context, false)
        }),
        Scenario::new(Group::Outage, "close-does-not-wait", |context| close(context, false)),
        Scenario::new(Group::Outage, "close-does-not-wait-for-a-withdrawal", |context| {
            close(context, true)
        }),
        Scenario::new(Group::Outage, "no-event-and-no-limit", unnoticed),
        Scenario::new(Group::Outage, "at-most-16384", count_max).long(SCENARIO_LIMIT),
        Scenario::new(Group::Outage, "at-most-600s", time_max)
            .long(BACKGROUND_WINDOW + SCENARIO_LIMIT),
    ];
    let definite: [(&str, Answer); 3] = [
        ("R", |id| answer('R', id)),
        ("N", |id| answer('N', id)),
        ("E-6", |id| answer_byte('E', id, 6)),
    ];
    for (name, reply) in definite {
        all.push(Scenario::new(Group::Outage, format!("release-until-{name}"), move |context| {
            until(context, reply)
        }));
    }
    all
}

async fn refuse(server: &mut MockServer, request: &Request) -> Check {
    server.reply(request.conn, &answer_byte('E', request.id(), 3)).await
}

/// Answers `NotActive` to a request and its repetitions for 5 s from now. Returns the next
/// repetition, which has no answer yet.
async fn outlast(server: &mut MockServer) -> Check<Request> {
    let first = server.request().await?;
    let mut request = first.clone();
    while request.at < first.at + RELEASE_WINDOW + MARGIN {
        refuse(server, &request).await?;
        request = server.request().await?;
        same_bytes("sent again", &first.without_id(), &request.without_id())?;
    }
    Ok(request)
}

/// Releases a lock during an outage. Returns the first attempt after the call has failed.
async fn unconfirmed(server: &mut MockServer, broker: &Broker, held: &Pending) -> Check<Request> {
    let mut release = broker.release(held);
    let request = outlast(server).await?;
    let outcome = release.expect("error ReleaseUnconfirmed").await?;
    timing("release window", RELEASE_WINDOW, release.at, outcome.at)?;
    same_bytes("release", &frame::release(request.id(), TOKEN, b"a"), &request.bytes)?;
    Ok(request)
}

async fn confirm(server: &mut MockServer, request: &Request) -> Check {
    server.reply_success(request, TOKEN).await?;
    server.quiet_for(SILENT_TIME).await
}

async fn until(context: TestContext, reply: Answer) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let request = unconfirmed(&mut server, &broker, &held).await?;
    server.reply(request.conn, &reply(request.id())).await?;
    server.quiet_for(SILENT_TIME).await
}

async fn pause(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 3);
    let request = server.request_of('A').await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await?;
    let mut request = unconfirmed(&mut server, &broker, &call).await?;
    // A client may count from its last attempt, and an attempt that is late need not delay the
    // next. So only the sum has a lower bound.
    let begun = Moment { earliest: request.at - BACKGROUND_PAUSE / 2, latest: request.at };
    for _ in 0..2 {
        refuse(&mut server, &request).await?;
        request = server.request_of('R').await?;
    }
    timing("two pauses", BACKGROUND_PAUSE * 2, begun, request.at)
}

/// The server's port is closed for longer than the call lasts.
async fn comes_back(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    server.refuse(0);
    server.cut_all();
    broker.release(&held).expect("error ReleaseUnconfirmed").await?;
    server.listen_again(0).await?;
    server.connected(1).await?;
    let connected = clock::now();
    let request = server.request().await?;
    same_bytes("release", &frame::release(request.id(), TOKEN, b"a"), &request.bytes)?;
    let late = BACKGROUND_PAUSE + LATENESS_MAX;
    check_timing("release after connecting", Duration::ZERO, connected.into(), request.at, late)
}

async fn dropped_set(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold_set(&mut server, "61,62", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    let request = outlast(&mut server).await?;
    let expected = frame::release_set(request.id(), TOKEN, &[b"a", b"b"]);
    same_bytes("release", &expected, &request.bytes)?;
    confirm(&mut server, &request).await
}

async fn insufficient(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.send("acquire", "key=61 wait_ms=5000 lease=2 budget_ms=1900");
    let request = server.request_of('A').await?;
    server.quiet().await?;
    server.reply_success(&request, TOKEN).await?;
    call.expect("error InsufficientLease").await?;
    let request = outlast(&mut server).await?;
    same_bytes("release", &frame::release(request.id(), TOKEN, b"a"), &request.bytes)?;
    confirm(&mut server, &request).await
}

/// A grant may have been lost with the connection. After the withdrawal, nothing is sent.
async fn withdrawn(context: TestContext, is_cancelled: bool) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", if is_cancelled { 60_000 } else { 0 }, 30);
    let acquire = server.request_of('A').await?;
    if is_cancelled {
        broker.cancel(&call).expect("ok").await?;
        server.withdrawal(acquire.conn, acquire.id()).await?;
    }
    server.cut(acquire.conn, Cut::Close);
    let request = outlast(&mut server).await?;
    call.expect(if is_cancelled { "error Cancelled" } else { "error Indeterminate" }).await?;
    let expected = frame::withdrawal(request.id(), acquire.id(), &server.conns[acquire.conn].nonce);
    same_bytes("withdrawal", &expected, &request.bytes)?;
    confirm(&mut server, &request).await
}

/// `close()` does not wait for an attempt that has no answer.
async fn close(context: TestContext, is_withdrawal: bool) -> Check {
    let (mut server, broker) = context.single().await?;
    if is_withdrawal {
        let mut call = broker.acquire("61", 0, 30);
        let acquire = server.request_of('A').await?;
        server.cut(acquire.conn, Cut::Close);
        outlast(&mut server).await?;
        call.expect("error Indeterminate").await?;
    } else {
        let held = broker.hold(&mut server, "61", TOKEN).await?;
        unconfirmed(&mut server, &broker, &held).await?;
    }

    let mut close = broker.close();
    let outcome = close.expect("ok").await?;
    timing("close", Duration::ZERO, close.at, outcome.at)
}

async fn unnoticed(context: TestContext) -> Check {
    let (mut server, broker) =
        context.connected(Identity::single(), "events=yes pending=1").await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let request = unconfirmed(&mut server, &broker, &held).await?;
    broker.hold(&mut server, "62", TOKEN + 1).await?;
    confirm(&mut server, &request).await?;
    same("`released` events", 1, events::settled(&broker).await?.released)
}

/// Retries that have ended make room for those of the next outage.
async fn count_max(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold_many(&mut server, BACKGROUND_COUNT_MAX + 500).await?;
    server.refuse(0);
    server.cut_all();
    for part in held.chunks(250) {
        for mut dropped in part.iter().map(|call| broker.drop_ticket(call)).collect::<Vec<_>>() {
            dropped.expect("ok").await?;
        }
    }
    tokio::time::sleep(RELEASE_WINDOW * 2).await;
    server.listen_again(0).await?;

    let mut tokens = HashSet::new();
    let patience = |count| if count < BACKGROUND_COUNT_MAX { STEP_LIMIT } else { SILENT_TIME * 2 };
    while let Some(event) = server.event_within(patience(tokens.len())).await? {
        if let Event::Request(request) = event {
            tokens.insert(request.token());
            server.reply_success(&request, TOKEN).await?;
        }
    }
    same("locks that are released after the outage", BACKGROUND_COUNT_MAX, tokens.len())?;

    let held = broker.hold(&mut server, "61", TOKEN).await?;
    broker.drop_ticket(&held).expect("ok").await?;
    outlast(&mut server).await.map(drop)
}

async fn time_max(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let begun = broker.release(&held).at;
    // The time counts from the call, or from its end.
    let end = begun + BACKGROUND_WINDOW + RELEASE_WINDOW;
    let mut last = begun;
    while let Some(event) = server.event_within(STEP_LIMIT).await? {
        if let Event::Request(request) = event {
            refuse(&mut server, &request).await?;
            last = request.at;
        }
        if last > end + LATENESS_MAX {
            return fail(format!("attempts for {BACKGROUND_WINDOW:?}"), "they go on");
        }
    }
    if last + BACKGROUND_PAUSE + LATENESS_MAX < begun + BACKGROUND_WINDOW {
        return fail(format!("attempts for {BACKGROUND_WINDOW:?}"), format!("{:?}", last - begun));
    }
    Ok(())
}
