//! A member that was stopped, so that it can go on later as the same member.

use crate::check::check_entries;
use crate::convert;
use crate::error::SavedFault;
use crate::id::NodeId;
use crate::limits::{LOG_KEPT_SIZE_BYTES, TERM_OR_INDEX_LIMIT};
use crate::machine::StateMachine;
use crate::membership::Membership;
use crate::message::Entry;
use crate::node::RaftLog;
use crate::storage::Log;
use raft::eraftpb::HardState;

/// Everything that a stopped member has to remember, except for the state machine. At most one node
/// may be created from it: two would vote twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedLog {
    /// The member.
    pub id: NodeId,
    /// The latest term that it knew.
    pub term: u64,
    /// The node that it voted for in this term.
    pub vote: Option<NodeId>,
    /// The index before the first entry.
    pub base_index: u64,
    /// The term of the entry at that index.
    pub base_term: u64,
    /// The end of the log. Not all of it may be committed.
    pub entries: Vec<Entry>,
    /// The last applied index. The state machine must be in the state after it.
    pub applied: u64,
    /// The members at that index.
    pub membership: Membership,
}

impl SavedLog {
    fn check(&self) -> Result<(), SavedFault> {
        let last_index = self.base_index.checked_add(self.entries.len() as u64);
        let is_applied = (self.base_index..=last_index.unwrap_or(0)).contains(&self.applied);
        let is_in_range =
            self.base_index > 0 && self.base_term > 0 && self.term < TERM_OR_INDEX_LIMIT;
        let is_member = self.membership.check().is_ok() && self.membership.contains(self.id);
        if !is_applied || !is_in_range || !is_member || self.base_term > self.term {
            return Err(SavedFault);
        }
        check_entries(&self.entries, self.base_index, self.base_term, self.term)
            .map_err(|_| SavedFault)
    }
}

impl<M: StateMachine> RaftLog<M> {
    /// Ends this node and returns what it has to remember. `None` if it is not a member yet or any
    /// more. All messages that it has sent must have been taken from its output before.
    pub fn save(mut self) -> Option<SavedLog> {
        if !self.membership.contains(self.id) {
            return None;
        }
        let applied = self.applied;
        let log = self.raft.mut_store();
        while log.size_bytes() > LOG_KEPT_SIZE_BYTES && log.first() <= applied {
            log.compact(log.first());
        }
        let (base_index, base_term) = log.base();
        let entries = log.take_entries().map(convert::entry_from_raft);
        Some(SavedLog {
            id: self.id,
            base_index,
            base_term,
            entries: entries.collect::<Option<_>>()?,
            term: self.raft.raft.term,
            vote: NodeId::from_u64(self.raft.raft.vote),
            applied,
            membership: self.membership,
        })
    }

    /// Creates the node that goes on from a saved one. It asks for votes soon, because the whole
    /// cluster may have been stopped.
    ///
    /// # Errors
    /// Returns [`SavedFault`] if the parts do not fit together.
    pub fn resume(saved: SavedLog, seed: u64) -> Result<Self, SavedFault> {
        saved.check()?;
        let SavedLog { id, term, vote, base_index, base_term, entries, applied, membership } =
            saved;
        let vote = vote.map_or(raft::INVALID_ID, NodeId::get);
        let hard_state = HardState { term, vote, commit: applied, ..HardState::default() };
        let entries = entries.into_iter().map(convert::entry_to_raft).collect();
        let log = Log::new(base_index, base_term, convert::conf_state(&membership))
            .with_entries(entries, hard_state);
        let mut node = Self::new(id, log, membership, applied, seed);
        node.elections.start_early(&mut node.raft);
        Ok(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::Payload;

    fn saved() -> SavedLog {
        let id = |slot| NodeId::new(1, slot).expect("valid");
        let payload = || Payload::Data(bytes::Bytes::from_static(b"entry"));
        SavedLog {
            id: id(1),
            term: 5,
            vote: Some(id(0)),
            base_index: 7,
            base_term: 3,
            entries: vec![
                Entry { index: 8, term: 3, payload: payload() },
                Entry { index: 9, term: 5, payload: payload() },
            ],
            applied: 8,
            membership: Membership::of_voters(&[id(0), id(1), id(2)]),
        }
    }

    #[test]
    fn inconsistent_parts_are_refused() {
        assert_eq!(saved().check(), Ok(()));
        let faults: [fn(&mut SavedLog); 10] = [
            |saved| saved.id = NodeId::new(2, 1).expect("valid"),
            |saved| saved.term = 4,
            |saved| saved.term = u64::MAX,
            |saved| saved.base_index = 0,
            |saved| saved.base_index = u64::MAX,
            |saved| saved.base_term = 0,
            |saved| drop(saved.entries.remove(0)),
            |saved| saved.applied = 6,
            |saved| saved.applied = 10,
            |saved| saved.membership = Membership::default(),
        ];
        for (at, fault) in faults.iter().enumerate() {
            let mut saved = saved();
            fault(&mut saved);
            assert_eq!(saved.check(), Err(SavedFault), "fault {at}");
        }
    }
}
