//! Clients that compete for two keys while faults happen.

use super::brokers;
use super::key::{Grant, Key};
use crate::delay;
use crate::driver::registry::Language;
use crate::driver::registry::is_among;
use crate::driver::{Outcome, Pending};
use crate::failure::{Check, fail, hex};
use crate::limits::DELAY_COUNT_MAX;
use crate::scenarios::block::WITHOUT_BLOCKS;
use crate::suite::scenario::{Broker, one_of};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

/// The keys, and how long each holder keeps them.
const KEYS: [(&str, Duration); 2] =
    [("short", Duration::from_micros(500)), ("long", Duration::from_millis(20))];
/// Clients of each language and key. Each has a broker of its own.
const CLIENT_COUNT: usize = 8;
const WAIT: Duration = Duration::from_secs(60);
/// Longer than the whole test, so that a lock that is left to its lease is noticed.
const LEASE_SECONDS: u32 = 250;

/// The work of a block is short, so that faults often hit its release.
const BLOCK_WORK_MILLISECONDS: u64 = 2;

const SHORTEST_LEASE: Duration = Duration::from_secs(1);

/// Running clients.
#[derive(Default)]
pub(super) struct Contest {
    keys: Vec<Arc<Key>>,
    callers: JoinSet<Check>,
    block_count: Arc<AtomicUsize>,
}

impl Contest {
    pub(super) async fn start(languages: &[Language], options: &str) -> Check<Self> {
        let mut clients = Vec::new();
        for language in languages {
            let brokers = brokers(language, KEYS.len() * CLIENT_COUNT, options).await?;
            clients.extend(brokers.into_iter().map(|broker| (language.name.clone(), broker)));
        }
        let mut contest = Self::default();
        for (turn, (label, hold)) in KEYS.into_iter().enumerate() {
            let of_key = clients.iter().skip(turn).step_by(KEYS.len()).cloned();
            contest.add(Key::new(label, hold, LEASE_SECONDS), of_key);
        }
        Ok(contest)
    }

    /// Lets these clients compete for another key.
    pub(super) fn add(&mut self, key: Key, clients: impl Iterator<Item = (String, Broker)>) {
        let key = Arc::new(key);
        let mut running_blocks = Vec::new();
        for (client, broker) in clients {
            // A short lease may end during an outage, which rightly fails a block.
            if key.lease_seconds == LEASE_SECONDS
                && !is_among(&client, WITHOUT_BLOCKS)
                && !running_blocks.contains(&client)
            {
                running_blocks.push(client.clone());
                let count = Arc::clone(&self.block_count);
                self.callers.spawn(run_blocks(
                    client.clone(),
                    broker.clone(),
                    Arc::clone(&key),
                    count,
                ));
            }
            self.callers.spawn(compete(client, broker, Arc::clone(&key)));
        }
        self.keys.push(key);
    }

    /// Does something under load. Fails as soon as a call fails.
    pub(super) async fn during(&mut self, work: impl Future<Output = Check>) -> Check {
        tokio::select! {
            done = work => done,
            Some(ended) = self.callers.join_next() => {
                ended.unwrap_or_else(|error| fail("a caller that goes on", error.to_string()))
            }
        }
    }

    /// Ends the load. Returns the figures of each key. Fails if one was free for longer.
    pub(super) async fn finish(mut self, free_max: Duration) -> Check<String> {
        for key in &self.keys {
            key.end();
        }
        while let Some(ended) = self.callers.join_next().await {
            ended.unwrap_or_else(|error| fail("a caller that finishes", error.to_string()))?;
        }
        let figures: Check<Vec<_>> = self.keys.iter().map(|key| key.figures(free_max)).collect();
        Ok(format!("{}; {} blocks", figures?.join("; "), self.block_count.load(Ordering::Relaxed)))
    }
}

async fn compete(client: String, broker: Broker, key: Arc<Key>) -> Check {
    while !key.is_over() {
        let mut call = broker.acquire(&key.name, WAIT.as_millis() as u64, key.lease_seconds);
        let outcome = call.outcome_within(WAIT * 2).await?;
        let Some(grant) = grant(&client, &call, &outcome)? else { continue };
        key.enter(&client, grant)?;
        tokio::time::sleep(key.hold).await;
        key.leave(grant);
        release(&client, &broker, &call).await?;
    }
    Ok(())
}

/// Runs one block after another, for as long as others compete for `beside`. No block may fail.
async fn run_blocks(
    client: String,
    broker: Broker,
    beside: Arc<Key>,
    count: Arc<AtomicUsize>,
) -> Check {
    let key = format!("{}{}", beside.name, hex(format!("/block/{client}").as_bytes()));
    let wait = WAIT.as_millis();
    let options =
        format!("key={key} wait_ms={wait} lease={LEASE_SECONDS} work_ms={BLOCK_WORK_MILLISECONDS}");

    while !beside.is_over() {
        let outcome = broker.send("block", &options).outcome_within(WAIT * 2).await?;
        one_of(&client, &["ok"], &outcome.text)?;
        count.fetch_add(1, Ordering::Relaxed);
    }
    Ok(())
}

/// Waits for a grant.
pub(super) async fn granted(client: &str, call: &mut Pending) -> Check<Grant> {
    let outcome = call.outcome_within(WAIT * 2).await?;
    match grant(client, call, &outcome)? {
        Some(grant) => Ok(grant),
        None => fail(format!("{client}: granted"), outcome.text),
    }
}

/// Returns the lock that the client got. `None` if this machine was so slow that the lease ended on
/// the way.
pub(super) fn grant(client: &str, call: &Pending, outcome: &Outcome) -> Check<Option<Grant>> {
    let delay = delay::worst_since(call.at) * DELAY_COUNT_MAX;
    if outcome.text == "error InsufficientLease" && delay >= SHORTEST_LEASE {
        return Ok(None);
    }
    let values = outcome.text.strip_prefix("granted token=");
    let values = values.and_then(|rest| rest.split_once(" remaining_ms="));
    let values = values.and_then(|(token, left)| Some((token.parse().ok()?, left.parse().ok()?)));
    let Some((token, left)) = values else {
        return fail(format!("{client}: granted"), outcome.text.clone());
    };
    let left = Duration::from_millis(left);
    Ok(Some(Grant { token, valid_before: outcome.at + left.saturating_sub(delay) }))
}

/// Releases a lock. The server may have carried out an attempt whose answer was lost.
pub(super) async fn release(client: &str, broker: &Broker, call: &Pending) -> Check {
    let outcome = broker.release(call).outcome().await?;
    one_of(client, &["released", "not-held"], &outcome.text)
}
