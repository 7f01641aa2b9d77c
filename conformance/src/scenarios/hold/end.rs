//! The end of a hold: it is reported, and it is final.

use super::{Hold, TOKEN};
use crate::clock;
use crate::failure::{Check, fail, same};
use crate::limits::{ANSWER_DELAY, LATENESS_MAX, QUIET_TIME, RELEASE_ATTEMPT};
use crate::mock::frame::{NO_SLOT, answer, leader};
use crate::scenarios::{at_most, timing};
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::Duration;

/// How long a client may take to report a lost hold. Clients also check the lease once a second, so
/// a longer limit would pass a client that only notices the loss at that check.
const NOTICE_DELAY_MAX: Duration = Duration::from_millis(750);

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Hold;
    vec![
        Scenario::new(group, "end-at-the-bound", bound),
        Scenario::new(group, "end-at-a-bound-of-one-lease", one_lease),
        Scenario::new(group, "end-by-N", not_held),
        Scenario::new(group, "end-without-answer", unanswered),
        Scenario::new(group, "end-while-stopped", |context| context.alone(stopped)),
        Scenario::new(group, "end-by-release", |context| given_up(context, false)),
        Scenario::new(group, "end-by-drop", |context| given_up(context, true)),
        Scenario::new(group, "end-by-release-during-a-restart", release_during),
        Scenario::new(group, "end-by-close", close),
        Scenario::new(group, "end-told-after-close", |context| told_after_close(context, true)),
        Scenario::new(group, "end-asked-after-close", |context| told_after_close(context, false)),
    ]
}

/// The bound counts from the beginning of the first renewal. The second renewal reaches it, so
/// there is no third.
async fn bound(context: TestContext) -> Check {
    const BOUND: Duration = Duration::from_secs(7);
    let (mut hold, first) = Hold::grant(context.single().await?, 6, "hold_max=7").await?;
    tokio::time::sleep(ANSWER_DELAY).await;
    hold.confirm(&first).await?;
    hold.call.granted(TOKEN).await?;
    let (begun, mut end) = (hold.begun, hold.broker.lease_end(&hold.call));
    let second = hold.next().await?;
    hold.confirm(&second).await?;
    hold.is_valid_for(BOUND, begun).await?;
    timing("the end of the hold", BOUND, begun, end.expect("ended").await?.at)?;
    hold.server.quiet().await
}

async fn one_lease(context: TestContext) -> Check {
    let (mut hold, first) = Hold::grant(context.single().await?, 4, "hold_max=4").await?;
    hold.confirm(&first).await?;
    hold.call.granted(TOKEN).await?;
    let outcome = hold.broker.lease_end(&hold.call).expect("ended").await?;
    timing("the end of the hold", hold.lease, hold.begun, outcome.at)?;
    hold.server.quiet().await
}

/// The answer itself causes the notice. The client neither releases nor acquires on the holder's
/// behalf.
async fn not_held(context: TestContext) -> Check {
    let mut hold = Hold::start(context.single().await?, 6).await?;
    let request = hold.next().await?;

    // Asking only now puts the client's next periodic check a whole second after the answer.
    let mut end = hold.broker.lease_end(&hold.call);
    hold.broker.remaining(&hold.call).outcome().await?;

    let answered = clock::now();
    hold.server.reply(request.conn, &answer('N', request.id())).await?;
    at_most("the end of the hold", NOTICE_DELAY_MAX, answered, end.expect("ended").await?.at)?;
    hold.has_ended().await?;
    hold.has_stopped().await
}

/// Renewals do not overlap, do not go on after the end, and a late `G` revives nothing.
async fn unanswered(context: TestContext) -> Check {
    let mut hold = Hold::start(context.lively("").await?, 4).await?;
    let (begun, mut end) = (hold.begun, hold.broker.lease_end(&hold.call));
    let request = hold.next().await?;
    let mut attempts = hold.requests_until(request.at + RELEASE_ATTEMPT * 3 / 4).await?;
    // Keeps the connection from counting as silent before the late answer.
    hold.server.reply(request.conn, &leader(NO_SLOT)).await?;
    attempts.extend(hold.requests_until(begun.latest + hold.lease).await?);
    for (attempt, number) in attempts.iter().zip(1..) {
        timing("an attempt", RELEASE_ATTEMPT * number, hold.begun, attempt.at)?;
    }
    timing("the end of the hold", hold.lease, begun, end.expect("ended").await?.at)?;
    for attempt in std::iter::once(&request).chain(&attempts) {
        hold.confirm(attempt).await?;
    }
    hold.has_stopped().await?;
    hold.has_ended().await?;
    hold.server.none_closed()
}

/// The client reads the `G` only after `valid_before`, when it would still give more time.
async fn stopped(context: TestContext) -> Check {
    let mut hold = Hold::start(context.single().await?, 6).await?;
    let (begun, mut end) = (hold.begun, hold.broker.lease_end(&hold.call));
    let request = hold.next().await?;
    context.signal("STOP").await?;
    hold.confirm(&request).await?;
    hold.requests_until(begun.latest + hold.lease + QUIET_TIME).await?;
    let continued = clock::now();
    context.signal("CONT").await?;
    hold.has_ended().await?;
    timing("the end of the hold", Duration::ZERO, continued, end.expect("ended").await?.at)?;
    hold.server.quiet_for(QUIET_TIME * 3).await
}

async fn given_up(context: TestContext, is_dropped: bool) -> Check {
    let mut hold = Hold::start(context.single().await?, 6).await?;
    let (mut command, outcome) = match is_dropped {
        true => (hold.broker.drop_ticket(&hold.call), "ok"),
        false => (hold.broker.release(&hold.call), "released"),
    };
    hold.confirm_release().await?;
    command.expect(outcome).await?;
    hold.has_stopped().await
}

/// The release does not wait for the renewal, which is not sent again.
async fn release_during(context: TestContext) -> Check {
    let mut hold = Hold::start(context.lively("").await?, 6).await?;
    let request = hold.next().await?;
    let mut release = hold.broker.release(&hold.call);
    hold.confirm_release().await?;
    release.expect("released").await?;
    hold.server.reply(request.conn, &answer('I', request.id())).await?;
    hold.has_stopped().await?;
    hold.server.none_closed()
}

/// The connections stay open meanwhile, because another release gets no answer.
async fn close(context: TestContext) -> Check {
    let (mut server, broker) = context.lively("").await?;
    let other = broker.hold(&mut server, "62", TOKEN + 1).await?;
    let mut hold = Hold::start((server, broker), 9).await?;
    hold.broker.release(&other);
    hold.server.request_of('R').await?;
    let mut close = hold.broker.close();
    let requests = hold.requests_until(hold.begun.latest + hold.lease / 2).await?;
    let is_late = |at| at > close.at + LATENESS_MAX;
    if let Some(late) = requests.iter().find(|one| one.op() != 'R' && is_late(one.at)) {
        return fail("no renewal while the broker closes", late.describe());
    }
    same("the release was sent again", true, !requests.is_empty())?;
    close.expect("ok").await.map(drop)
}

/// Nothing renews the lease of a closed broker, so work that goes on must learn of its end.
async fn told_after_close(context: TestContext, is_asked_before: bool) -> Check {
    let mut hold = Hold::start(context.single().await?, 6).await?;
    let before = is_asked_before.then(|| hold.broker.lease_end(&hold.call));
    hold.server.quiet().await?;
    hold.broker.close().expect("ok").await?;
    let mut end = before.unwrap_or_else(|| hold.broker.lease_end(&hold.call));
    at_most(
        "the end of the hold",
        hold.lease + LATENESS_MAX,
        hold.begun.latest,
        end.expect("ended").await?.at,
    )
}
