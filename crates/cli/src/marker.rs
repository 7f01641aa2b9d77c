//! The minimum hold: a second lock, the *marker*, which is left to its lease. While it is held,
//! later calls skip their run.

use crate::duration::{Given, write};
use crate::exit::{Code, Failure, USAGE};
use crate::terms::LEASE_MAX;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, Error, ErrorCode, TicketSet};
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;

/// Appended to each key.
const SUFFIX: &str = "#min";

pub(crate) struct Marker {
    keys: Vec<String>,
    lease: Duration,
    /// The exit code if the marker is held.
    skipped: Code,
}

impl Marker {
    pub(crate) fn of(keys: &[String], hold_min: &Given, skipped: Code) -> Result<Self, Failure> {
        let usage = |problem| Err(Failure::new(USAGE, problem));
        if hold_min.time > LEASE_MAX {
            let longest = write(LEASE_MAX);
            return usage(format!("--hold-min {hold_min}: it must be 1s to {longest}"));
        }
        let markers: Vec<String> = keys.iter().map(|key| format!("{key}{SUFFIX}")).collect();
        for (key, marker) in keys.iter().zip(&markers) {
            if marker.len() > KEY_SIZE_BYTES_MAX {
                return usage(format!(
                    "a key of {} bytes: with --hold-min it may have {} at most; shorten it",
                    key.len(),
                    KEY_SIZE_BYTES_MAX - SUFFIX.len()
                ));
            }
            if keys.contains(marker) {
                return usage(format!("key {marker:?}: --hold-min needs it; choose another"));
            }
        }
        Ok(Self { keys: markers, lease: hold_min.time, skipped })
    }

    /// Takes the marker. The caller must hold the lock itself, or go on to wait for it.
    pub(crate) async fn acquire(&self, broker: &Broker) -> Result<TicketSet, Failure> {
        let options = AcquireOptions::new().wait(Duration::ZERO).lease(self.lease);
        broker.acquire_set(&self.keys, options).await.map_err(|error| match error {
            Error::Timeout => {
                Failure::new(self.skipped, "skipped: the --hold-min of the last run is not over")
            }
            Error::Rejected(ErrorCode::BadKey) => Failure::of_rights(&self.keys),
            error => error.into(),
        })
    }
}
