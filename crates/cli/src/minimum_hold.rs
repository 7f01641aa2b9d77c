//! The minimum hold: a second lock, the *marker*, which is left to its lease. While it is held,
//! later calls skip their run.
//!
//! Only a call that starts its command keeps the marker. A call that waits for the lock may never
//! run, so it only *probes* the marker: it takes it and releases it at once.

use crate::duration::{Given, write};
use crate::exit::{Code, Failure, USAGE};
use crate::terms::LEASE_MAX;
use std::pin::pin;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, Error, ErrorCode, TicketSet};
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;
use tokio::time::{sleep, timeout};

/// Appended to each key.
const SUFFIX: &str = "#min";
/// The shortest lease, in case a call dies during its probe.
const PROBE_LEASE: Duration = Duration::from_secs(1);
/// The shortest wait, in which the probes of other calls end.
const PROBE_WAIT: Duration = Duration::from_secs(1);

pub(crate) struct MinimumHold {
    keys: Vec<String>,
    lease: Duration,
    /// The exit code if the marker is held.
    skipped: Code,
}

impl MinimumHold {
    pub(crate) fn of(keys: &[String], hold_min: &Given, skipped: Code) -> Result<Self, Failure> {
        let usage = |problem| Err(Failure::new(USAGE, problem));
        if hold_min.time > LEASE_MAX {
            let longest = write(LEASE_MAX);
            return usage(format!("--hold-min {hold_min}: it must be 1s to {longest}"));
        }

        let hold_keys: Vec<String> = keys.iter().map(|key| format!("{key}{SUFFIX}")).collect();
        for (key, hold_key) in keys.iter().zip(&hold_keys) {
            if hold_key.len() > KEY_SIZE_BYTES_MAX {
                return usage(format!(
                    "a key of {} bytes: with --hold-min it may have {} at most; shorten it",
                    key.len(),
                    KEY_SIZE_BYTES_MAX - SUFFIX.len()
                ));
            }
            if keys.contains(hold_key) {
                return usage(format!("key {hold_key:?}: --hold-min needs it; choose another"));
            }
        }
        Ok(Self { keys: hold_keys, lease: hold_min.time, skipped })
    }

    /// Takes the marker for a run. The caller must hold the lock itself. A call that `waits` also
    /// waits for the probes of others; any other call leaves its run to the one that probes.
    pub(crate) async fn acquire(&self, broker: &Broker, waits: bool) -> Result<TicketSet, Failure> {
        self.take(broker, self.lease, waits).await.map_err(|error| match error {
            Error::Timeout => self.skip(),
            Error::Busy => Failure::of_busy(&self.keys),
            Error::Rejected(ErrorCode::BadKey) => Failure::of_rights(&self.keys),
            error => error.into(),
        })
    }

    /// Fails if the minimum of another run is not over, or if one begins before `stop`. That run
    /// may outlast its minimum, so a look at the marker after the wait would not find it.
    ///
    /// It looks twice in each minimum, so it can miss a run if it gets no grant for half of that.
    pub(crate) async fn watch(&self, broker: &Broker, stop: impl Future) -> Result<(), Failure> {
        let mut stop = pin!(stop);
        loop {
            // A probe is never cancelled, because it could then be in the way of this call's run.
            match self.take(broker, PROBE_LEASE, true).await {
                Ok(probe) => drop(probe.release().await),
                Err(Error::Timeout) => return Err(self.skip()),
                // The wait for the lock decides whether an outage ends the call.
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
            // A lease ends an eighth late. So the marker of a run whose minimum is not over
            // outlasts this time, and the probe of another call does not.
            Err(Error::Timeout) if waits => {
                timeout(self.lease / 10, take(PROBE_WAIT)).await.unwrap_or(Err(Error::Timeout))
            }
            result => result,
        }
    }

    fn skip(&self) -> Failure {
        Failure::new(self.skipped, "skipped: the --hold-min of the last run is not over")
    }
}
