//! The server's replies to `drain` and `step-down`. Each type is sent as one line of JSON.

use serde::{Deserialize, Serialize};

/// The progress of a drain.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct DrainLine {
    pub(crate) is_draining: bool,
    /// What the drain is still waiting for. During a drain, `None` means that it is complete.
    pub(crate) waiting_for: Option<String>,
    /// The number of held locks that the drain is waiting for.
    pub(crate) locks: usize,
}

/// The reply to `step-down`, which says which node is now the leader.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct LeaderLine {
    pub(crate) leader_slot: u8,
    /// Whether this node was the leader when it was asked to step down.
    pub(crate) has_led: bool,
}
