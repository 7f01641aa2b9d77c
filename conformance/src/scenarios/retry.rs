//! Group `retry`: acquires that are refused, get no reply, or find no server.

use super::silence::first_probe;
use super::{Moment, pause, remaining_wait, same_acquire, timing, wait_over};
use crate::clock;
use crate::failure::{Check, fail, same, same_bytes};
use crate::limits::{ANSWER_GRACE, BACK_OFF_MS, STEP_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::{NO_SLOT, PROOF_SIZE_BYTES, Request, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Group, Scenario, TestContext, one_of};
use std::time::Duration;

const TOKEN: u64 = 9;

/// Encodes a reply after which the client repeats the request.
type Refusal = fn(&Request) -> Vec<u8>;

const REFUSALS: [(&str, Refusal); 3] = [
    ("M", |request| answer_byte('M', request.id(), NO_SLOT)),
    ("NoLeader", |request| answer_byte('E', request.id(), 4)),
    ("NotActive", |request| answer_byte('E', request.id(), 3)),
];

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = Vec::new();
    for (name, refusal) in REFUSALS {
        all.push(Scenario::new(Group::Retry, format!("{name}-then-granted"), move |context| {
            then_granted(context, refusal)
        }));
        all.push(Scenario::new(Group::Retry, format!("{name}-to-set"), move |context| {
            set_then_granted(context, refusal)
        }));
        all.push(Scenario::new(
            Group::Retry,
            format!("{name}-until-wait-is-over"),
            move |context| until_over(context, refusal),
        ));
        all.push(Scenario::new(Group::Retry, format!("{name}-to-release"), move |context| {
            release_again(context, refusal)
        }));
    }
    all.push(Scenario::new(Group::Retry, "I-to-release", |context| {
        release_again(context, |request| answer('I', request.id()))
    }));
    all.push(Scenario::new(Group::Retry, "B-at-once", |context| once(context, 'B', "error Busy")));
    all.push(Scenario::new(Group::Retry, "T-at-once", |context| {
        once(context, 'T', "error Timeout")
    }));
    all.push(Scenario::new(Group::Retry, "B-after-M", busy_after_moved));
    all.push(Scenario::new(Group::Retry, "wait-sent-shrinks", wait_shrinks));
    all.push(Scenario::new(Group::Retry, "wait-0-lasts-5s", wait_zero_lasts));
    all.push(Scenario::new(Group::Retry, "no-server", |context| no_server(context, 1_000)));
    all.push(Scenario::new(Group::Retry, "no-server-wait-0", |context| no_server(context, 0)));
    for (name, is_refused) in [("server-stops", false), ("server-stops-and-refuses", true)] {
        all.push(Scenario::new(Group::Retry, name, move |context| stops(context, is_refused)));
    }
    all.push(Scenario::new(Group::Retry, "server-comes-late", comes_late));
    all.push(Scenario::new(Group::Retry, "no-answer", no_answer));
    all.push(Scenario::new(Group::Retry, "no-answer-but-to-probes", no_answer_to_acquire));
    all
}

async fn then_granted(context: TestContext, refusal: Refusal) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 9_000, 30);
    let mut first: Option<Request> = None;
    for _ in 0..3 {
        let request = server.request_of('A').await?;
        if let Some(first) = &first {
            same_acquire(call.at, first, &request)?;
        }
        server.reply(request.conn, &refusal(&request)).await?;
        first.get_or_insert(request);
    }
    let request = server.request_of('A').await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet().await
}

async fn set_then_granted(context: TestContext, refusal: Refusal) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire_set("62,61", 9_000, 30);
    let first = server.request_of('S').await?;
    server.reply(first.conn, &refusal(&first)).await?;
    let request = server.request_of('S').await?;
    same_acquire(call.at, &first, &request)?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

/// The call ends after its wait, and pauses between its attempts.
async fn until_over(context: TestContext, refusal: Refusal) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 1_000, 30);
    let mut attempts = 0;
    let outcome = loop {
        tokio::select! {
            outcome = call.outcome() => break outcome?,
            request = server.request() => {
                let request = request?;
                same("wait sent", 1, request.wait())?;
                attempts += 1;
                server.reply(request.conn, &refusal(&request)).await?;
            }
        }
    };
    same("outcome", "error NoLeader", &outcome.text)?;
    wait_over(Duration::from_secs(1), call.at, outcome.at)?;
    // With pauses of 10, 20, 40, 80 and then 100 ms there are 12 or 13 attempts, or fewer on a busy
    // machine.
    if !(4..=14).contains(&attempts) {
        return fail("4 to 14 attempts in 1 s", attempts.to_string());
    }
    Ok(())
}

async fn release_again(context: TestContext, refusal: Refusal) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let first = server.request_of('R').await?;

    // A client that ignores the refusal retries too, but only when its attempt has timed out.
    let refused = clock::now();
    server.reply(first.conn, &refusal(&first)).await?;
    let second = server.request_of('R').await?;
    timing("the next attempt", Duration::ZERO, refused, second.at)?;
    same_bytes("release sent again", &first.without_id(), &second.without_id())?;
    server.reply_success(&second, TOKEN).await?;
    release.expect("released").await.map(drop)
}

async fn once(context: TestContext, op: char, outcome: &str) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    server.reply(request.conn, &answer(op, request.id())).await?;
    call.expect(outcome).await?;
    server.quiet().await
}

async fn busy_after_moved(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 30);
    let request = server.request_of('A').await?;
    server.reply(request.conn, &answer_byte('M', request.id(), NO_SLOT)).await?;
    let request = server.request_of('A').await?;
    server.reply(request.conn, &answer('B', request.id())).await?;
    call.expect("error Busy").await?;
    server.quiet().await
}

/// After 1.3 of 3 seconds, the next attempt sends the remaining wait, rounded up to 2 seconds. A
/// later one may send less.
async fn wait_shrinks(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 3_000, 30);
    let request = server.request_of('A').await?;
    same("wait sent", 3, request.wait())?;
    tokio::time::sleep(Duration::from_millis(1_300)).await;
    server.reply(request.conn, &answer_byte('E', request.id(), 4)).await?;
    let request = server.request_of('A').await?;
    remaining_wait(Duration::from_secs(3), call.at, &request, 2)?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

/// With wait 0 the request is not queued, but the client may search for a server for 5 s.
async fn wait_zero_lasts(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 0, 30);
    let outcome = loop {
        tokio::select! {
            outcome = call.outcome() => break outcome?,
            request = server.request() => {
                let request = request?;
                same("wait sent", 0, request.wait())?;
                server.reply(request.conn, &answer_byte('E', request.id(), 4)).await?;
            }
        }
    };
    same("outcome", "error NoLeader", &outcome.text)?;
    wait_over(Duration::from_secs(5), call.at, outcome.at)
}

async fn no_server(context: TestContext, wait_ms: u64) -> Check {
    let mut server = MockServer::listen(crate::mock::frame::Identity::single()).await?;
    server.refuse(0);
    let broker = context.open_on(&server, "").await?;
    let mut ready = broker.send("ready", "timeout_ms=200");
    let mut call = broker.acquire("61", wait_ms, 30);
    ready.expect("error NotConnected").await?;
    let outcome = call.expect("error NotConnected").await?;
    let due = if wait_ms == 0 { 5_000 } else { wait_ms };
    wait_over(Duration::from_millis(due), call.at, outcome.at)
}

/// If no connection is usable at the end of the wait, the error says why, and not `NoLeader`.
async fn stops(context: TestContext, is_refused: bool) -> Check {
    const ROUND_COUNT_MAX: usize = 3;
    let mut outcome = String::new();
    for _ in 0..ROUND_COUNT_MAX {
        outcome = outcome_after_stop(&context, is_refused).await?;
        // A delayed client may send again before it sees the end of the connection. Then this
        // outcome is right, and the round proves nothing.
        if outcome != "error Indeterminate" {
            break;
        }
    }
    same("outcome", if is_refused { "error Unauthorized" } else { "error NotConnected" }, &outcome)
}

async fn outcome_after_stop(context: &TestContext, is_refused: bool) -> Check<String> {
    let (mut server, broker) = context.single().await?;
    // One connection fails before the call, so that its back-off does not race with the wait.
    server.cut(1, Cut::Close);
    if is_refused {
        let mut conn = server.accept(0).await?;
        conn.write(&server.identity.hello(0, &conn.nonce)).await?;
        conn.take("the proof", PROOF_SIZE_BYTES).await?;
        conn.write(&[0]).await?;
        conn.closed_by_client(STEP_LIMIT).await?;
    }
    // The next attempt shows that the client has noted the failure.
    server.accept(0).await?;
    server.refuse(0);
    let mut call = broker.acquire("61", 2_000, 30);
    // After five answers the pause is at its longest, and the connection ends at its start.
    for _ in 0..5 {
        let request = server.request_of('A').await?;
        server.reply(request.conn, &answer_byte('E', request.id(), 3)).await?;
    }
    server.cut_all();
    Ok(call.outcome().await?.text)
}

async fn comes_late(context: TestContext) -> Check {
    let mut server = MockServer::listen(crate::mock::frame::Identity::single()).await?;
    server.refuse(0);
    let broker = context.open_on(&server, "").await?;
    let mut call = broker.acquire("61", 20_000, 30);
    let mut immediate = broker.acquire("62", 0, 30);
    tokio::time::sleep(Duration::from_millis(500)).await;
    call.still_open()?;
    server.listen_again(0).await?;
    for _ in 0..2 {
        let request = server.request_of('A').await?;
        server.reply_success(&request, TOKEN).await?;
    }
    call.granted(TOKEN).await?;
    immediate.granted(TOKEN).await?;
    broker.acquire_and_release(&mut server).await
}

/// An acquire without a reply is indeterminate 5 s after its wait. If the server answers other
/// requests, the client withdraws the acquire, and the connection stays open.
async fn no_answer_to_acquire(context: TestContext) -> Check {
    const WAIT: Duration = Duration::from_secs(2);
    let (mut server, broker) = context.single().await?;
    server.probe_answer = Some('R');
    let mut call = broker.acquire("61", WAIT.as_millis() as u64, 30);
    let acquire = server.request_of('A').await?;
    let mut withdrawal = None;
    let outcome = loop {
        tokio::select! {
            outcome = call.outcome() => break outcome?,
            request = server.request() => withdrawal = Some(request?),
        }
    };
    one_of("the acquire", &["error Indeterminate"], &outcome.text)?;
    timing("answer grace", WAIT + ANSWER_GRACE, call.at, outcome.at)?;
    let withdrawal = match withdrawal {
        Some(request) => request,
        None => server.withdrawal(acquire.conn, acquire.id()).await?,
    };
    same("connection of the withdrawal", acquire.conn, withdrawal.conn)?;
    let replies = [answer('T', acquire.id()), answer('R', withdrawal.id())].concat();
    server.reply(withdrawal.conn, &replies).await?;
    server.quiet().await?;
    same("open connections", 2, server.open_count())
}

/// `N` has ended the probes, and then the server sends nothing at all. The client closes the
/// connection at the end of the answer grace, so that abandoned acquires can't pile up there, and
/// withdraws the acquire over the other one.
async fn no_answer(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut earlier = broker.acquire("61", 20_000, 30);
    let request = server.request_of('A').await?;
    let probe = first_probe(&mut server).await?;
    let replies = [answer('N', probe.id()), answer('T', request.id())].concat();
    server.reply(request.conn, &replies).await?;
    earlier.expect("error Timeout").await?;

    let mut call = broker.acquire("61", 0, 30);
    let request = server.request_of('A').await?;
    let outcome = call.expect_within(ANSWER_GRACE + STEP_LIMIT, "error Indeterminate").await?;
    timing("answer grace", ANSWER_GRACE, call.at, outcome.at)?;
    let withdrawal = server.withdrawal_of_silent(request.conn, request.id()).await?;
    let closed = Moment { earliest: call.at + ANSWER_GRACE, latest: clock::now() };
    server.reply_success(&withdrawal, TOKEN).await?;
    server.connected(2).await?;
    pause(Duration::from_millis(BACK_OFF_MS[0]), closed, clock::now())?;
    server.quiet().await?;
    broker.acquire_and_release(&mut server).await
}
