//! A log on a disk: what has to be written, and the messages that wait for it.
//!
//! The log in memory is always ahead of the disk. The caller takes a [`Write`], makes it durable
//! and reports that; whatever happens meanwhile goes into the next one. A node that does not lead
//! sends nothing that rests on more than its disk has. A leader sends its entries at once, but
//! counts and applies them only when its own disk has them.

use crate::id::NodeId;
use crate::limits::{
    DISK_LAG_TICKS_MAX, DISK_SILENCE_TIME, DISK_STALL_TIME, HELD_MESSAGE_COUNT_MAX,
    UNWRITTEN_SIZE_BYTES_MAX,
};
use crate::message::{Body, Entry, Message, VoteKind};
use std::collections::VecDeque;
use std::time::Duration;

/// A change of the durable state. It has to reach the disk completely or not at all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Write {
    /// The latest term.
    pub term: u64,
    /// The node that got the vote in this term.
    pub vote: Option<NodeId>,
    /// The commit index. The disk has all entries up to it after this write.
    pub commit: u64,
    /// They replace earlier entries with the same or a higher index.
    pub entries: Vec<Entry>,
}

/// A state of the log in memory.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Position {
    /// The number of the last `Ready` of raft-rs.
    pub(crate) ready: u64,
    pub(crate) term: u64,
    pub(crate) vote: u64,
    pub(crate) commit: u64,
    /// The size of all entries that were ever appended.
    pub(crate) appended_size_bytes: u64,
}

/// How far the disk is behind the log in memory.
#[derive(Debug, Default)]
pub(crate) struct Durability {
    is_on: bool,
    latest: Position,
    /// The last `Ready` with entries, a snapshot, a term or a vote.
    needed_ready: u64,
    /// What the disk has once the write in progress has ended.
    taken: Position,
    written: Position,
    /// The first entry that no write has contained.
    untaken_index: Option<u64>,
    /// The index of the snapshot that the disk is about to get.
    pinned: Option<u64>,
    /// The last change of the members that was applied.
    change_index: u64,
    /// Messages, each with the `Ready` that it waits for.
    held: VecDeque<(u64, Message)>,
    /// How long the disk has not answered.
    delay: Duration,
    /// For how many ticks a follower has been ahead of this leader's disk, which made no progress.
    lag_ticks: u32,
}

impl Durability {
    /// For a log whose disk has this state.
    pub(crate) fn on_disk(position: Position) -> Self {
        Self {
            is_on: true,
            latest: position,
            taken: position,
            written: position,
            ..Self::default()
        }
    }

    pub(crate) const fn is_on(&self) -> bool {
        self.is_on
    }

    pub(crate) const fn latest(&self) -> Position {
        self.latest
    }

    /// Notes a new state of the log in memory. `first_index` is that of its first new entry.
    pub(crate) fn advance(&mut self, latest: Position, must_sync: bool, first_index: Option<u64>) {
        self.latest = latest;
        if must_sync {
            self.needed_ready = latest.ready;
        }
        self.untaken_index = self.untaken_index.into_iter().chain(first_index).min();
    }

    /// Treats the log in memory as if a disk had it.
    pub(crate) const fn skip(&mut self) {
        self.taken = self.latest;
        self.written = self.latest;
        self.untaken_index = None;
    }

    /// After a restart, a node has the members of its recorded commit index. So a change of them is
    /// the only reason to write a commit index by itself.
    pub(crate) const fn record_change(&mut self, index: u64) {
        self.change_index = index;
    }

    pub(crate) const fn is_change_unwritten(&self) -> bool {
        self.is_on && self.change_index > self.written.commit
    }

    pub(crate) const fn wants_write(&self) -> bool {
        self.is_on
            && (self.needed_ready > self.taken.ready || self.change_index > self.taken.commit)
    }

    pub(crate) const fn pinned(&self) -> Option<u64> {
        self.pinned
    }

    /// Notes that the disk is about to get a snapshot at this index, and then the entries after it.
    pub(crate) const fn pin(&mut self, index: u64) {
        self.pinned = Some(index);
    }

    /// Ends the pin, and returns its index.
    pub(crate) const fn unpin(&mut self) -> Option<u64> {
        self.pinned.take()
    }

    /// Begins a write. Returns the index of its first entry, if it has entries.
    pub(crate) const fn take(&mut self) -> Option<u64> {
        self.taken = self.latest;
        self.untaken_index.take()
    }

    /// Ends the write, and passes on the messages that waited for it.
    pub(crate) fn finish(&mut self, out: &mut Vec<Message>) {
        self.written = self.taken;
        self.lag_ticks = 0;
        let count = self.held.partition_point(|(ready, _)| *ready <= self.written.ready);
        out.extend(self.held.drain(..count).map(|(_, message)| message));
    }

    /// The last `Ready` that needs nothing more from the disk.
    pub(crate) fn persisted_ready(&self) -> u64 {
        if self.is_settled() { self.latest.ready } else { self.written.ready }
    }

    fn is_settled(&self) -> bool {
        self.needed_ready <= self.written.ready
    }

    pub(crate) const fn is_vote_written(&self) -> bool {
        self.latest.term == self.written.term && self.latest.vote == self.written.vote
    }

    /// Sends a message of a node that does not lead, or holds it until the disk has all that came
    /// before it. The reply to a heartbeat promises only the term, so a short stall of the
    /// followers' disks does not depose their leader. A pre-vote promises nothing; if it waited
    /// for entries, two nodes would start their elections at the same time. It does wait for a
    /// vote, or a further election would begin before this one can end.
    pub(crate) fn send(&mut self, message: Message, out: &mut Vec<Message>) {
        if let Body::HeartbeatReply { .. } = message.body {
            if self.delay >= DISK_SILENCE_TIME {
                return;
            }
            if self.latest.term == self.written.term {
                return out.push(message);
            }
        }

        let is_pre_vote = matches!(
            message.body,
            Body::Vote { kind: VoteKind::Pre, .. } | Body::VoteReply { kind: VoteKind::Pre, .. }
        );
        if self.is_settled() || is_pre_vote && self.is_vote_written() {
            out.push(message);
        } else if self.held.len() < HELD_MESSAGE_COUNT_MAX {
            self.held.push_back((self.needed_ready, message));
        }
    }

    /// Whether further entries have to wait at the leader.
    pub(crate) const fn is_full(&self) -> bool {
        let unwritten = self.latest.appended_size_bytes - self.written.appended_size_bytes;
        unwritten >= UNWRITTEN_SIZE_BYTES_MAX
    }

    pub(crate) const fn set_delay(&mut self, delay: Duration) {
        self.delay = delay;
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.delay >= DISK_STALL_TIME
    }

    /// Counts a tick of a leader. Returns whether it should let a follower lead instead.
    pub(crate) const fn lags(&mut self, is_follower_ahead: bool) -> bool {
        self.lag_ticks = if is_follower_ahead { self.lag_ticks.saturating_add(1) } else { 0 };
        self.lag_ticks >= DISK_LAG_TICKS_MAX
    }
}
