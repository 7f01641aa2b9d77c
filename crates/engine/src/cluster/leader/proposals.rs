//! The operations of a leader on their way into the log.

use super::entry_memory::EntryMemory;
use crate::cluster::log::batch::Batch;
use crate::cluster::log::replica::Replica;
use crate::limits::{BATCH_SIZE_BYTES, ENTRIES_IN_FLIGHT_MAX};
use crate::requests::histogram::Histogram;
use bytes::Bytes;
use std::collections::VecDeque;
use ticketing_lock_core::Instant;
use ticketing_raft_log::{Output, ProposalId, RaftLog};

#[derive(Debug, Default)]
pub(crate) struct Proposals {
    /// Operations that are not proposed yet, oldest first.
    pending: VecDeque<Batch>,
    pending_size_bytes: usize,
    /// The memory of the last batch, for the next one.
    spare: Option<Batch>,
    memory: EntryMemory,
    /// Entries that are proposed and not applied yet, and when they were proposed.
    in_flight: VecDeque<(ProposalId, Bytes, Instant)>,
}

impl Proposals {
    /// Adds an operation to the next entries.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn push(&mut self, push: impl FnOnce(&mut Batch)) {
        if self.pending.back().is_none_or(|batch| batch.size_bytes() >= BATCH_SIZE_BYTES) {
            self.pending.push_back(self.spare.take().unwrap_or_else(Batch::new));
        }
        let batch = self.pending.back_mut().expect("just made");
        let before = batch.size_bytes();
        push(batch);
        self.pending_size_bytes += batch.size_bytes() - before;
    }

    pub(crate) const fn pending_size_bytes(&self) -> usize {
        self.pending_size_bytes
    }

    /// The entries that a majority does not have yet.
    pub(crate) fn count(&self) -> usize {
        self.pending.len() + self.in_flight.len()
    }

    /// Proposes the oldest batch, unless too many entries are in flight or the disk lacks one.
    pub(crate) fn propose(
        &mut self,
        log: &mut RaftLog<Replica>,
        replica: &mut Replica,
        out: &mut Output,
        now: Instant,
    ) -> bool {
        if self.in_flight.len() >= ENTRIES_IN_FLIGHT_MAX || !log.is_written() {
            return false;
        }
        let Some(batch) = self.pending.pop_front() else { return false };
        // The log keeps the entry for long, and counts its size but no spare capacity.
        let data = self.memory.copy(batch.bytes());
        let Ok(proposal) = log.propose(data.clone(), replica, out) else {
            self.pending.push_front(batch);
            return false;
        };
        self.in_flight.push_back((proposal, data, now));
        self.pending_size_bytes = self.pending.iter().map(Batch::size_bytes).sum();
        self.spare = Some(batch.emptied());
        true
    }

    /// Notes that an entry is applied, and records how long that took.
    pub(super) fn applied(&mut self, proposal: ProposalId, commits: &mut Histogram, now: Instant) {
        while let Some((id, _, proposed_at)) = self.in_flight.front()
            && *id <= proposal
        {
            commits.record(proposed_at.until(now).as_nanos() as u64);
            self.in_flight.pop_front();
        }
    }

    pub(super) fn unproposed(&self) -> impl Iterator<Item = &[u8]> {
        self.pending.iter().map(Batch::bytes)
    }

    pub(super) fn undecided(&self) -> impl Iterator<Item = &[u8]> {
        self.in_flight.iter().map(|(_, entry, _)| &entry[..])
    }
}
