//! Calls that wait for one key, and the order in which they get it.

use super::client::Client;
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail};
use crate::limits::STEP_LIMIT;
use crate::losses::contest::{granted, release};
use crate::process::server::blocking;
use std::path::Path;
use std::time::{Duration, Instant};
use ticketing_test_servers::Status;
use tokio::task::JoinSet;

pub(super) const KEY: &str = "6c696e65";
const WAIT: &str = "wait_ms=120000";
const LONG_WAIT: &str = "wait_ms=0 wait_max_ms=3600000";
const POLL: Duration = Duration::from_millis(5);

/// Each waiter releases the lock by itself.
pub(super) struct Queue {
    /// When each call began, and when the server was seen to have it.
    arrivals: Vec<(Instant, Instant)>,
    languages: Vec<String>,
    /// Each returns its place and its token.
    waiters: JoinSet<Check<(usize, u64)>>,
    hold: Duration,
    lease_seconds: u32,
    /// The options for the wait of each call.
    wait: &'static str,
}

/// The waiters' places, in the order of their grants.
pub(super) struct Order {
    places: Vec<usize>,
    arrivals: Vec<(Instant, Instant)>,
    languages: Vec<String>,
}

/// Waits until the status at an admin socket has this value, and returns the time.
pub(crate) async fn status_shows(socket: &Path, name: &str, value: usize) -> Check<Instant> {
    let end = clock::now() + STEP_LIMIT;
    loop {
        let socket = socket.to_owned();
        let status = blocking(move || Status::read(&socket).map_err(|e| e.to_string())).await;
        let seen = status.as_ref().ok().and_then(|status| status.value(name));
        if seen == Some(&value.to_string()) {
            return Ok(clock::now());
        }
        if clock::now() > end {
            return fail(format!("{value} {name} within {STEP_LIMIT:?}"), format!("{seen:?}"));
        }
        tokio::time::sleep(POLL).await;
    }
}

impl Queue {
    pub(super) fn new(hold: Duration, lease_seconds: u32) -> Self {
        let (arrivals, languages, waiters) = Default::default();
        Self { arrivals, languages, waiters, hold, lease_seconds, wait: WAIT }
    }

    pub(super) fn with_long_waits(self) -> Self {
        Self { wait: LONG_WAIT, ..self }
    }

    pub(super) fn len(&self) -> usize {
        self.arrivals.len()
    }

    /// Lets each client call `spacing` after the one before, and not before the server has that.
    pub(super) async fn line_up(
        &mut self,
        clients: impl IntoIterator<Item = &Client>,
        socket: &Path,
        spacing: Duration,
    ) -> Check {
        for client in clients {
            let words = format!("key={KEY} {} lease={}", self.wait, self.lease_seconds);
            let call = client.broker.send("acquire", &words);
            let begun = call.at;
            self.waiters.spawn(self.take_turn(client, call));
            self.languages.push(client.language.clone());
            self.arrivals.push((begun, status_shows(socket, "waiters", self.len() + 1).await?));
            tokio::time::sleep_until((begun + spacing).into()).await;
        }
        Ok(())
    }

    fn take_turn(
        &self,
        client: &Client,
        mut call: Pending,
    ) -> impl Future<Output = Check<(usize, u64)>> + use<> {
        let (language, broker) = (client.language.clone(), client.broker.clone());
        let (place, hold) = (self.len(), self.hold);
        async move {
            let grant = granted(&language, &mut call).await?;
            tokio::time::sleep(hold).await;
            release(&language, &broker, &call).await?;
            Ok((place, grant.token))
        }
    }

    /// Waits until all have had the lock. Fails if a call fails.
    pub(super) async fn drain(mut self) -> Check<Order> {
        let mut grants = Vec::new();
        while let Some(ended) = self.waiters.join_next().await {
            grants.push(ended.unwrap_or_else(|error| fail("a waiter's end", error.to_string()))?);
        }
        grants.sort_by_key(|(_, token)| *token);
        let places = grants.into_iter().map(|(place, _)| place).collect();
        Ok(Order { places, arrivals: self.arrivals, languages: self.languages })
    }
}

impl Order {
    pub(super) fn without_first_grant(mut self) -> Self {
        self.places.remove(0);
        self
    }

    /// Returns the count of swapped pairs, as text. Fails if two calls have swapped that arrived
    /// at least `tolerance` apart.
    pub(super) fn check(&self, tolerance: Duration) -> Check<String> {
        let count = self.places.len();
        let pairs = (0..count).flat_map(|a| (a + 1..count).map(move |b| (a, b)));
        let swapped: Vec<(usize, usize)> = pairs
            .map(|(a, b)| (self.places[a], self.places[b]))
            .filter(|(served_first, passed)| served_first > passed)
            .collect();
        let figure = format!("{} of {} pairs swapped", swapped.len(), count * (count - 1) / 2);
        let is_far = |(late, early): &&(usize, usize)| {
            self.arrivals[*late].0 - self.arrivals[*early].1 >= tolerance
        };
        let Some(&(late, early)) = swapped.iter().find(is_far) else { return Ok(figure) };
        let name = |place: usize| format!("{place} ({})", self.languages[place]);
        fail("no swapped pair", format!("{figure}; {} came before {}", name(late), name(early)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swapped_pairs_are_counted_and_only_close_ones_tolerated() {
        let (start, second) = (clock::now(), Duration::from_secs(1));
        let order = |places: [usize; 4]| Order {
            places: places.into(),
            arrivals: (0..4)
                .map(|place| (start + second * place, start + second * place))
                .collect(),
            languages: vec!["go".into(); 4],
        };
        let figure = |order: Order, tolerance| order.check(tolerance).map_err(|error| error.seen);
        assert_eq!(figure(order([0, 1, 2, 3]), Duration::ZERO), Ok("0 of 6 pairs swapped".into()));
        assert_eq!(figure(order([0, 2, 1, 3]), second * 2), Ok("1 of 6 pairs swapped".into()));
        let far = "2 of 6 pairs swapped; 2 (go) came before 0 (go)";
        assert_eq!(figure(order([2, 0, 1, 3]), second * 2), Err(far.into()));
        let rest = order([2, 0, 1, 3]).without_first_grant();
        assert_eq!(figure(rest, Duration::ZERO), Ok("0 of 3 pairs swapped".into()));
    }
}
