//! Tracks why this node can't connect to its peers, so that the status can show it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The connection error for each unreachable peer, keyed by slot.
#[derive(Debug, Default)]
pub(crate) struct LinkFaults(Mutex<BTreeMap<u8, String>>);

impl LinkFaults {
    pub(crate) fn set(&self, slot: u8, reason: Option<&str>) {
        let mut faults = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match reason {
            Some(reason) => drop(faults.insert(slot, reason.to_owned())),
            None => drop(faults.remove(&slot)),
        }
    }

    /// Returns a message for each unreachable peer.
    pub(crate) fn all(&self) -> Vec<String> {
        let faults = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        faults
            .iter()
            .map(|(slot, reason)| format!("cannot connect to slot {slot}: {reason}"))
            .collect()
    }
}
