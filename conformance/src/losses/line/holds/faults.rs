//! Holds outlast the faults of durable servers, against rivals and in front of waiters.

use super::super::client::{Client, Programs};
use super::super::queue::status_shows;
use super::servers::{Fault, Kind, Servers};
use super::{COMMAND_LINE, LEASE_SECONDS, ask, key_of};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail};
use crate::limits::STEP_LIMIT;
use crate::losses::contest;
use crate::suite::scenario::{Broker, one_of};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// One leader is killed for each of these, and at least one.
const SECONDS_PER_KILL: u64 = 30;
const RIVAL_PAUSE: Duration = Duration::from_secs(1);
/// Waiters of each key.
const WAITER_COUNT: usize = 3;
/// Calls that are closer together than the delay of their hints may swap.
const WAITER_SPACING: Duration = Duration::from_secs(1);
const WAIT_MS: u64 = 200_000;

/// The key of one holder, and those who want it.
struct Key<'c> {
    name: &'c str,
    token: u64,
    waiters: Vec<(&'c Client, Pending)>,
}

pub(super) async fn survive(
    all: Programs,
    program: PathBuf,
    kind: Kind,
    time: Duration,
) -> Check<String> {
    let mut servers = Servers::start(kind).await?;
    let target = servers.target();
    let (holders, others) = (all.each(&target).await?, all.each(&target).await?);
    let mut command = servers.lock_command(&program)?;
    let mut keys = vec![Key { name: COMMAND_LINE, token: command.token().await?, waiters: vec![] }];
    let mut holds = Vec::new();
    for holder in &holders {
        let mut call = ask(holder, LEASE_SECONDS);
        let token = contest::granted(&holder.language, &mut call).await?.token;
        keys.push(Key { name: &holder.language, token, waiters: Vec::new() });
        holds.push((holder, holder.broker.lease_end(&call), call));
    }
    let (stop, stopped) = watch::channel(false);
    let mut rivals = JoinSet::new();
    for (key, other) in keys.iter().zip(others.iter().cycle()) {
        rivals.spawn(rival(other.broker.clone(), key.name.to_owned(), stopped.clone()));
    }
    let kill_count = disturb(&mut servers, time, &mut keys, &others).await?;
    stop.send_replace(true);
    let try_count = rivals.join_all().await.into_iter().sum::<Check<usize>>()?;
    all_wait(&servers, keys.len() * WAITER_COUNT).await?;
    for (holder, end, call) in &mut holds {
        if end.still_open().is_err() {
            return fail(format!("{}: a hold that lasts", holder.language), "its end was reported");
        }
        holder.release(call).await?;
    }
    let output = command.end(STEP_LIMIT).await?;
    if !output.status.success() {
        return fail("a job that `ticketing lock` lets finish", format!("{output:?}"));
    }
    let key_count = keys.len();
    for key in keys {
        key.expect_served_in_order().await?;
    }
    Ok(format!(
        "{key_count} kept over {kill_count} killed leaders, a rolling restart and a power \
         cut; rivals won 0 of {try_count} tries; {} waiters served in order",
        key_count * WAITER_COUNT
    ))
}

/// Spreads the faults over `time`, and lines the waiters up before the last two. Returns the number
/// of killed leaders.
async fn disturb<'c>(
    servers: &mut Servers,
    time: Duration,
    keys: &mut [Key<'c>],
    others: &'c [Client],
) -> Check<u32> {
    let kill_count = (time.as_secs() / SECONDS_PER_KILL).max(1) as u32;
    let (begun, step) = (clock::now(), time / (kill_count + 3));
    for number in 1..=kill_count {
        sleep_until(begun + step * number).await;
        servers.suffer(Fault::KilledLeader).await?;
    }
    for place in 0..WAITER_COUNT {
        for (key, other) in keys.iter_mut().zip(others.iter().cycle().skip(place)) {
            let call = other.broker.acquire(&key_of(key.name), WAIT_MS, LEASE_SECONDS);
            key.waiters.push((other, call));
        }
        all_wait(servers, keys.len() * (place + 1)).await?;
        tokio::time::sleep(WAITER_SPACING).await;
    }
    sleep_until(begun + step * (kill_count + 1)).await;
    servers.suffer(Fault::RollingRestart).await?;
    sleep_until(begun + step * (kill_count + 2)).await;
    servers.suffer(Fault::AllKilled).await?;
    sleep_until(begun + time).await;
    Ok(kill_count)
}

async fn sleep_until(time: Instant) {
    tokio::time::sleep_until(time.into()).await;
}

async fn all_wait(servers: &Servers, count: usize) -> Check {
    status_shows(&servers.admin_socket().await?, "waiters", count).await.map(drop)
}

/// Tries to take a key until it is stopped, and returns how often. The last try follows the stop,
/// and must find the key held.
async fn rival(broker: Broker, name: String, mut stopped: watch::Receiver<bool>) -> Check<usize> {
    const LOSSES: [&str; 4] =
        ["error Timeout", "error NoLeader", "error NotConnected", "error Indeterminate"];
    let mut count = 0;
    loop {
        let is_last = *stopped.borrow();
        let mut call = broker.acquire(&key_of(&name), 0, 1);
        let allowed = if is_last { &LOSSES[..1] } else { &LOSSES[..] };
        one_of(&format!("the rival of {name}"), allowed, &call.outcome().await?.text)?;
        count += 1;
        if is_last {
            return Ok(count);
        }
        // Both the time and the stop end the pause.
        let _ = tokio::time::timeout_at((call.at + RIVAL_PAUSE).into(), stopped.changed()).await;
    }
}

impl Key<'_> {
    /// A waiter that went first has the smaller token.
    async fn expect_served_in_order(self) -> Check {
        let mut last = self.token;
        for (place, (client, mut call)) in self.waiters.into_iter().enumerate() {
            let token = contest::granted(&client.language, &mut call).await?.token;
            if token <= last {
                let expected = format!("the waiters of {} in order", self.name);
                return fail(expected, format!("{place} ({}) went ahead", client.language));
            }
            last = token;
            client.release(&call).await?;
        }
        Ok(())
    }
}
