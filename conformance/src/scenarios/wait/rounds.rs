//! The requests of a long wait, up to its grant.

use super::{BUSY, LONG_CALL, NO_LEADER, NOT_ACTIVE, TIMEOUT, TOKEN, Wait};
use crate::clock;
use crate::failure::{Check, fail, same_bytes};
use crate::limits::{EARLINESS_MAX, RETRY_PAUSE_MAX};
use crate::mock::conn::Cut;
use crate::mock::frame::{Identity, NO_SLOT, answer, answer_byte, release_set};
use crate::scenarios::events::{self, Counts};
use crate::scenarios::{Moment, at_most, remaining_wait};
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::Duration;

/// More than a counter of one byte can hold.
const ROUND_COUNT: usize = 260;
/// In these clients, 0 is the value of an option that was not set.
const ZERO_IS_UNSET: [&str; 2] = ["go", "c"];

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Wait;
    let mut all = vec![
        Scenario::new(group, "out-of-range", out_of_range),
        Scenario::new(group, "error-of-wait-names-wait-max", names_option),
        Scenario::new(group, "bound-0", zero),
        Scenario::new(group, "bound-rounded-up", rounded_up),
        Scenario::new(group, "many-rounds-are-one-call", one_call),
        Scenario::new(group, "pauses-do-not-grow-over-rounds", pauses),
        Scenario::new(group, "key-keeps-its-place", |context| setbacks(context, "key=61")),
        Scenario::new(group, "set-keeps-its-place", |context| setbacks(context, "keys=61,62")),
        Scenario::new(group, "lease-from-the-last-round", |context| late_grant(context, false)),
        Scenario::new(group, "hold-max-from-the-grant", |context| late_grant(context, true)),
    ];
    // The bounds are just above what 8 and 16 bits of seconds can hold, and the largest.
    for (wait, bound) in [(0, 513), (3, 65_537), (255, 604_800)] {
        let name = format!("rounds-of-255s-with-wait-{wait}");
        all.push(Scenario::new(group, name, move |context| whole_rounds(context, wait, bound)));
    }
    all
}

async fn out_of_range(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    for (verb, keys) in [("acquire", "key=61"), ("acquire-set", "keys=61,62")] {
        for (wait, bound) in [(0, 604_800_001_u64), (0, (1 << 32) + 1_000), (255_001, 600_000)] {
            let words = format!("{keys} wait_ms={wait} lease=30 wait_max_ms={bound}");
            broker.send(verb, &words).expect("error InvalidInput").await?;
        }
    }
    server.quiet().await
}

async fn names_option(context: TestContext) -> Check {
    let (_server, broker) = context.single().await?;
    let mut call = broker.send("acquire", "key=61 wait_ms=256000 lease=30 explain=yes");
    let message = call.explains("InvalidInput", &[]).await?;
    if !message.to_lowercase().replace(['_', '-'], "").contains("waitmax") {
        return fail("a message that names wait_max", message);
    }
    Ok(())
}

async fn zero(context: TestContext) -> Check {
    let words = "key=61 wait_ms=60000 lease=30 wait_max_ms=0";
    let mut wait = Wait::start(context.single().await?, words).await?;
    let seconds = if ZERO_IS_UNSET.contains(&&*context.client) { 60 } else { 0 };
    remaining_wait(Duration::from_secs(seconds.into()), wait.call.at, &wait.request, seconds)?;
    wait.answer(TIMEOUT).await?;
    wait.call.expect("error Timeout").await?;
    wait.server.quiet().await
}

async fn rounded_up(context: TestContext) -> Check {
    let words = "key=61 wait_ms=0 lease=30 wait_max_ms=59001";
    let mut wait = Wait::start(context.single().await?, words).await?;
    wait.again_after(TIMEOUT).await?;
    remaining_wait(Duration::from_secs(60), wait.call.at, &wait.request, 60)?;
    wait.grant().await
}

async fn whole_rounds(context: TestContext, wait_seconds: u32, bound_seconds: u32) -> Check {
    let (wait_ms, bound_ms) = (wait_seconds * 1_000, bound_seconds * 1_000);
    let words = format!("key=61 wait_ms={wait_ms} lease=30 wait_max_ms={bound_ms}");
    let mut wait = Wait::start(context.single().await?, &words).await?;
    wait.is_whole_round()?;
    for _ in 0..3 {
        wait.server.quiet().await?;
        wait.again_after(TIMEOUT).await?;
        wait.is_whole_round()?;
    }
    wait.grant().await
}

/// The call has one event, and one place under the pending limit.
async fn one_call(context: TestContext) -> Check {
    let (server, broker) = context.connected(Identity::single(), "events=yes pending=1").await?;
    let before = events::settled(&broker).await?;
    let mut wait = Wait::start((server, broker), LONG_CALL).await?;
    for _ in 0..ROUND_COUNT {
        wait.again_after(TIMEOUT).await?;
    }
    wait.grant().await?;
    events::expect(&wait.broker, Counts { acquired: before.acquired + 1, ..before }).await?;
    let mut wait = Wait::start((wait.server, wait.broker), LONG_CALL).await?;
    wait.again_after(TIMEOUT).await?;
    wait.broker.acquire("62", 9_000, 30).expect("error ClientCapacity").await?;
    wait.grant().await
}

/// After the retry pause has reached its maximum, each round begins with the shortest pause. Only
/// the fastest round is judged, because the machine may delay the others.
async fn pauses(context: TestContext) -> Check {
    let mut wait = Wait::start(context.single().await?, LONG_CALL).await?;
    for _ in 0..5 {
        wait.again_after(NO_LEADER).await?;
    }
    let (begun, mut fastest) = (clock::now(), Duration::MAX);
    for _ in 0..40 {
        let answered = clock::now();
        wait.again_after(TIMEOUT).await?;
        wait.again_after(NO_LEADER).await?;
        fastest = fastest.min(wait.request.at - answered);
    }
    at_most("a new round and its first retry", RETRY_PAUSE_MAX * 3 / 4, begun, begun + fastest)?;
    wait.grant().await
}

async fn setbacks(context: TestContext, keys: &str) -> Check {
    let words = format!("{keys} wait_ms=0 lease=30 wait_max_ms=3600000");
    let mut wait = Wait::start(context.cluster(3).await?, &words).await?;
    let moved = |id| answer_byte('M', id, NO_SLOT);
    for reply in [NO_LEADER, BUSY, TIMEOUT, moved, TIMEOUT, NOT_ACTIVE, TIMEOUT, BUSY, BUSY] {
        wait.again_after(reply).await?;
        wait.is_whole_round()?;
    }
    wait.server.cut(wait.request.conn, Cut::Close);
    wait.again_after_withdrawal().await?;
    wait.again_after(TIMEOUT).await?;
    wait.answer(|id| answer('I', id)).await?;
    wait.again_after_withdrawal().await?;
    wait.is_whole_round()?;
    wait.again_after(|id| answer_byte('M', id, 1)).await?;
    wait.grant().await
}

/// One round outlasts the lease, `hold_max`, and the time limit that `wait` would give a blocking
/// caller.
async fn late_grant(context: TestContext, is_long_hold: bool) -> Check {
    const LEASE: Duration = Duration::from_secs(8);
    let seconds = LEASE.as_secs();
    let hold = if is_long_hold { format!("hold_max={seconds}") } else { String::new() };
    let words = format!("key=61 wait_ms=1000 lease={seconds} wait_max_ms=600000 {hold}");
    let mut wait = Wait::start(context.single().await?, &words).await?;
    wait.server.quiet_for(LEASE).await?;
    let earliest = clock::now();
    wait.again_after(TIMEOUT).await?;
    let mut start = Moment { earliest, latest: wait.request.at };
    // The mock server answers no probe meanwhile, so the lease start stays where it is.
    tokio::time::sleep(RETRY_PAUSE_MAX).await;
    let granted = clock::now();
    wait.server.reply_success(&wait.request, TOKEN).await?;
    if is_long_hold {
        let renewal = wait.server.request().await?;
        same_bytes("a renewal", &release_set(0, TOKEN, &[b" ", b"a"]), &renewal.without_id())?;
        wait.server.reply_success(&renewal, TOKEN).await?;
        start = Moment { earliest: granted, latest: renewal.at };
    }
    let left = wait.call.granted(TOKEN).await?;
    let most = LEASE.saturating_sub(granted - start.latest) + EARLINESS_MAX;
    let least = LEASE.saturating_sub(clock::now() - start.earliest + EARLINESS_MAX * 2);
    if !(least..=most).contains(&left) {
        return fail(format!("{least:?} to {most:?} of the lease left"), format!("{left:?}"));
    }
    Ok(())
}
