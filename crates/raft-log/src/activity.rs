//! Which peers are active, judged by when a node last heard from them.

use crate::id::NodeId;
use crate::limits::{HEARD_TICKS_MAX, PROMPT_TICKS_MAX};
use crate::membership::Membership;
use std::collections::BTreeMap;

/// When each peer last sent a message, in ticks of this node.
#[derive(Debug, Default)]
pub(crate) struct PeerActivity {
    tick_count: u64,
    last_heard: BTreeMap<NodeId, u64>,
    last_heartbeat_reply: BTreeMap<NodeId, u64>,
}

impl PeerActivity {
    pub(crate) const fn tick(&mut self) {
        self.tick_count += 1;
    }

    pub(crate) fn heard(&mut self, peer: NodeId) {
        self.last_heard.insert(peer, self.tick_count);
    }

    /// The peer counts as inactive until its next message.
    pub(crate) fn link_closed(&mut self, peer: NodeId) {
        self.last_heard.remove(&peer);
    }

    pub(crate) fn last_heard(&self, peer: NodeId) -> Option<u64> {
        self.last_heard.get(&peer).copied()
    }

    /// Whether the peer sent a message within [`HEARD_TICKS_MAX`] and hasn't disconnected since.
    pub(crate) fn is_heard(&self, peer: NodeId) -> bool {
        self.last_heard(peer).is_some_and(|at| self.tick_count - at < HEARD_TICKS_MAX)
    }

    /// Whether the peer sent a message within [`PROMPT_TICKS_MAX`] and hasn't disconnected since.
    pub(crate) fn is_prompt(&self, peer: NodeId) -> bool {
        self.last_heard(peer).is_some_and(|at| self.tick_count - at < PROMPT_TICKS_MAX)
    }

    /// Records a heartbeat reply, and returns whether the peer has already sent one in this tick.
    /// After installing a large snapshot, a peer answers many heartbeats at once, and raft-rs would
    /// resend the same entries for each reply.
    pub(crate) fn is_repeated_reply(&mut self, peer: NodeId) -> bool {
        self.last_heartbeat_reply.insert(peer, self.tick_count) == Some(self.tick_count)
    }

    pub(crate) fn retain_members(&mut self, membership: &Membership) {
        self.last_heard.retain(|id, _| membership.contains(*id));
        self.last_heartbeat_reply.retain(|id, _| membership.contains(*id));
    }
}
