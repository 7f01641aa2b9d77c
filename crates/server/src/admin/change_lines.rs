//! What a server answers to `drain` and `step-down`. Each of these is a line of JSON.

use serde::{Deserialize, Serialize};

/// How far a drain has come.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct DrainLine {
    pub(crate) is_draining: bool,
    /// `None` once no lock is held, and none can be granted.
    pub(crate) waiting_for: Option<String>,
    /// How many locks it waits for.
    pub(crate) locks: usize,
}

/// The node that leads instead of this one.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct LeaderLine {
    pub(crate) leader_slot: u8,
    /// Whether this node led when it was asked.
    pub(crate) has_led: bool,
}
