//! A member's persisted state, and how a restarted process resumes from it.

use crate::check::check_entries;
use crate::convert;
use crate::durability::Write;
use crate::error::SavedFault;
use crate::id::NodeId;
use crate::limits::{ENTRY_OVERHEAD_SIZE_BYTES, LOG_KEPT_SIZE_BYTES, TERM_OR_INDEX_LIMIT};
use crate::machine::{Applied, StateMachine};
use crate::membership::Membership;
use crate::message::{Entry, Payload, SnapshotMeta};
use crate::node::RaftLog;
use crate::storage::Log;
use raft::eraftpb::HardState;
use std::collections::VecDeque;

/// Everything that a member has to remember, except for the state machine. Create at most one node
/// from it, because two nodes with the same id could vote twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedLog {
    /// The member's node id.
    pub id: NodeId,
    /// The latest term that the member has seen.
    pub term: u64,
    /// The node that the member voted for in `term`.
    pub vote: Option<NodeId>,
    /// The index before the first entry.
    pub base_index: u64,
    /// The term of the entry at `base_index`.
    pub base_term: u64,
    /// The entries after `base_index`. The last ones may be uncommitted.
    pub entries: Vec<Entry>,
    /// The last applied index. The state machine must reflect exactly the entries up to this index.
    pub applied: u64,
    /// The members as of the last applied index.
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

/// Restores a member from a snapshot and the writes after it. It keeps only the end of the log in
/// memory.
#[derive(Debug)]
pub struct Replay {
    saved: SavedLog,
    /// The tail of the log. Each entry is paired with the time of the write that contained it.
    entries: VecDeque<(Entry, u64)>,
    /// The memory used by the applied entries that are still in `entries`.
    applied_size_bytes: usize,
    commit: u64,
}

impl Replay {
    /// Starts a replay from a snapshot that the state machine has already installed.
    pub fn new(id: NodeId, snapshot: SnapshotMeta) -> Self {
        let SnapshotMeta { index, term, membership } = snapshot;
        let saved = SavedLog {
            id,
            term,
            vote: None,
            base_index: index,
            base_term: term,
            entries: Vec::new(),
            applied: index,
            membership,
        };
        Self { saved, entries: VecDeque::new(), applied_size_bytes: 0, commit: index }
    }

    /// Adds the next write. `time` is an opaque value that [`Self::apply`] passes back with each of
    /// the write's entries.
    ///
    /// # Errors
    /// Returns [`SavedFault`] if the write's entries or commit index don't fit the log so far.
    pub fn add(&mut self, write: Write, time: u64) -> Result<(), SavedFault> {
        if let Some(first) = write.entries.first() {
            if first.index <= self.commit || first.index - 1 > self.last_index() {
                return Err(SavedFault);
            }
            self.entries.truncate((first.index - 1 - self.saved.base_index) as usize);
            let term = self.entries.back().map_or(self.saved.base_term, |(last, _)| last.term);
            check_entries(&write.entries, first.index - 1, term, write.term)
                .map_err(|_| SavedFault)?;
            self.entries.extend(write.entries.into_iter().map(|entry| (entry, time)));
        }
        if !(self.commit..=self.last_index()).contains(&write.commit) {
            return Err(SavedFault);
        }
        self.saved.term = write.term;
        self.saved.vote = write.vote;
        self.commit = write.commit;
        Ok(())
    }

    fn last_index(&self) -> u64 {
        self.saved.base_index.saturating_add(self.entries.len() as u64)
    }

    /// Calls `apply` for each newly committed entry with data, along with the time of its write.
    ///
    /// # Errors
    /// Returns the first error of `apply`.
    pub fn apply<E>(
        &mut self,
        mut apply: impl FnMut(Applied<'_>, u64) -> Result<(), E>,
    ) -> Result<(), E> {
        let saved = &mut self.saved;
        while saved.applied < self.commit {
            let (entry, time) = &self.entries[(saved.applied - saved.base_index) as usize];
            let Entry { index, term, .. } = *entry;
            match &entry.payload {
                Payload::Data(data) if data.is_empty() => {}
                Payload::Data(data) => {
                    apply(Applied { index, term, proposal: None, is_late: true, data }, *time)?
                }
                Payload::Membership(change) => {
                    // Skip an invalid change, which also had no effect when it was first applied.
                    if let Ok(after) = saved.membership.after(*change) {
                        saved.membership = after;
                    }
                }
            }
            saved.applied = index;

            self.applied_size_bytes += size_bytes(entry);
            while self.applied_size_bytes > LOG_KEPT_SIZE_BYTES
                && let Some((dropped, _)) = self.entries.pop_front()
            {
                self.applied_size_bytes -= size_bytes(&dropped);
                saved.base_index = dropped.index;
                saved.base_term = dropped.term;
            }
        }
        Ok(())
    }

    /// Returns the restored state. Entries beyond the recorded commit index are kept, because the
    /// leader may already have committed them and replied to its clients.
    pub fn finish(self) -> SavedLog {
        SavedLog {
            entries: self.entries.into_iter().map(|(entry, _)| entry).collect(),
            ..self.saved
        }
    }
}

fn size_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        Payload::Data(data) => data.len() + ENTRY_OVERHEAD_SIZE_BYTES,
        Payload::Membership(_) => ENTRY_OVERHEAD_SIZE_BYTES,
    }
}

impl<M: StateMachine> RaftLog<M> {
    /// Creates a node from its saved state. The node campaigns early, because the whole cluster may
    /// have been stopped.
    ///
    /// # Errors
    /// Returns [`SavedFault`] if the saved state is inconsistent.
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
        node.elect_soon();
        Ok(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
