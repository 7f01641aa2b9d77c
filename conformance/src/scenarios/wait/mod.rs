//! Group `wait`: with `wait_max`, a call asks in rounds until that time is over.

mod end;
mod outage;
mod rounds;
mod warning;

use super::line::{hint_of, without_hint};
use super::{Moment, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, same, same_bytes};
use crate::limits::{EARLINESS_MAX, ROUND_SECONDS_MAX};
use crate::mock::frame::{Answer, Request, answer, answer_byte, withdrawal};
use crate::mock::server::MockServer;
use crate::suite::scenario::{Broker, Scenario, TestContext};
use std::time::Duration;

const TOKEN: u64 = 0x3a17;
/// A call whose `wait_max` is longer than any scenario.
const LONG_CALL: &str = "key=61 wait_ms=1000 lease=30 wait_max_ms=604800000";
/// The `wait_max` of calls whose end a scenario waits for.
const SHORT_WAIT: Duration = Duration::from_secs(5);

const TIMEOUT: Answer = |id| answer('T', id);
const BUSY: Answer = |id| answer('B', id);
const NOT_ACTIVE: Answer = |id| answer_byte('E', id, 3);
const NO_LEADER: Answer = |id| answer_byte('E', id, 4);

pub(super) fn scenarios() -> Vec<Scenario> {
    [warning::scenarios(), rounds::scenarios(), end::scenarios(), outage::scenarios()]
        .into_iter()
        .flatten()
        .collect()
}

/// A call with `wait_max` that has reached the mock server.
struct Wait {
    server: MockServer,
    broker: Broker,
    call: Pending,
    begun: Moment,
    /// The last sending of its acquire.
    request: Request,
    /// The time `first` of its hints.
    first: Option<u64>,
}

impl Wait {
    async fn start((mut server, broker): (MockServer, Broker), words: &str) -> Check<Self> {
        server.probe_answer = Some('R');
        let verb = if words.starts_with("keys=") { "acquire-set" } else { "acquire" };
        let mut call = broker.send(verb, words);
        let request = request_during(&mut server, &mut call).await?;
        without_hint(&request)?;
        let begun = Moment { earliest: call.at, latest: request.at };
        Ok(Self { server, broker, call, begun, request, first: None })
    }

    async fn in_second_round(context: &TestContext) -> Check<Self> {
        let mut wait = Self::start(context.single().await?, LONG_CALL).await?;
        wait.again_after(TIMEOUT).await?;
        Ok(wait)
    }

    async fn short(context: &TestContext) -> Check<Self> {
        let words = format!("key=61 wait_ms=60000 lease=30 wait_max_ms={}", SHORT_WAIT.as_millis());
        Self::start(context.single().await?, &words).await
    }

    async fn answer(&mut self, reply: Answer) -> Check {
        self.server.reply(self.request.conn, &reply(self.request.id())).await
    }

    /// Answers the acquire, and waits for its next sending.
    async fn again_after(&mut self, reply: Answer) -> Check {
        self.answer(reply).await?;
        let request = request_during(&mut self.server, &mut self.call).await?;
        self.continue_with(request)
    }

    /// Confirms the withdrawal of the lost acquire, and waits for its next sending.
    async fn again_after_withdrawal(&mut self) -> Check {
        let mut request = request_during(&mut self.server, &mut self.call).await?;
        let nonce = self.server.conns[self.request.conn].nonce;
        let expected = withdrawal(0, self.request.id(), &nonce);
        same_bytes("the withdrawal", &expected, &request.without_id())?;
        while request.without_id() == expected {
            self.server.reply_success(&request, TOKEN).await?;
            request = request_during(&mut self.server, &mut self.call).await?;
        }
        self.continue_with(request)
    }

    /// Checks that a request is the same acquire, and keeps its place.
    fn continue_with(&mut self, request: Request) -> Check {
        let hint = hint_of(&request)?;
        same("first", *self.first.get_or_insert(hint.first), hint.first)?;
        same_bytes("the keys", self.request.key(), request.key())?;
        self.request = request;
        Ok(())
    }

    /// Waits for the withdrawal of the last sending.
    async fn withdrawal(&mut self) -> Check<Request> {
        self.server.withdrawal(self.request.conn, self.request.id()).await
    }

    fn is_whole_round(&self) -> Check {
        same("the wait of a round", ROUND_SECONDS_MAX, self.request.wait())
    }

    /// Serves the connections until a call with [`SHORT_WAIT`] has certainly no time left.
    async fn let_time_run_out(&mut self) -> Check {
        let end = self.begun.latest + SHORT_WAIT + EARLINESS_MAX;
        self.server.quiet_for(end.saturating_duration_since(clock::now())).await
    }

    async fn grant(&mut self) -> Check {
        self.server.reply_success(&self.request, TOKEN).await?;
        self.call.granted(TOKEN).await.map(drop)
    }

    async fn cancel(&mut self) -> Check {
        let cancel = self.broker.cancel(&self.call);
        let outcome = self.call.expect("error Cancelled").await?;
        timing("the end of a cancelled call", Duration::ZERO, cancel.at, outcome.at)
    }

    /// Begins to close the broker, which must end the call at once.
    async fn close(&mut self) -> Check<Pending> {
        let close = self.broker.close();
        let outcome = self.call.expect("error Indeterminate").await?;
        timing("the end of a call whose broker closes", Duration::ZERO, close.at, outcome.at)?;
        Ok(close)
    }
}

/// Returns the next request. The call must not end before.
async fn request_during(server: &mut MockServer, call: &mut Pending) -> Check<Request> {
    tokio::select! {
        biased;
        request = server.request() => request,
        outcome = call.outcome() => fail("a request of the long wait", outcome?.text),
    }
}
