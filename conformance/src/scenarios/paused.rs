//! A waiter is paused until after its answer grace. The server may have granted the key in the
//! meantime, so the request must be withdrawn, even if its connection is lost and the program ends.

use super::at_most;
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail};
use crate::limits::{ANSWER_GRACE, LATENESS_MAX, QUIET_TIME};
use crate::mock::frame::answer;
use crate::suite::scenario::{Group, Scenario, TestContext};
use crate::suite::warm_up::probe;
use std::time::Duration;

const WAIT: Duration = Duration::from_secs(1);
/// How far the pause goes beyond the answer grace. It also covers a blocking caller's own limit.
const OVERRUN: Duration = Duration::from_millis(1_500);

/// When the client can first see that its connections are gone.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    DuringPause,
    /// As behind a NAT that has forgotten them.
    AfterWaking,
}

pub(super) fn scenarios() -> Vec<Scenario> {
    let mut all = Vec::new();
    for (kind, option) in [("wait", "wait_ms"), ("long-wait", "wait_ms=0 wait_max_ms")] {
        for (when, loss) in [("during", Loss::DuringPause), ("after", Loss::AfterWaking)] {
            let name = format!("paused-{kind}-and-a-loss-{when}-the-pause");
            all.push(Scenario::new(Group::Outage, name, move |context| {
                context.alone(move |context| paused(context, option, loss))
            }));
        }
        let name = format!("paused-{kind}-without-a-loss");
        all.push(Scenario::new(Group::Outage, name, move |context| {
            context.alone(move |context| still_connected(context, option))
        }));
    }
    all
}

/// Keeps the stopped driver waiting beyond the answer grace, and checks that its call then ends.
async fn wake_after_grace(context: &TestContext, call: &mut Pending, is_cut: bool) -> Check {
    tokio::time::sleep(WAIT + ANSWER_GRACE + OVERRUN).await;

    let woken = clock::now();
    context.signal("CONT").await?;
    let outcome = call.expect("error Indeterminate").await?;
    // Unless a socket wakes it, a client in `ppoll` first sleeps for the rest of its timeout.
    let limit = if is_cut { LATENESS_MAX } else { WAIT + LATENESS_MAX };
    at_most("the call's end after the pause", limit, woken, outcome.at)
}

/// The connection shows signs of life. Otherwise the client would close it as silent, and withdraw
/// the request for that reason.
async fn still_connected(context: TestContext, option: &str) -> Check {
    let (mut server, broker) = context.single().await?;
    server.probe_answer = Some('R');
    let mut call =
        broker.send("acquire", &format!("key=62 lease=30 {option}={}", WAIT.as_millis()));
    let acquire = server.request_of('A').await?;
    probe(&mut server, &broker).await?;

    context.signal("STOP").await?;
    wake_after_grace(&context, &mut call, false).await?;
    server.withdrawal(acquire.conn, acquire.id()).await.map(drop)
}

/// The server only completes new handshakes once the broker is closing, so a withdrawal that
/// `close` doesn't wait for never arrives.
async fn paused(context: TestContext, option: &str, loss: Loss) -> Check {
    let (mut server, broker) = context.single().await?;
    let mut call =
        broker.send("acquire", &format!("key=61 lease=30 {option}={}", WAIT.as_millis()));
    let acquire = server.request_of('A').await?;

    context.signal("STOP").await?;
    if loss == Loss::DuringPause {
        server.cut_all();
    }
    wake_after_grace(&context, &mut call, loss == Loss::DuringPause).await?;

    if loss == Loss::AfterWaking {
        server.cut_all();
    }
    let mut close = broker.close();
    let withdrawal = tokio::select! {
        request = server.withdrawal_of_lost(acquire.conn, acquire.id()) => request?,
        outcome = close.outcome() => return fail("a withdrawal before `close` ends", outcome?.text),
    };
    tokio::time::sleep(QUIET_TIME).await;
    close.still_open()?;

    server.reply(withdrawal.conn, &answer('R', withdrawal.id())).await?;
    close.expect("ok").await.map(drop)
}
