//! A long wait outlasts an outage, but not a refused token.

use super::{LONG_CALL, NOT_ACTIVE, SHORT_WAIT, TIMEOUT, TOKEN, Wait, request_during};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, same};
use crate::limits::{
    ANSWER_GRACE, LATENESS_MAX, QUIET_TIME, RELEASE_WINDOW, SCENARIO_LIMIT, TOKEN_CHECK_PERIOD,
};
use crate::mock::conn::Cut;
use crate::mock::frame::Identity;
use crate::mock::server::MockServer;
use crate::scenarios::handshake::refuse_token;
use crate::scenarios::{Moment, at_most, timing};
use crate::suite::scenario::{Group, Scenario, TestContext};
use std::time::Duration;

/// Longer than a token check, and than the `wait` of [`LONG_CALL`] with its grace.
const OUTAGE: Duration = Duration::from_millis(7_500);
/// Longer than a whole round with its grace.
const LONG_OUTAGE: Duration = Duration::from_secs(270);
/// An outage that would use up a withdrawal's time, if that time counted from the first attempt.
const BEYOND_RELEASE_WINDOW: Duration = RELEASE_WINDOW.saturating_add(QUIET_TIME);

pub(super) fn scenarios() -> Vec<Scenario> {
    let group = Group::Wait;
    let time_max = LONG_OUTAGE + SCENARIO_LIMIT;
    vec![
        Scenario::new(group, "server-starts-late", |context| late_start(context, OUTAGE)),
        Scenario::new(group, "server-starts-after-270s", |context| {
            late_start(context, LONG_OUTAGE)
        })
        .long(time_max),
        Scenario::new(group, "outage", |context| outage(context, OUTAGE)),
        Scenario::new(group, "outage-of-270s", |context| outage(context, LONG_OUTAGE))
            .long(time_max),
        Scenario::new(group, "outage-until-the-end", until_the_end),
        Scenario::new(group, "frozen-near-the-end", frozen),
        Scenario::new(group, "token-refused-at-the-start", token_at_start),
        Scenario::new(group, "token-refused-later", token_later),
        Scenario::new(group, "token-refused-on-one-connection", token_on_one_connection),
        Scenario::new(group, "cancel-during-an-outage", cancelled),
        Scenario::new(group, "cancel-moves-the-withdrawal-to-the-background", background),
        Scenario::new(group, "cancel-and-close-during-a-long-outage", cancelled_and_closed),
        Scenario::new(group, "close-during-a-short-outage", |context| {
            closed_and_confirmed(context, Duration::ZERO)
        }),
        Scenario::new(group, "close-during-a-long-outage", |context| {
            closed_and_confirmed(context, BEYOND_RELEASE_WINDOW)
        }),
        Scenario::new(group, "close-during-an-endless-outage", closed),
    ]
}

impl Wait {
    pub(super) fn stop_server(&mut self) {
        self.server.refuse(0);
        self.server.cut_all();
    }

    /// Starts the server again after the call has ended. Only the withdrawal may come.
    async fn leaves_no_lock(&mut self) -> Check {
        self.server.listen_again(0).await?;
        let withdrawal = self.withdrawal().await?;
        self.server.reply_success(&withdrawal, TOKEN).await?;
        self.server.quiet().await
    }

    /// Answers the attempts of the withdrawal with `NotActive` for this long.
    async fn refuse_withdrawals(&mut self, time: Duration) -> Check {
        let end = clock::now() + time;
        loop {
            let attempt = self.withdrawal().await?;
            self.server.reply(attempt.conn, &NOT_ACTIVE(attempt.id())).await?;
            if attempt.at >= end {
                return Ok(());
            }
        }
    }

    /// Checks that a closing broker retries the withdrawal until the server confirms it.
    async fn withdraws_while_closing(&mut self, mut close: Pending) -> Check {
        self.refuse_withdrawals(QUIET_TIME).await?;
        let withdrawal = self.withdrawal().await?;
        self.server.reply_success(&withdrawal, TOKEN).await?;

        close.expect("ok").await?;
        self.server.quiet().await
    }
}

async fn late_start(context: TestContext, time: Duration) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    server.refuse(0);
    let mut call = context.open_on(&server, "").await?.send("acquire", LONG_CALL);
    tokio::time::sleep(time).await;
    server.listen_again(0).await?;
    let request = request_during(&mut server, &mut call).await?;
    server.reply_success(&request, TOKEN).await?;
    call.granted(TOKEN).await.map(drop)
}

async fn outage(context: TestContext, time: Duration) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.stop_server();
    tokio::time::sleep(time).await;
    wait.server.listen_again(0).await?;
    wait.again_after_withdrawal().await?;
    wait.is_whole_round()?;
    wait.grant().await
}

async fn until_the_end(context: TestContext) -> Check {
    let mut wait = Wait::short(&context).await?;
    wait.again_after(TIMEOUT).await?;
    wait.stop_server();
    let outcome = wait.call.expect("error Indeterminate").await?;
    let begun = Moment { latest: wait.request.at, ..wait.begun };
    timing("the whole wait and its grace", SHORT_WAIT + ANSWER_GRACE, begun, outcome.at)?;
    wait.leaves_no_lock().await
}

/// The client gives its connection up as silent when less than a release window of the grace is
/// left. The call still ends with the grace, and its withdrawal continues in the background.
async fn frozen(context: TestContext) -> Check {
    const WAIT_MAX: Duration = Duration::from_secs(1);
    let words = format!("key=61 wait_ms=1000 lease=30 wait_max_ms={}", WAIT_MAX.as_millis());
    let mut wait = Wait::start(context.single().await?, &words).await?;

    // The mock server reads and answers nothing in the meantime.
    let outcome = wait.call.expect("error Indeterminate").await?;
    timing("the whole wait and its grace", WAIT_MAX + ANSWER_GRACE, wait.begun, outcome.at)?;

    wait.stop_server();
    wait.leaves_no_lock().await
}

/// Refuses every proof, and checks that the call ends with `error` at the next token check.
async fn refuse_tokens(server: &mut MockServer, call: &mut Pending, error: &str) -> Check {
    refuse_token(&mut server.accept(0).await?, server).await?;
    let refused = clock::now();
    let mut outcome = std::pin::pin!(call.outcome());
    let outcome = loop {
        tokio::select! {
            conn = server.accept(0) => refuse_token(&mut conn?, server).await?,
            outcome = &mut outcome => break outcome?,
        }
    };
    same("the outcome", format!("error {error}"), outcome.text)?;
    at_most("the next token check", TOKEN_CHECK_PERIOD + LATENESS_MAX, refused, outcome.at)
}

async fn token_at_start(context: TestContext) -> Check {
    let mut server = MockServer::listen(Identity::single()).await?;
    let mut call = context.open_on(&server, "").await?.send("acquire", LONG_CALL);
    refuse_tokens(&mut server, &mut call, "Unauthorized").await
}

/// The lost request may hold the lock, so it is withdrawn when the token is accepted again.
async fn token_later(context: TestContext) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.server.cut_all();
    refuse_tokens(&mut wait.server, &mut wait.call, "Indeterminate").await?;
    wait.withdrawal().await.map(drop)
}

/// While another connection is usable, a token check ends no call.
async fn token_on_one_connection(context: TestContext) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.server.pause(0, true);
    wait.server.cut(wait.request.conn, Cut::Close);
    refuse_token(&mut wait.server.accept(0).await?, &wait.server).await?;
    wait.refuse_withdrawals(OUTAGE).await?;
    wait.again_after_withdrawal().await?;
    wait.grant().await
}

async fn cancelled(context: TestContext) -> Check {
    let mut wait = Wait::in_second_round(&context).await?;
    wait.stop_server();
    tokio::time::sleep(QUIET_TIME).await;
    wait.cancel().await?;
    tokio::time::sleep(RELEASE_WINDOW + QUIET_TIME).await;
    wait.leaves_no_lock().await
}

/// Returns a call whose request is lost, and whose withdrawal has been refused at least once, and
/// for at least `time`.
async fn withdrawing(context: &TestContext, time: Duration) -> Check<Wait> {
    let mut wait = Wait::in_second_round(context).await?;
    wait.server.cut(wait.request.conn, Cut::Close);
    wait.refuse_withdrawals(time).await?;
    Ok(wait)
}

/// `close()` shows where the withdrawal is, because it does not wait for the background.
async fn background(context: TestContext) -> Check {
    let mut wait = withdrawing(&context, Duration::ZERO).await?;
    let earliest = clock::now();
    wait.cancel().await?;
    wait.refuse_withdrawals(RELEASE_WINDOW + LATENESS_MAX).await?;
    let mut close = wait.broker.close();
    let outcome = close.expect("ok").await?;
    timing("close", Duration::ZERO, Moment { earliest, latest: close.at }, outcome.at)
}

async fn cancelled_and_closed(context: TestContext) -> Check {
    let mut wait = withdrawing(&context, BEYOND_RELEASE_WINDOW).await?;
    wait.cancel().await?;
    let close = wait.broker.close();
    wait.withdraws_while_closing(close).await
}

async fn closed_and_confirmed(context: TestContext, time: Duration) -> Check {
    let mut wait = withdrawing(&context, time).await?;
    let close = wait.close().await?;
    wait.withdraws_while_closing(close).await
}

async fn closed(context: TestContext) -> Check {
    let mut wait = withdrawing(&context, Duration::ZERO).await?;
    wait.stop_server();
    let mut close = wait.close().await?;
    let outcome = close.expect("ok").await?;
    at_most("close", RELEASE_WINDOW + LATENESS_MAX, close.at, outcome.at)
}
