//! The renewals that keep a hold going.

use super::{Hold, KEY, SETBACKS, Setback, TOKEN, renewal};
use crate::clock;
use crate::failure::{Check, fail, same};
use crate::limits::{ANSWER_DELAY, EARLINESS_MAX, QUIET_TIME, RELEASE_ATTEMPT, RELEASE_WINDOW};
use crate::limits::{SILENCE, STEP_LIMIT, SUSPICION};
use crate::mock::frame::{Identity, answer};
use crate::mock::server::Event;
use crate::scenarios::{Moment, events, lease, timing};
use crate::suite::scenario::{Group, Scenario, TestContext};
use crate::suite::warm_up::answer_withdrawal;

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Hold;
    let mut all = vec![
        Scenario::new(group, "outlasts-the-lease", outlasts),
        Scenario::new(group, "counts-from-the-beginning", slow_answer),
        Scenario::new(group, "again-for-longer-than-5s", outage),
        Scenario::new(group, "silent-connection", silent),
        Scenario::new(group, "no-event", no_event),
        Scenario::new(group, "no-limit", no_limit),
        Scenario::new(group, "G-proves-time", |context| proves_time(context, 'G')),
        Scenario::new(group, "N-proves-time", |context| proves_time(context, 'N')),
    ];
    all.extend(SETBACKS.into_iter().chain([Setback::Error(1)]).map(|setback| {
        let name = format!("again-after-{}", setback.name());
        Scenario::new(group, name, move |context| repeated(context, setback))
    }));
    all
}

async fn outlasts(context: TestContext) -> Check {
    let mut hold = Hold::start(context.single().await?, 6).await?;
    let mut end = hold.broker.lease_end(&hold.call);
    for _ in 0..3 {
        let request = hold.next().await?;
        hold.confirm(&request).await?;
        hold.is_renewed().await?;
    }
    tokio::time::sleep(QUIET_TIME).await;
    end.still_open()
}

/// Neither the lease nor the time until the next renewal counts from the answer.
async fn slow_answer(context: TestContext) -> Check {
    let mut hold = Hold::start(context.single().await?, 6).await?;
    let request = hold.next().await?;
    tokio::time::sleep(QUIET_TIME * 2).await;
    hold.confirm(&request).await?;
    let second = hold.begun;
    hold.next().await?;
    hold.is_valid_for(hold.lease, second).await
}

async fn repeated(context: TestContext, setback: Setback) -> Check {
    let mut hold = Hold::start(context.cluster(3).await?, 6).await?;
    let request = hold.next().await?;
    let again = hold.again(&request, setback).await?;
    hold.confirm(&again).await?;
    hold.is_renewed().await
}

/// A renewal goes on until `valid_before`, and counts from its first attempt.
async fn outage(context: TestContext) -> Check {
    let mut hold = Hold::start(context.cluster(3).await?, 12).await?;
    let mut attempt = hold.next().await?;
    while attempt.at < hold.begun.latest + RELEASE_WINDOW + QUIET_TIME {
        attempt = hold.again(&attempt, Setback::Error(4)).await?;
    }
    hold.confirm(&attempt).await?;
    // The next one is overdue.
    renewal(&mut hold.server, KEY).await?;
    hold.is_renewed().await
}

/// After 2 s the renewal goes to the other connection, and the silent one is closed.
async fn silent(context: TestContext) -> Check {
    let mut hold = Hold::start(context.single().await?, 9).await?;
    let first = hold.next().await?;
    let second = renewal(&mut hold.server, KEY).await?;
    timing("the second attempt", RELEASE_ATTEMPT, hold.begun, second.at)?;
    same("another connection", true, second.conn != first.conn)?;
    hold.confirm(&second).await?;
    while hold.server.conns[first.conn].is_open() {
        match hold.server.event_within(STEP_LIMIT).await? {
            Some(Event::Opened | Event::Closed) => {}
            Some(Event::Request(next)) if next.at < first.at + hold.lease => {
                hold.confirm(&next).await?;
            }
            _ => return fail("the silent connection is closed", "it is open"),
        }
    }
    timing("the silent connection is closed", SILENCE + SUSPICION, hold.begun, clock::now())
}

async fn no_event(context: TestContext) -> Check {
    let (server, broker) = context.connected(Identity::single(), "events=yes").await?;
    let mut expected = events::settled(&broker).await?;
    let mut hold = Hold::start((server, broker), 6).await?;
    let request = hold.next().await?;
    hold.confirm(&request).await?;
    expected.acquired += 1;
    let seen = events::settled(&hold.broker).await?;
    same("events", format!("{expected:?}"), format!("{seen:?}"))
}

/// A renewal neither takes the only place for a call nor needs it.
async fn no_limit(context: TestContext) -> Check {
    let parts = context.connected(Identity::single(), "pending=1").await?;
    let mut hold = Hold::start(parts, 6).await?;
    hold.server.probe_answer = Some('R');
    let request = hold.next().await?;
    let mut other = hold.broker.acquire("62", 20_000, 30);
    hold.server.request_of('A').await?;
    hold.confirm(&request).await?;
    hold.next().await?;
    other.still_open()
}

/// The answer to a renewal shows that a waiting call had not been granted when the renewal was
/// sent. It may have been granted long before the answer arrives.
async fn proves_time(context: TestContext, op: char) -> Check {
    let (mut server, broker) = context.lively("").await?;
    answer_withdrawal(&mut server, &broker, 'R').await?;
    let mut hold = Hold::start((server, broker), 6).await?;
    let mut other = hold.broker.acquire("62", 20_000, 30);
    let acquire = hold.server.request_of('A').await?;
    let request = hold.next().await?;
    same("connection", acquire.conn, request.conn)?;

    tokio::time::sleep(ANSWER_DELAY).await;
    hold.server.reply(request.conn, &answer(op, request.id())).await?;
    let granted = clock::now();
    hold.server.reply_success(&acquire, TOKEN + 1).await?;

    let sent = Moment { earliest: hold.begun.earliest - EARLINESS_MAX, ..hold.begun };
    lease::counts_from(sent, granted, other.granted(TOKEN + 1).await?)
}
