//! Implements `--hold-min` with a second lock, on the *minimum-hold key*, which is left to expire
//! instead of being released. While that key is held, later calls skip their run.
//!
//! Only a call that starts its command keeps the minimum-hold key. A call that is waiting for the
//! main lock may never run, so it only *probes* the key: it acquires and immediately releases it.

use crate::duration::{Given, write};
use crate::exit::{Code, Failure, USAGE};
use crate::terms::LEASE_MAX;
use std::pin::pin;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, Error, ErrorCode, TicketSet};
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;
use tokio::time::{sleep, timeout};

/// Appended to each key to form its minimum-hold key.
const SUFFIX: &str = "#min";
/// The lease for probing the minimum-hold key. As short as possible, in case we die holding it.
const PROBE_LEASE: Duration = Duration::from_secs(1);
/// The protocol's shortest non-zero wait, used to queue behind other calls that are only probing
/// the minimum-hold key.
const PROBE_WAIT: Duration = Duration::from_secs(1);

pub(crate) struct MinimumHold {
    keys: Vec<String>,
    lease: Duration,
    /// The exit code for a run that is skipped because the minimum-hold key is held.
    skipped: Code,
}

impl MinimumHold {
    pub(crate) fn of(keys: &[String], hold_min: &Given, skipped: Code) -> Result<Self, Failure> {
        let usage = |problem| Err(Failure::new(USAGE, problem));
        if hold_min.time > LEASE_MAX {
            let longest = write(LEASE_MAX);
            return usage(format!("--hold-min {hold_min}: must be between 1s and {longest}"));
        }

        let hold_keys: Vec<String> = keys.iter().map(|key| format!("{key}{SUFFIX}")).collect();
        for (key, hold_key) in keys.iter().zip(&hold_keys) {
            if hold_key.len() > KEY_SIZE_BYTES_MAX {
                return usage(format!(
                    "a key is {} bytes long, but the limit with --hold-min is {}; shorten it",
                    key.len(),
                    KEY_SIZE_BYTES_MAX - SUFFIX.len()
                ));
            }
            if keys.contains(hold_key) {
                return usage(format!(
                    "key {hold_key:?} is used internally by --hold-min; choose a different key"
                ));
            }
        }
        Ok(Self { keys: hold_keys, lease: hold_min.time, skipped })
    }

    /// Acquires the minimum-hold key for a run. The caller must already hold the main lock.
    ///
    /// Another call may be probing the key. If `waits` is set, this waits briefly for the probe to
    /// finish. Otherwise this run is skipped, which leaves the job to the probing call.
    pub(crate) async fn acquire(&self, broker: &Broker, waits: bool) -> Result<TicketSet, Failure> {
        self.take(broker, self.lease, waits).await.map_err(|error| match error {
            Error::Timeout => self.skip(),
            Error::Busy => Failure::of_busy(&self.keys),
            Error::Rejected(ErrorCode::BadKey) => Failure::of_rights(&self.keys),
            error => error.into(),
        })
    }

    /// Probes the minimum-hold key until `stop` completes, and fails if another run holds it. One
    /// check after the wait wouldn't be enough, because the other run may outlast its minimum hold.
    ///
    /// The key is probed twice per `--hold-min` period, so a run can be missed if the server grants
    /// nothing for half of that period.
    pub(crate) async fn watch(&self, broker: &Broker, stop: impl Future) -> Result<(), Failure> {
        let mut stop = pin!(stop);
        loop {
            // Don't let `stop` cancel a probe: that could leave the key held and block this call's
            // own run.
            match self.take(broker, PROBE_LEASE, true).await {
                Ok(probe) => drop(probe.release().await),
                Err(Error::Timeout) => return Err(self.skip()),
                // Ignore outages here. The wait for the main lock decides whether to give up.
                Err(_) => {}
            }
            tokio::select! {
                biased;
                _ = &mut stop => return Ok(()),
                () = sleep(self.lease / 2) => {}
            }
        }
    }

    async fn take(
        &self,
        broker: &Broker,
        lease: Duration,
        waits: bool,
    ) -> Result<TicketSet, Error> {
        let take =
            |wait| broker.acquire_set(&self.keys, AcquireOptions::new().wait(wait).lease(lease));
        match take(Duration::ZERO).await {
            // Wait at most a tenth of `--hold-min`, so that another call's probe can finish. If the
            // last run began less than `--hold-min` ago, its lock on the key outlasts this wait,
            // because the server adds an eighth to every lease.
            Err(Error::Timeout) if waits => {
                timeout(self.lease / 10, take(PROBE_WAIT)).await.unwrap_or(Err(Error::Timeout))
            }
            result => result,
        }
    }

    fn skip(&self) -> Failure {
        Failure::new(self.skipped, "skipped: the previous run's --hold-min has not expired yet")
    }
}
