//! Warns about long waits that are stalled because no server is queueing their requests, and
//! about lost locks.

use crate::config::keys::Keys;
use crate::error::Error;
use crate::limits::{WARNING_DELAY, WARNING_PERIOD};
use crate::sync::lock;
use crate::time::clock::{self, Instant};
use std::panic::catch_unwind;
use std::sync::{Mutex, OnceLock};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Rate-limits and delivers a broker's warnings about stalled long waits.
#[derive(Default)]
pub(crate) struct Warnings {
    warned_at: Mutex<Option<Instant>>,
    /// If set, warnings go to this channel instead of the log, once per outage.
    channel: OnceLock<UnboundedSender<String>>,
}

impl Warnings {
    /// Sends warnings to the returned channel instead of the log. Only the first call has an
    /// effect.
    pub(crate) fn divert(&self) -> UnboundedReceiver<String> {
        let (sender, receiver) = unbounded_channel();
        let _ = self.channel.set(sender);
        receiver
    }

    /// Warns that an acquire of `key` is stalled because no server is queueing it. `since` is when
    /// the outage began. Does nothing until the outage has lasted for [`WARNING_DELAY`], or if the
    /// warning is rate-limited.
    pub(crate) fn check(&self, key: &str, since: Instant, cause: impl FnOnce() -> Error) {
        let now = clock::now();
        if now < since + WARNING_DELAY || !self.take_turn(since, now) {
            return;
        }

        let seconds = (now - since).as_secs();
        let cause = cause();
        let text = format!(
            "still waiting for {key:?}, but no server has taken the request for {seconds} s: \
             {cause}"
        );
        match self.channel.get() {
            Some(channel) => drop(channel.send(text)),
            None => warn(&text),
        }
    }

    fn take_turn(&self, since: Instant, now: Instant) -> bool {
        let mut warned_at = lock(&self.warned_at);
        let is_due = warned_at.is_none_or(|warned_at| match self.channel.get() {
            Some(_) => warned_at < since,
            None => warned_at + WARNING_PERIOD <= now,
        });
        if is_due {
            *warned_at = Some(now);
        }
        is_due
    }
}

/// Logs a lock that was lost under work whose own error the caller gets instead.
pub(crate) fn warn_of_loss(keys: &Keys, token: u64, cause: &str) {
    let keys = Vec::from_iter(keys.iter().map(|key| format!("{key:?}"))).join(", ");
    warn(&format!(
        "the lock on {keys} (fencing token {token}) ended before the work did, so another client \
         may have held the key; {cause}"
    ));
}

/// The logger is user code, and a panic in it must not end the call.
fn warn(text: &str) {
    drop(catch_unwind(|| log::warn!(target: "ticketing_client", "{text}")));
}
