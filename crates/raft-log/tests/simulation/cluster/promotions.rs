//! A learner replaces a voter only when it has caught up. Until then it could neither help to
//! commit an entry nor lead.

use std::collections::BTreeMap;
use ticketing_raft_log::{Body, MembershipChange, Message, NodeId, Payload};

/// Most entries that a new voter may lack.
const LAG_ENTRIES_MAX: u64 = 256;

/// The last index that each node has confirmed.
#[derive(Default)]
pub(super) struct Promotions(BTreeMap<NodeId, u64>);

impl Promotions {
    /// Must see every message that is sent.
    pub(super) fn check(&mut self, message: &Message) {
        match &message.body {
            Body::Appended { index, .. } => {
                let confirmed = self.0.entry(message.from).or_default();
                *confirmed = (*index).max(*confirmed);
            }
            Body::Append { entries, .. } => {
                for entry in entries {
                    if let Payload::Membership(MembershipChange::Replace { new, .. }) =
                        entry.payload
                    {
                        let (has, all) = (self.0.get(&new).copied().unwrap_or(0), entry.index - 1);
                        let is_ready = has > 0 && has + LAG_ENTRIES_MAX >= all;
                        assert!(is_ready, "{new} is promoted with {has} of {all} entries");
                    }
                }
            }
            _ => {}
        }
    }
}
