//! Tracks what still has to be written to disk, and holds back the messages that depend on it.
//!
//! Changes reach the in-memory log first. The caller takes a [`Write`], makes it durable and
//! reports back; any changes in the meantime go into the next write. A node other than the leader
//! never sends a message that depends on unwritten state. A leader sends its entries at once, but
//! counts its own copy and applies them only when they are on its disk.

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
    /// The node that this node voted for in `term`.
    pub vote: Option<NodeId>,
    /// The commit index. The disk has all entries up to it after this write.
    pub commit: u64,
    /// The entries to append. Existing entries from the first new index onwards are discarded.
    pub entries: Vec<Entry>,
}

/// The state of the in-memory log at one point in time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Position {
    /// The number of the last `Ready` of raft-rs.
    pub(crate) ready: u64,
    pub(crate) term: u64,
    pub(crate) vote: u64,
    pub(crate) commit: u64,
    /// The total size of the entries appended since the node was created or resumed.
    pub(crate) appended_size_bytes: u64,
}

/// How far the disk is behind the log in memory.
#[derive(Debug, Default)]
pub(crate) struct Durability {
    is_on: bool,
    latest: Position,
    /// The number of the last `Ready` that must be synced, because it had entries, a snapshot, a
    /// new term or a vote.
    needed_ready: u64,
    /// The state that will be on disk once the current write has finished.
    taken: Position,
    written: Position,
    /// The index of the first entry that hasn't been included in a write yet.
    untaken_index: Option<u64>,
    /// The index of the snapshot that is about to be written to disk.
    pinned: Option<u64>,
    /// The index of the last applied membership change.
    change_index: u64,
    /// Messages that are held back, each with the number of the `Ready` that must be written first.
    held: VecDeque<(u64, Message)>,
    /// How long the node has been waiting for its disk.
    delay: Duration,
    /// The number of consecutive ticks in which a follower was ahead of this leader's disk. Reset
    /// whenever a write finishes.
    lag_ticks: u32,
}

impl Durability {
    /// Creates the tracker for a persistent log that is already on disk up to `position`.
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

    /// Records the latest state of the in-memory log. `first_index` is the index of the first newly
    /// appended entry, if any.
    pub(crate) fn advance(&mut self, latest: Position, must_sync: bool, first_index: Option<u64>) {
        self.latest = latest;
        if must_sync {
            self.needed_ready = latest.ready;
        }
        self.untaken_index = self.untaken_index.into_iter().chain(first_index).min();
    }

    /// Marks the whole in-memory log as durable without writing it. Used if the node has no disk,
    /// or is still waiting for its first snapshot.
    pub(crate) const fn skip(&mut self) {
        self.taken = self.latest;
        self.written = self.latest;
        self.untaken_index = None;
    }

    /// Records that a membership change was applied. A restarted node takes its members from the
    /// commit index on disk, so this is the one case in which a new commit index needs its own
    /// write.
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

    /// Records that a snapshot at `index` is about to be written, followed by the entries after it.
    pub(crate) const fn pin(&mut self, index: u64) {
        self.pinned = Some(index);
    }

    /// Clears the pinned index and returns it.
    pub(crate) const fn unpin(&mut self) -> Option<u64> {
        self.pinned.take()
    }

    /// Begins a write. Returns the index of its first entry, if it has entries.
    pub(crate) const fn take(&mut self) -> Option<u64> {
        self.taken = self.latest;
        self.untaken_index.take()
    }

    /// Marks the current write as durable, and releases the messages that were waiting for it.
    pub(crate) fn finish(&mut self, out: &mut Vec<Message>) {
        self.written = self.taken;
        self.lag_ticks = 0;
        let count = self.held.partition_point(|(ready, _)| *ready <= self.written.ready);
        out.extend(self.held.drain(..count).map(|(_, message)| message));
    }

    /// The number of the last `Ready` that can be reported to raft-rs as persisted.
    pub(crate) fn persisted_ready(&self) -> u64 {
        if self.is_settled() { self.latest.ready } else { self.written.ready }
    }

    fn is_settled(&self) -> bool {
        self.needed_ready <= self.written.ready
    }

    pub(crate) const fn is_vote_written(&self) -> bool {
        self.latest.term == self.written.term && self.latest.vote == self.written.vote
    }

    /// Sends a non-leader's message, or holds it back until all earlier changes are on disk. Two
    /// kinds of message wait for less.
    ///
    /// A heartbeat reply promises only the term, so it doesn't wait for entries. This way, a short
    /// stall of the followers' disks doesn't depose the leader. Once a stall has lasted for
    /// [`DISK_SILENCE_TIME`], the replies are dropped.
    ///
    /// A pre-vote promises nothing, and if it waited for entries, two nodes could start elections
    /// at the same time. It does wait until this node's vote is written, or a new election would
    /// begin before the current one could finish.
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

    /// Whether so much is unwritten that this follower must drop further appends from the leader.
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

    /// Returns whether this leader's disk has lagged for so long that a follower should take over.
    /// Call this once per tick.
    pub(crate) const fn lags(&mut self, is_follower_ahead: bool) -> bool {
        self.lag_ticks = if is_follower_ahead { self.lag_ticks.saturating_add(1) } else { 0 };
        self.lag_ticks >= DISK_LAG_TICKS_MAX
    }
}
