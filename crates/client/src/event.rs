//! The events that a broker reports to its listener. See "Events" in `clients/BEHAVIOUR.md`.

use crate::config::keys::Keys;
use crate::error::Error;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

/// The reason in [`Event::Disconnected`] when the server refuses the handshake. The command line
/// uses it to tell a refusal from an unreachable server.
#[doc(hidden)]
pub const TOKEN_REFUSED: &str = "the server refused the token";

/// A definite answer to a release. In both cases the lock is no longer held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReleaseOutcome {
    /// The fencing token no longer held the lock, usually because the lease had ended. If a
    /// connection was lost during the release, or an earlier release was cancelled, that attempt
    /// may have released the lock.
    NotHeld,
    /// The lock was released.
    Released,
}

/// Something that happened in a broker. [`BrokerBuilder::listener`](crate::BrokerBuilder::listener)
/// sets the function that gets it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// An acquire failed or was cancelled. Calls with invalid keys or options are not reported.
    AcquireFailed {
        /// The keys of the call.
        keys: Vec<&'a str>,
        /// Why the acquire failed. This is [`Error::Cancelled`] if its future was dropped.
        error: &'a Error,
        /// Time since the call began.
        waited: Duration,
    },
    /// An acquire is about to return a ticket. If the listener takes so long that too little of the
    /// lease is left, the call fails after all, and only [`Event::Released`] follows.
    Acquired {
        /// The keys of the call.
        keys: Vec<&'a str>,
        /// Time since the call began.
        waited: Duration,
    },
    /// A connection is usable.
    Connected {
        /// The address of the server.
        address: &'a str,
    },
    /// A connection has ended, or an attempt to connect has failed.
    Disconnected {
        /// The address of the server.
        address: &'a str,
        /// A human-readable description of the cause.
        reason: &'a str,
    },
    /// A release has finished or timed out, including that of a dropped ticket. The background
    /// retries that follow a timeout report no further event.
    Released {
        /// The keys of the lock.
        keys: Vec<&'a str>,
        /// What [`Ticket::release`](crate::Ticket::release) returns.
        outcome: &'a Result<ReleaseOutcome, Error>,
        /// Time since the lock was granted.
        held: Duration,
    },
}

type Function = dyn Fn(&Event<'_>) + Send + Sync;

/// The program's event callback, if it has set one.
#[derive(Clone, Default)]
pub(crate) struct Listener(Option<Arc<Function>>);

impl Listener {
    pub(crate) fn new(function: impl Fn(&Event<'_>) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(function)))
    }

    pub(crate) const fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Builds the event and passes it to the callback, if there is one. Must not be called with a
    /// blocking mutex held.
    pub(crate) fn emit<'a>(&self, event: impl FnOnce() -> Event<'a>) {
        if let Some(function) = &self.0 {
            // A panic in the callback must not end a connection or a call. The panic hook still
            // reports it.
            let _ = catch_unwind(AssertUnwindSafe(|| function(&event())));
        }
    }
}

impl fmt::Debug for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "Some(_)" } else { "None" })
    }
}

impl Keys {
    pub(crate) fn listed(&self) -> Vec<&str> {
        self.iter().collect()
    }
}
