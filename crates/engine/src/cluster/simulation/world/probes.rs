//! How a client finds out when a lock was granted: the answers of a connection come in the order in
//! which they were decided. So a request that was answered before a grant was sent before it.

use std::collections::BTreeMap;
use ticketing_wire_codec::Reply;

/// The probes of one connection: withdrawals that name themselves and change nothing.
#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// When each unanswered probe was sent, by request id.
    sent: BTreeMap<u64, u64>,
    /// When the last answered probe was sent.
    proven: u64,
}

impl Probes {
    pub(crate) fn sent(&mut self, request_id: u64, now: u64) {
        self.sent.insert(request_id, now);
    }

    /// Notes a reply. Returns whether it answers a probe.
    pub(crate) fn answered(&mut self, request_id: u64, reply: Reply) -> bool {
        let Some(sent) = self.sent.remove(&request_id) else { return false };
        // Other answers do not come through the log, so they have no place in its order.
        if let Reply::Released { .. } = reply {
            self.proven = self.proven.max(sent);
        }
        true
    }

    /// A lock that is granted now, for a request that was sent at `sent`, was granted after this
    /// time.
    pub(crate) fn granted_after(&self, sent: u64) -> u64 {
        self.proven.max(sent)
    }
}
