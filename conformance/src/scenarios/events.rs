//! Group `events`: a broker tells its listener about connections, calls and releases.

use crate::clock;
use crate::failure::{Check, fail};
use crate::limits::{QUIET_TIME, STEP_LIMIT};
use crate::mock::conn::Cut;
use crate::mock::frame::{Identity, answer};
use crate::suite::scenario::{Broker, Group, Scenario, TestContext};
use crate::suite::warm_up::probe;

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(Group::Events, "calls", calls),
        Scenario::new(Group::Events, "connections", connections),
    ]
}

/// How often each event was reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) connected: u64,
    pub(super) disconnected: u64,
    pub(super) acquired: u64,
    pub(super) acquire_failed: u64,
    pub(super) released: u64,
}

async fn counts(broker: &Broker) -> Check<Counts> {
    let outcome = broker.send("events", "").outcome().await?;
    parse(&outcome.text).map_or_else(|| fail("the counts of all events", outcome.text), Ok)
}

fn parse(text: &str) -> Option<Counts> {
    let mut words = text.strip_prefix("events ")?.split(' ');
    let mut number = |name| words.next()?.strip_prefix(name)?.strip_prefix('=')?.parse().ok();
    Some(Counts {
        connected: number("connected")?,
        disconnected: number("disconnected")?,
        acquired: number("acquired")?,
        acquire_failed: number("acquire_failed")?,
        released: number("released")?,
    })
}

/// Returns the counts once they no longer change. Events may come after the outcome that they
/// describe.
pub(super) async fn settled(broker: &Broker) -> Check<Counts> {
    let mut before = counts(broker).await?;
    loop {
        tokio::time::sleep(QUIET_TIME).await;
        let now = counts(broker).await?;
        if now == before {
            return Ok(now);
        }
        before = now;
    }
}

/// Waits until the counts are as expected.
pub(super) async fn expect(broker: &Broker, expected: Counts) -> Check {
    let end = clock::now() + STEP_LIMIT;
    loop {
        let seen = counts(broker).await?;
        if seen == expected {
            return Ok(());
        }
        if clock::now() > end {
            return fail(format!("{expected:?}"), format!("{seen:?}"));
        }
        tokio::time::sleep(QUIET_TIME / 10).await;
    }
}

async fn calls(context: TestContext) -> Check {
    let (mut server, broker) = context.connected(Identity::single(), "events=yes").await?;
    let before = settled(&broker).await?;
    let held = broker.hold(&mut server, "61", 5).await?;
    let dropped = broker.hold_set(&mut server, "62,63", 6).await?;
    probe(&mut server, &broker).await?;
    let mut release = broker.release(&held);
    let request = server.request_of('R').await?;
    server.reply_success(&request, 5).await?;
    release.expect("released").await?;
    broker.drop_ticket(&dropped).expect("ok").await?;
    let request = server.request_of('G').await?;
    server.reply(request.conn, &answer('N', request.id())).await?;
    // An invalid call causes no event.
    broker.acquire("61", 1_000, 0).expect("error InvalidInput").await?;
    let after = Counts {
        acquired: before.acquired + 2,
        acquire_failed: before.acquire_failed + 1,
        released: before.released + 2,
        ..before
    };
    expect(&broker, after).await
}

async fn connections(context: TestContext) -> Check {
    let (mut server, broker) = context.connected(Identity::single(), "events=yes").await?;
    let before = settled(&broker).await?;
    if (before.connected, before.disconnected) != (2, 0) {
        return fail("two connections", format!("{before:?}"));
    }
    server.cut(0, Cut::Close);
    server.connected(2).await?;
    expect(&broker, Counts { connected: 3, disconnected: 1, ..before }).await
}
