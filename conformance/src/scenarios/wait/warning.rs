//! A long wait that no server takes says so on the driver's standard error. Others say nothing.

use super::{BUSY, NO_LEADER, NOT_ACTIVE, TIMEOUT, TOKEN, Wait};
use crate::clock;
use crate::driver::{Outcome, Pending};
use crate::failure::{Check, fail, hex, same};
use crate::limits::{
    LATENESS_MAX, QUIET_TIME, SCENARIO_LIMIT, STEP_LIMIT, TOKEN_CHECK_PERIOD, WARNING_DELAY,
    WARNING_PERIOD,
};
use crate::mock::conn::Cut;
use crate::mock::frame::{Answer, Identity, answer_byte};
use crate::mock::server::{Event, MockServer};
use crate::scenarios::{Moment, timing};
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::{Duration, Instant};

const PRINT_NOTHING: &[&str] = &["c", "cpp"];
const CLIENT_TOKEN: &str = "a-token-that-no-warning-shows";
const CALL_COUNT: usize = 5;
const TO_SLOT_2: Answer = |id| answer_byte('M', id, 2);
const NO_GRANTS: &str = "no server grants locks now";

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Wait;
    let warning = [
        Scenario::new(group, "warns-once-of-a-wrong-port", wrong_port),
        Scenario::new(group, "warns-of-a-lost-server", lost_server),
        Scenario::new(group, "warns-of-a-drain", |context| refused(context, NOT_ACTIVE, NO_GRANTS)),
        Scenario::new(group, "warns-of-a-full-server", |context| {
            refused(context, BUSY, "the server is at capacity")
        }),
        Scenario::new(group, "warns-of-an-unreachable-leader", unreachable_leader),
        Scenario::new(group, "warns-of-a-redirected-withdrawal", redirected_withdrawal),
        Scenario::new(group, "warns-of-a-refused-withdrawal", refused_withdrawal),
        Scenario::new(group, "warns-again-after-a-minute", again).long(SCENARIO_LIMIT),
    ];
    let silent = [
        Scenario::new(group, "no-warning-for-elections", elections),
        Scenario::new(group, "no-warning-for-a-quick-restart", restart),
        Scenario::new(group, "no-warning-for-a-plain-wait", plain_wait),
    ];
    warning.map(|scenario| scenario.except(PRINT_NOTHING)).into_iter().chain(silent).collect()
}

/// The key ends with ESC, which a warning must escape.
fn long_call(context: &TestContext) -> String {
    format!("key={}1b wait_ms=0 lease=30 wait_max_ms=604800000", hex(context.own_key().as_bytes()))
}

/// Gives every request the same answer for this long.
async fn refuse_for(server: &mut MockServer, reply: Answer, time: Duration) -> Check {
    let end = clock::now() + time;
    while let Some(left) = end.checked_duration_since(clock::now()) {
        if let Some(Event::Request(request)) = server.event_within(left).await? {
            server.reply(request.conn, &reply(request.id())).await?;
        }
    }
    Ok(())
}

/// Gives every request the same answer until the client warns. There must be one warning with this
/// cause, at the right time after `begun`.
async fn warning(
    context: &TestContext,
    server: &mut MockServer,
    reply: Answer,
    begun: Instant,
    cause: &str,
) -> Check<Outcome> {
    while context.warnings().is_empty() && clock::now() < begun + WARNING_DELAY + STEP_LIMIT {
        refuse_for(server, reply, QUIET_TIME).await?;
    }
    refuse_for(server, reply, QUIET_TIME).await?;
    let warnings = context.warnings();
    let [warning] = &warnings[..] else { return fail("one warning", format!("{warnings:?}")) };
    for part in ["\", but no server has taken the request for ", cause] {
        if !warning.text.contains(part) {
            return fail(format!("a warning with `{part}`"), &warning.text);
        }
    }
    same("a control character in the warning", false, warning.text.contains('\u{1b}'))?;
    let begun = Moment { earliest: begun, latest: begun + TOKEN_CHECK_PERIOD };
    timing("the warning", WARNING_DELAY, begun, warning.at)?;
    Ok(warning.clone())
}

async fn no_warning(context: &TestContext) -> Check {
    tokio::time::sleep(QUIET_TIME).await;
    context.warnings().first().map_or(Ok(()), |warning| fail("no warning", &warning.text))
}

/// Returns calls that wait for a closed port, and their one warning.
async fn at_closed_port(context: &TestContext) -> Check<(MockServer, Vec<Pending>, Outcome)> {
    let identity = Identity::single().with_token(CLIENT_TOKEN.as_bytes());
    let mut server = MockServer::listen(identity).await?;
    server.refuse(0);
    let (broker, address) = (context.open_on(&server, "").await?, server.addresses());
    let calls: Vec<_> =
        (0..CALL_COUNT).map(|_| broker.send("acquire", &long_call(context))).collect();
    let warning = warning(context, &mut server, NOT_ACTIVE, calls[0].at, &address).await?;
    Ok((server, calls, warning))
}

async fn wrong_port(context: TestContext) -> Check {
    let (mut server, mut calls, warning) = at_closed_port(&context).await?;
    same("the warning has the client token", false, warning.text.contains(CLIENT_TOKEN))?;
    server.listen_again(0).await?;
    for _ in &calls {
        let request = server.request_of('A').await?;
        server.reply_success(&request, TOKEN).await?;
    }
    for call in &mut calls {
        call.granted(TOKEN).await?;
    }
    same("warnings", 1, context.warnings().len())
}

async fn again(context: TestContext) -> Check {
    let (_server, calls, first) = at_closed_port(&context).await?;
    tokio::time::sleep(WARNING_PERIOD + STEP_LIMIT).await;
    let warnings = context.warnings();
    same("warnings", 2, warnings.len())?;
    let first =
        Moment { earliest: calls[0].at + WARNING_DELAY, latest: first.at + TOKEN_CHECK_PERIOD };
    timing("the second warning", WARNING_PERIOD, first, warnings[1].at)
}

/// The call would end as `Indeterminate`, which does not name the address.
async fn lost_server(context: TestContext) -> Check {
    let mut wait = Wait::start(context.single().await?, &long_call(&context)).await?;
    wait.stop_server();
    let address = wait.server.addresses();
    warning(&context, &mut wait.server, NOT_ACTIVE, wait.call.at, &address).await?;
    wait.call.still_open()
}

async fn refused(context: TestContext, reply: Answer, cause: &str) -> Check {
    let mut wait = Wait::start(context.single().await?, &long_call(&context)).await?;
    let begun = clock::now();
    wait.answer(TIMEOUT).await?;
    warning(&context, &mut wait.server, reply, begun, cause).await?;
    wait.call.still_open()
}

/// Returns a call on a cluster whose slot 2 refuses connections, and the cause that names it.
async fn without_slot_2(context: &TestContext) -> Check<(Wait, String)> {
    let mut server = MockServer::listen(Identity::cluster(3)).await?;
    server.refuse(2);
    let cause = format!("the leader (slot 2) at 127.0.0.1:{} cannot be reached", server.port(2));
    let broker = context.open_on(&server, "").await?;
    server.connected(2).await?;
    Ok((Wait::start((server, broker), &long_call(context)).await?, cause))
}

async fn unreachable_leader(context: TestContext) -> Check {
    let (mut wait, cause) = without_slot_2(&context).await?;
    wait.answer(TO_SLOT_2).await?;
    warning(&context, &mut wait.server, TO_SLOT_2, wait.call.at, &cause).await?;
    wait.call.still_open()
}

async fn redirected_withdrawal(context: TestContext) -> Check {
    let (mut wait, cause) = without_slot_2(&context).await?;
    wait.server.cut(wait.request.conn, Cut::Close);
    warning(&context, &mut wait.server, TO_SLOT_2, wait.call.at, &cause).await?;
    wait.call.still_open()
}

async fn refused_withdrawal(context: TestContext) -> Check {
    let mut wait = Wait::start(context.cluster(3).await?, &long_call(&context)).await?;
    wait.server.cut(wait.request.conn, Cut::Close);
    warning(&context, &mut wait.server, NO_LEADER, wait.call.at, NO_GRANTS).await?;
    wait.call.still_open()
}

/// The time in the queue between two elections does not count.
async fn elections(context: TestContext) -> Check {
    let mut wait = Wait::start(context.cluster(3).await?, &long_call(&context)).await?;
    wait.again_after(NO_LEADER).await?;
    wait.server.quiet_for(WARNING_DELAY + LATENESS_MAX).await?;
    wait.again_after(NO_LEADER).await?;
    wait.again_after(NO_LEADER).await?;
    wait.grant().await?;
    no_warning(&context).await
}

async fn restart(context: TestContext) -> Check {
    let mut wait = Wait::start(context.single().await?, &long_call(&context)).await?;
    wait.server.quiet_for(WARNING_DELAY).await?;
    wait.stop_server();
    tokio::time::sleep(LATENESS_MAX).await;
    wait.server.listen_again(0).await?;
    wait.again_after_withdrawal().await?;
    wait.again_after(NOT_ACTIVE).await?;
    wait.grant().await?;
    no_warning(&context).await
}

/// Its error tells the program soon enough.
async fn plain_wait(context: TestContext) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call = broker.acquire(&hex(context.own_key().as_bytes()), 60_000, 30);
    refuse_for(&mut server, NOT_ACTIVE, WARNING_DELAY + LATENESS_MAX).await?;
    call.still_open()?;
    no_warning(&context).await
}
