//! The first renewal, which decides whether the call returns a ticket.

use super::{Hold, KEY, SETBACKS, Setback, TOKEN, renewal};
use crate::clock;
use crate::failure::{Check, hex, same, same_bytes};
use crate::limits::{QUIET_TIME, RELEASE_WINDOW};
use crate::mock::frame::{acquire, answer, answer_byte, release_set};
use crate::scenarios::messages::documented;
use crate::scenarios::timing;
use crate::suite::scenario::{Group, Scenario, TestContext, one_of};
use std::time::Duration;

const BOUND_SECONDS_MAX: u32 = 30 * 24 * 60 * 60;

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Hold;
    let mut all = vec![
        Scenario::new(group, "no-restart-without-hold-max", plain),
        Scenario::new(group, "bound-below-the-lease", |context| invalid(context, 29)),
        Scenario::new(group, "bound-above-30-days", |context| {
            invalid(context, BOUND_SECONDS_MAX + 1)
        }),
        // In Go, 0 is the value of a field that was not set.
        Scenario::new(group, "bound-0", |context| invalid(context, 0)).except(&["go"]),
        Scenario::new(group, "first-before-the-call-returns", before_return),
        Scenario::new(group, "first-of-a-set", set),
        Scenario::new(group, "first-refused", refused),
        Scenario::new(group, "first-N", not_held),
        Scenario::new(group, "first-without-answer", unanswered),
        Scenario::new(group, "first-cancelled", cancelled),
        Scenario::new(group, "first-closed", closed),
        Scenario::new(group, "first-after-the-lease", late_grant),
        Scenario::new(group, "first-then-budget", budget),
    ];
    all.extend(SETBACKS.map(|setback| {
        let name = format!("first-again-after-{}", setback.name());
        Scenario::new(group, name, move |context| repeated(context, setback))
    }));
    all
}

async fn plain(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire("61", 5_000, 4);
    let request = server.request_of('A').await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await?;
    server.quiet_for(Duration::from_secs(2)).await
}

async fn invalid(context: TestContext, bound: u32) -> Check {
    let (mut server, broker) = context.single().await?;
    for (verb, keys) in [("acquire", "key=61"), ("acquire-set", "keys=61,62")] {
        let words = format!("{keys} wait_ms=5000 lease=30 hold_max={bound} explain=yes");
        broker.send(verb, &words).explains("InvalidInput", &[]).await?;
    }
    server.quiet().await
}

/// With the longest key and bound. The acquire is that of a call without `hold_max`.
async fn before_return(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let key = [b'k'; 128];
    let words = format!("key={} wait_ms=0 lease=30 hold_max={BOUND_SECONDS_MAX}", hex(&key));
    let mut call = broker.send("acquire", &words);
    let request = server.request().await?;
    same_bytes("the acquire", &acquire(request.id(), 0, 30, &key), &request.bytes)?;
    server.reply_success(&request, TOKEN).await?;
    let first = renewal(&mut server, &key).await?;
    tokio::time::sleep(QUIET_TIME).await;
    call.still_open()?;
    server.reply_success(&first, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

/// A renewal names the first key, and the release all of them.
async fn set(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.send("acquire-set", "keys=63,01,62 wait_ms=5000 lease=6 hold_max=60");
    let request = server.request_of('S').await?;
    server.reply_success(&request, TOKEN).await?;
    for _ in 0..2 {
        let request = renewal(&mut server, b"\x01").await?;
        server.reply_success(&request, TOKEN).await?;
    }
    call.granted(TOKEN).await?;
    let mut release = broker.release(&call);
    let request = server.request().await?;
    let expected = release_set(request.id(), TOKEN, &[b"\x01", b"b", b"c"]);
    same_bytes("the release", &expected, &request.bytes)?;
    server.reply_success(&request, TOKEN).await?;
    release.expect("released").await.map(drop)
}

async fn refused(context: TestContext) -> Check {
    let options = "hold_max=60 explain=yes";
    let (mut hold, first) = Hold::grant(context.single().await?, 3, options).await?;
    hold.server.reply(first.conn, &answer_byte('E', first.id(), 1)).await?;
    hold.confirm_release().await?;
    hold.call.explains("HoldRefused", &documented("HoldRefused")?).await?;
    hold.has_stopped().await?;
    hold.server.none_closed()
}

async fn not_held(context: TestContext) -> Check {
    let (mut hold, first) = Hold::asked(context.single().await?, 3).await?;
    hold.server.reply(first.conn, &answer('N', first.id())).await?;
    hold.confirm_release().await?;
    hold.call.expect("error InsufficientLease").await?;
    hold.has_stopped().await
}

async fn repeated(context: TestContext, setback: Setback) -> Check {
    let (mut hold, first) = Hold::asked(context.cluster(3).await?, 30).await?;
    let again = hold.again(&first, setback).await?;
    hold.confirm(&again).await?;
    hold.call.granted(TOKEN).await?;
    hold.is_renewed().await
}

/// Unlike a release, the renewal does not go on after its 5 s.
async fn unanswered(context: TestContext) -> Check {
    let (mut hold, _) = Hold::asked(context.lively("").await?, 30).await?;
    let mut attempt_count = 1;
    let release = loop {
        match hold.server.request().await? {
            request if request.op() == 'G' => attempt_count += 1,
            request => break request,
        }
    };
    let expected = crate::mock::frame::release(release.id(), TOKEN, KEY);
    same_bytes("the release", &expected, &release.bytes)?;
    hold.server.reply_success(&release, TOKEN).await?;
    let outcome = hold.call.expect("error Indeterminate").await?;
    timing("the end of the call", RELEASE_WINDOW, hold.begun, outcome.at)?;
    same("an attempt every 2 s", true, (2..=3).contains(&attempt_count))?;
    hold.server.quiet_for(Duration::from_secs(2)).await
}

async fn cancelled(context: TestContext) -> Check {
    let (mut hold, first) = Hold::asked(context.lively("").await?, 3).await?;
    hold.broker.cancel(&hold.call).expect("ok").await?;
    hold.call.expect("error Cancelled").await?;
    hold.confirm_release().await?;
    hold.confirm(&first).await?;
    hold.has_stopped().await?;
    hold.server.none_closed()
}

async fn closed(context: TestContext) -> Check {
    let (mut hold, _) = Hold::asked(context.lively("").await?, 30).await?;
    let mut close = hold.broker.close();
    hold.confirm_release().await?;
    let outcome = hold.call.outcome().await?;
    one_of("the call", &["error Indeterminate", "error Closed"], &outcome.text)?;
    let outcome = close.expect("ok").await?;
    timing("closing waits for no renewal", Duration::ZERO, close.at, outcome.at)
}

/// Nothing proves the time of the grant, so its lease has passed. No work has begun, so the first
/// renewal gives a whole one.
async fn late_grant(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    server.probe_answer = Some('N');
    let mut call = broker.send("acquire", "key=61 wait_ms=20000 lease=4 hold_max=60");
    let request = server.request_of('A').await?;
    server.quiet_for(Duration::from_secs(4) + QUIET_TIME).await?;
    let earliest = clock::now();
    server.reply_success(&request, TOKEN).await?;
    let first = renewal(&mut server, b"a").await?;
    server.reply_success(&first, TOKEN).await?;
    call.granted(TOKEN).await?;
    let begun = super::Moment { earliest, latest: first.at };
    Hold { server, broker, call, lease: Duration::from_secs(4), begun }.is_renewed().await
}

/// The grant would have had enough time left, but the first renewal takes too long.
async fn budget(context: TestContext) -> Check {
    let options = "hold_max=60 budget_ms=29700";
    let (mut hold, first) = Hold::grant(context.single().await?, 30, options).await?;
    tokio::time::sleep(QUIET_TIME * 2).await;
    hold.confirm(&first).await?;
    hold.call.expect("error InsufficientLease").await?;
    hold.confirm_release().await.map(drop)
}
