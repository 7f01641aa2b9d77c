//! Group `hold`: with `hold_max`, a client renews its lease until the hold ends.

mod end;
mod first;
mod later;

use super::{Moment, slot_out_of_turn, timing};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, hex, same_bytes};
use crate::limits::{EARLINESS_MAX, LATENESS_MAX, RETRY_PAUSE_MAX};
use crate::mock::conn::Cut;
use crate::mock::frame::{Request, answer, answer_byte, release, release_set};
use crate::mock::server::{Event, MockServer};
use crate::suite::scenario::{Broker, Scenario};
use std::time::{Duration, Instant};

const TOKEN: u64 = 0x401d;
const KEY: &[u8] = b"job";
/// Longer than any scenario.
const HOLD_MAX_SECONDS: u32 = 3_600;

/// What can happen to an attempt in place of a definite answer.
#[derive(Clone, Copy, Debug)]
enum Setback {
    Moved,
    Interrupted,
    Error(u8),
    Cut,
}

const SETBACKS: [Setback; 5] =
    [Setback::Moved, Setback::Interrupted, Setback::Error(3), Setback::Error(4), Setback::Cut];

pub(super) fn scenarios() -> Vec<Scenario> {
    [first::scenarios(), later::scenarios(), end::scenarios()].into_iter().flatten().collect()
}

/// A call with `hold_max` that the mock server has granted.
pub(super) struct Hold {
    pub(super) server: MockServer,
    pub(super) broker: Broker,
    call: Pending,
    lease: Duration,
    /// When the client began the last renewal.
    begun: Moment,
}

impl Hold {
    /// Grants a call with more options, and returns its first renewal.
    async fn grant(
        (mut server, broker): (MockServer, Broker),
        lease_seconds: u32,
        options: &str,
    ) -> Check<(Self, Request)> {
        let words = format!("key={} wait_ms=20000 lease={lease_seconds} {options}", hex(KEY));
        let mut call = broker.send("acquire", &words);
        let acquire = tokio::select! {
            request = server.request_of('A') => request?,
            outcome = call.outcome() => return fail("an acquire", outcome?.text),
        };
        let earliest = clock::now();
        server.reply_success(&acquire, TOKEN).await?;
        let first = renewal(&mut server, KEY).await?;
        let lease = Duration::from_secs(lease_seconds.into());
        let begun = Moment { earliest, latest: first.at };
        Ok((Self { server, broker, call, lease, begun }, first))
    }

    /// Like [`Self::grant`], with a bound that is never reached.
    async fn asked(parts: (MockServer, Broker), lease_seconds: u32) -> Check<(Self, Request)> {
        Self::grant(parts, lease_seconds, &format!("hold_max={HOLD_MAX_SECONDS}")).await
    }

    /// Returns a hold whose call has returned its ticket.
    pub(super) async fn start(parts: (MockServer, Broker), lease_seconds: u32) -> Check<Self> {
        let (mut hold, first) = Self::asked(parts, lease_seconds).await?;
        hold.confirm(&first).await?;
        hold.call.granted(TOKEN).await?;
        Ok(hold)
    }

    async fn confirm(&mut self, renewal: &Request) -> Check {
        self.server.reply_success(renewal, TOKEN).await
    }

    /// Waits for the renewal that begins a third of the lease after the last one.
    pub(super) async fn next(&mut self) -> Check<Request> {
        let request = renewal(&mut self.server, KEY).await?;
        timing("the next renewal", self.lease / 3, self.begun, request.at)?;
        let earliest = request.at.min(self.begun.earliest + self.lease / 3);
        self.begun = Moment { earliest, latest: request.at };
        Ok(request)
    }

    /// Returns the attempt that follows a setback.
    async fn again(&mut self, attempt: &Request, setback: Setback) -> Check<Request> {
        let (conn, id, other) = (attempt.conn, attempt.id(), slot_out_of_turn(attempt));
        match setback {
            Setback::Moved => self.server.reply(conn, &answer_byte('M', id, other as u8)).await?,
            Setback::Interrupted => self.server.reply(conn, &answer('I', id)).await?,
            Setback::Error(code) => self.server.reply(conn, &answer_byte('E', id, code)).await?,
            Setback::Cut => self.server.cut(conn, Cut::Close),
        }
        let refused = clock::now();
        let again = renewal(&mut self.server, KEY).await?;
        timing("the next attempt", Duration::ZERO, refused, again.at)?;
        let is_routed = match setback {
            Setback::Moved => again.slot == other,
            Setback::Error(_) | Setback::Cut => again.conn != conn,
            Setback::Interrupted => true,
        };
        if !is_routed {
            return fail(format!("the route of a release after {setback:?}"), again.describe());
        }
        Ok(again)
    }

    /// Checks that `valid_before` is `time` after a moment, once the client has read its answers.
    async fn is_valid_for(&self, time: Duration, from: Moment) -> Check {
        let asked = clock::now();
        loop {
            let mut command = self.broker.remaining(&self.call);
            let outcome = command.outcome().await?;
            let number = outcome.text.strip_prefix("remaining ms=").and_then(|ms| ms.parse().ok());
            let Some(left) = number.map(Duration::from_millis) else {
                return fail("remaining ms=N", outcome.text);
            };
            let most = (from.latest + time).saturating_duration_since(command.at);
            let most = if most.is_zero() { most } else { most + EARLINESS_MAX };
            let least = (from.earliest + time).saturating_duration_since(outcome.at);
            let least = least.saturating_sub(EARLINESS_MAX * 2);
            if (least..=most).contains(&left) {
                return Ok(());
            }
            if left > most || asked.elapsed() > LATENESS_MAX {
                return fail(format!("{least:?} to {most:?} left"), format!("{left:?}"));
            }
            tokio::time::sleep(RETRY_PAUSE_MAX).await;
        }
    }

    /// Checks that the lease counts from the beginning of the last renewal.
    pub(super) async fn is_renewed(&self) -> Check {
        self.is_valid_for(self.lease, self.begun).await
    }

    async fn has_ended(&self) -> Check {
        self.broker.remaining(&self.call).expect("remaining ms=0").await.map(drop)
    }

    /// Confirms the release of the grant, and returns it. It must be the next request.
    async fn confirm_release(&mut self) -> Check<Request> {
        let request = self.server.request().await?;
        same_bytes("the release", &release(request.id(), TOKEN, KEY), &request.bytes)?;
        self.server.reply_success(&request, TOKEN).await?;
        Ok(request)
    }

    /// Returns all requests until `end`, without answering them.
    async fn requests_until(&mut self, end: Instant) -> Check<Vec<Request>> {
        let mut requests = Vec::new();
        let left = || end.saturating_duration_since(clock::now());
        while let Some(event) = self.server.event_within(left()).await? {
            if let Event::Request(request) = event {
                requests.push(request);
            }
        }
        Ok(requests)
    }

    /// Checks that no request comes for longer than the time between two renewals.
    async fn has_stopped(&mut self) -> Check {
        self.server.quiet_for(self.lease / 2).await
    }
}

/// Checks that the next request is a renewal for this key.
async fn renewal(server: &mut MockServer, key: &[u8]) -> Check<Request> {
    let request = server.request().await?;
    same_bytes("a renewal", &release_set(request.id(), TOKEN, &[b" ", key]), &request.bytes)?;
    Ok(request)
}

impl Setback {
    fn name(self) -> String {
        match self {
            Self::Moved => "M".into(),
            Self::Interrupted => "I".into(),
            Self::Error(code) => format!("E{code}"),
            Self::Cut => "cut".into(),
        }
    }
}
