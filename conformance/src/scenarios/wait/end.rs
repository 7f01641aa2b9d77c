//! How a long wait ends without a lock while the server can be reached.

use super::{BUSY, LONG_CALL, NO_LEADER, SHORT_WAIT, TIMEOUT, TOKEN, Wait};
use crate::clock;
use crate::failure::{Check, fail, same, same_bytes};
use crate::limits::RETRY_PAUSE_MAX;
use crate::mock::conn::Cut;
use crate::mock::frame::{Answer, answer, answer_byte, release};
use crate::scenarios::{remaining_wait, timing, wait_over};
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::Duration;

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Wait;
    vec![
        Scenario::new(group, "last-round-and-Timeout", last_round),
        Scenario::new(group, "earlier-rounds-decide-no-error", earlier_answers),
        Scenario::new(group, "Busy-at-first", busy_at_first),
        Scenario::new(group, "Busy-until-the-end", |context| refused(context, BUSY, "Busy")),
        Scenario::new(group, "NoLeader-until-the-end", |context| {
            refused(context, NO_LEADER, "NoLeader")
        }),
        Scenario::new(group, "refused-key", refused_key),
        Scenario::new(group, "N-to-the-withdrawal", refused_withdrawal),
        Scenario::new(group, "cancel-in-a-later-round", |context| cancelled(context, false)),
        Scenario::new(group, "cancel-meets-the-grant", |context| cancelled(context, true)),
        Scenario::new(group, "close-in-a-later-round", closed),
    ]
}

async fn last_round(context: TestContext) -> Check {
    let mut wait = Wait::short(&context).await?;
    let seconds = SHORT_WAIT.as_secs() as u8;
    remaining_wait(SHORT_WAIT, wait.call.at, &wait.request, seconds)?;
    wait.server.quiet_for(Duration::from_millis(1_200)).await?;
    wait.again_after(TIMEOUT).await?;
    remaining_wait(SHORT_WAIT, wait.call.at, &wait.request, seconds - 1)?;
    wait.let_time_run_out().await?;
    let answered = clock::now();
    wait.answer(TIMEOUT).await?;
    let outcome = wait.call.expect("error Timeout").await?;
    timing("the end after the last round", Duration::ZERO, answered, outcome.at)?;
    wait.server.quiet().await
}

/// The last round is lost, so the wait ends between two attempts.
async fn earlier_answers(context: TestContext) -> Check {
    let mut wait = Wait::short(&context).await?;
    for reply in [NO_LEADER, BUSY, TIMEOUT] {
        wait.again_after(reply).await?;
    }
    wait.let_time_run_out().await?;
    wait.server.cut(wait.request.conn, Cut::Close);
    let withdrawal = wait.withdrawal().await?;
    wait.server.reply_success(&withdrawal, TOKEN).await?;
    wait.call.expect("error Timeout").await?;
    wait.server.quiet().await
}

async fn busy_at_first(context: TestContext) -> Check {
    let mut wait = Wait::start(context.single().await?, LONG_CALL).await?;
    wait.answer(BUSY).await?;
    wait.call.expect("error Busy").await?;
    wait.server.quiet().await
}

/// Every sending after the first round is refused.
async fn refused(context: TestContext, reply: Answer, error: &str) -> Check {
    let mut wait = Wait::short(&context).await?;
    wait.again_after(TIMEOUT).await?;
    let attempt_count_max = SHORT_WAIT.as_millis() / RETRY_PAUSE_MAX.as_millis() * 2;
    for _ in 0..attempt_count_max {
        wait.answer(reply).await?;
        tokio::select! {
            request = wait.server.request() => wait.continue_with(request?)?,
            outcome = wait.call.outcome() => {
                let outcome = outcome?;
                same("the outcome", format!("error {error}"), outcome.text)?;
                return wait_over(SHORT_WAIT, wait.call.at, outcome.at);
            }
        }
    }
    fail("pauses between attempts, and an end", format!("{attempt_count_max} attempts"))
}

async fn refused_key(context: TestContext) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.answer(|id| answer_byte('E', id, 1)).await?;
    wait.call.expect("error Rejected 1").await?;
    wait.server.quiet().await
}

async fn refused_withdrawal(context: TestContext) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.server.cut(wait.request.conn, Cut::Close);
    let withdrawal = wait.withdrawal().await?;
    wait.server.reply(withdrawal.conn, &answer('N', withdrawal.id())).await?;
    wait.call.expect("error Indeterminate").await?;
    wait.server.quiet().await
}

/// The `T` of a withdrawn request begins no round, and its grant is released.
async fn cancelled(context: TestContext, is_granted: bool) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.cancel().await?;
    let withdrawal = wait.withdrawal().await?;
    same("connection of the withdrawal", wait.request.conn, withdrawal.conn)?;
    if is_granted {
        wait.server.reply_success(&wait.request, TOKEN).await?;
        let request = wait.server.request().await?;
        same_bytes("the release", &release(0, TOKEN, b"a"), &request.without_id())?;
        wait.server.reply_success(&request, TOKEN).await?;
    } else {
        wait.answer(TIMEOUT).await?;
    }
    wait.server.reply_success(&withdrawal, TOKEN).await?;
    wait.server.quiet().await
}

async fn closed(context: TestContext) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    let mut close = wait.close().await?;
    let withdrawal = wait.withdrawal().await?;
    wait.answer(TIMEOUT).await?;
    wait.server.reply_success(&withdrawal, TOKEN).await?;
    close.expect("ok").await?;
    wait.server.quiet().await
}
