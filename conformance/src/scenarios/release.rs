//! Group `release`: a release call repeats its request every 2 s, and ends after 5 s.

use super::timing;
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, same, same_bytes};
use crate::limits::{EARLINESS_MAX, LATENESS_MAX, QUIET_TIME, RELEASE_ATTEMPT, RELEASE_WINDOW};
use crate::mock::frame::{Request, answer, answer_byte};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Group, Scenario, TestContext, one_of};
use std::collections::HashMap;
use std::time::Duration;

const TOKEN: u64 = 0xabcd;

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(Group::Release, "never-answered", |context| unanswered(context, 30)),
        Scenario::new(Group::Release, "window-is-not-the-lease", |context| unanswered(context, 1)),
        Scenario::new(Group::Release, "set-never-answered", set_unanswered),
        Scenario::new(Group::Release, "late-answer-counts", late_answer),
        Scenario::new(Group::Release, "refused-until-over", refused_until_over),
        Scenario::new(Group::Release, "no-connection", no_connection),
        Scenario::new(Group::Release, "connection-comes-back", comes_back),
        Scenario::new(Group::Release, "not-held-after-lost-attempt", after_lost_attempt),
        Scenario::new(Group::Release, "rejected-is-not-repeated", rejected),
        Scenario::new(Group::Release, "twice", twice),
        Scenario::new(Group::Release, "twice-at-once", twice_at_once),
        Scenario::new(Group::Release, "many-at-once", many),
        Scenario::new(Group::Release, "thousands-at-once", thousands),
        Scenario::new(Group::Release, "again-after-no-answer", again_after_no_answer),
    ]
}

async fn unanswered(context: TestContext, lease: u32) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let mut call = broker.acquire("61", 5_000, lease);
    let request = server.request_of('A').await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await?;
    three_attempts(&mut server, broker.release(&call), 'R').await
}

async fn set_unanswered(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let held = broker.hold_set(&mut server, "61,62", TOKEN).await?;
    three_attempts(&mut server, broker.release(&held), 'G').await
}

/// The release is sent at once, after 2 s and after 4 s, each time over another connection. It
/// fails after 5 s.
async fn three_attempts(server: &mut MockServer, mut release: Pending, op: char) -> Check {
    let mut attempts: Vec<Request> = Vec::new();
    let outcome = loop {
        tokio::select! {
            outcome = release.outcome() => break outcome?,
            request = server.request_of(op) => attempts.push(request?),
        }
    };
    if outcome.text != "error ReleaseUnconfirmed" {
        return fail("error ReleaseUnconfirmed", outcome.text);
    }
    timing("release window", RELEASE_WINDOW, release.at, outcome.at)?;
    // The attempts that follow the call may overtake its outcome.
    attempts.retain(|attempt| attempt.at + EARLINESS_MAX < release.at + RELEASE_WINDOW);
    let third_due_at = |second: &Request| second.at + RELEASE_ATTEMPT + LATENESS_MAX;
    let is_complete = match attempts.len() {
        3 => true,
        // On a busy machine, the third attempt may be due too late.
        2 => third_due_at(&attempts[1]) >= release.at + RELEASE_WINDOW,
        _ => false,
    };
    if !is_complete {
        return fail("3 attempts in 5 s", attempts.len().to_string());
    }
    for (due, attempt) in [0, 2, 4].map(Duration::from_secs).iter().zip(&attempts) {
        timing("release attempt", *due, release.at, attempt.at)?;
    }
    for pair in attempts.windows(2) {
        same_bytes("release sent again", &pair[0].without_id(), &pair[1].without_id())?;
        if pair[0].conn == pair[1].conn {
            return fail("the next attempt over another connection", pair[1].describe());
        }
    }
    Ok(())
}

/// The answer to the first attempt counts even after the second was sent.
async fn late_answer(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let first = server.request_of('R').await?;
    let second = server.request_of('R').await?;
    timing("release attempt", RELEASE_ATTEMPT, release.at, second.at)?;
    server.reply_success(&first, TOKEN).await?;
    release.expect("released").await?;
    // A second answer is valid too.
    server.reply(second.conn, &answer('N', second.id())).await?;
    server.quiet_for(QUIET_TIME).await?;
    same("open connections", 3, server.open_count())?;
    broker.acquire_and_release(&mut server).await
}

async fn refused_until_over(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let outcome = loop {
        tokio::select! {
            outcome = release.outcome() => break outcome?,
            request = server.request_of('R') => {
                let request = request?;
                server.reply(request.conn, &answer_byte('E', request.id(), 4)).await?;
            }
        }
    };
    same("outcome", "error ReleaseUnconfirmed", &outcome.text)?;
    timing("release window", RELEASE_WINDOW, release.at, outcome.at)
}

async fn no_connection(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    server.refuse(0);
    server.cut_all();
    tokio::time::sleep(QUIET_TIME).await;
    let mut release = broker.release(&held);
    let outcome = release.expect("error ReleaseUnconfirmed").await?;
    timing("release window", RELEASE_WINDOW, release.at, outcome.at)
}

async fn comes_back(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    server.refuse(0);
    server.cut_all();
    tokio::time::sleep(QUIET_TIME).await;
    let mut release = broker.release(&held);
    tokio::time::sleep(Duration::from_millis(500)).await;
    release.still_open()?;
    server.listen_again(0).await?;
    let request = server.request_of('R').await?;
    server.reply_success(&request, TOKEN).await?;
    release.expect("released").await.map(drop)
}

async fn after_lost_attempt(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let first = server.request_of('R').await?;
    server.reply(first.conn, &answer('I', first.id())).await?;
    let second = server.request_of('R').await?;
    server.reply(second.conn, &answer('N', second.id())).await?;
    release.expect("not-held").await.map(drop)
}

/// The client does not repeat a rejected release, but the program can.
async fn rejected(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    server.reply(request.conn, &answer_byte('E', request.id(), 6)).await?;
    release.expect("error Rejected 6").await?;
    server.quiet().await?;
    again(&mut server, &broker, &held).await
}

/// A second release of a ticket either repeats the outcome, reports `not-held`, or is impossible in
/// the language.
async fn twice(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    server.reply_success(&request, TOKEN).await?;
    release.expect("released").await?;
    let mut second = broker.release(&held);
    let outcome = loop {
        tokio::select! {
            outcome = second.outcome() => break outcome?,
            request = server.request_of('R') => {
                let request = request?;
                server.reply(request.conn, &answer('N', request.id())).await?;
            }
        }
    };
    one_of("second release", &["released", "not-held", "error BadCommand"], &outcome.text)
}

/// The second call sends nothing, and waits for the result of the first.
async fn twice_at_once(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    let mut first = broker.release(&held);
    let request = server.request_of('R').await?;
    let mut second = broker.release(&held);
    server.quiet().await?;
    second.still_open()?;

    server.reply_success(&request, TOKEN).await?;
    first.expect("released").await?;
    second.expect("released").await.map(drop)
}

/// Releases are pipelined.
async fn many(context: TestContext) -> Check {
    const COUNT: u64 = 40;
    let (mut server, broker) = context.single().await?;
    let mut held = Vec::new();
    for index in 0..COUNT {
        held.push(
            broker.hold(&mut server, &format!("61{:02x}", 0x30 + index), TOKEN + index).await?,
        );
    }
    let start = clock::now();
    let mut releases: Vec<_> = held.iter().map(|call| broker.release(call)).collect();
    let mut requests = Vec::new();
    for _ in 0..COUNT {
        requests.push(server.request_of('R').await?);
    }
    if clock::now() - start > RELEASE_ATTEMPT {
        return fail("all releases sent at once", format!("{:?}", clock::now() - start));
    }
    for request in requests.iter().rev() {
        server.reply_success(request, 0).await?;
    }
    for release in &mut releases {
        release.expect("released").await?;
    }
    Ok(())
}

/// Releases are never refused for lack of room. None is answered until all have arrived.
async fn thousands(context: TestContext) -> Check {
    const COUNT: usize = 3_000;
    let (mut server, broker) = context.lively("").await?;
    let held = broker.hold_many(&mut server, COUNT).await?;
    let dropped: Vec<_> = held.iter().map(|call| broker.drop_ticket(call)).collect();
    let mut requests = HashMap::new();
    while requests.len() < COUNT {
        let request = server.request_of('R').await?;
        requests.insert(request.token(), request);
    }
    for request in requests.values() {
        server.reply_success(request, 0).await?;
    }
    for mut dropped in dropped {
        dropped.expect("ok").await?;
    }
    Ok(())
}

/// Releases a ticket whose first release has failed. The lock may still be held, so the client asks
/// the server.
async fn again(server: &mut MockServer, broker: &Broker, held: &Pending) -> Check {
    let mut release = broker.release(held);
    let mut allowed = vec!["error BadCommand"];
    let outcome = loop {
        tokio::select! {
            outcome = release.outcome() => break outcome?,
            request = server.request_of('R') => {
                let request = request?;
                server.reply_success(&request, TOKEN).await?;
                // The broker may have sent this one by itself, before the call.
                allowed.extend(["released", "not-held"]);
            }
        }
    };
    one_of("another release", &allowed, &outcome.text)
}

async fn again_after_no_answer(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let held = broker.hold(&mut server, "61", TOKEN).await?;
    three_attempts(&mut server, broker.release(&held), 'R').await?;
    again(&mut server, &broker, &held).await
}
