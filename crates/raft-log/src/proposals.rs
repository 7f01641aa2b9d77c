//! Matches applied entries with the proposals that this node made as the leader.

use crate::id::ProposalId;
use std::collections::VecDeque;

/// This node's proposals that have not been applied.
#[derive(Debug, Default)]
pub(crate) struct OpenProposals {
    /// The log index and id of each proposal, in log order.
    open: VecDeque<(u64, ProposalId)>,
    last_id: u64,
}

impl OpenProposals {
    /// Gives an id to the proposal that was just appended at this index.
    pub(crate) fn open(&mut self, index: u64) -> ProposalId {
        self.last_id += 1;
        let id = ProposalId(self.last_id);
        self.open.push_back((index, id));
        id
    }

    /// Removes the oldest proposal if its entry has this index.
    pub(crate) fn take(&mut self, index: u64) -> Option<ProposalId> {
        self.open.front().filter(|(at, _)| *at == index)?;
        self.open.pop_front().map(|(_, id)| id)
    }

    /// Forgets all proposals, because another leader may put other entries at their indices. Their
    /// ids are not used again.
    pub(crate) fn clear(&mut self) {
        self.open.clear();
    }
}
