//! Queues a node's messages to its peers until the I/O layer takes them.

use crate::peer::frames::Frames;
use crate::peer::ids::GroupId;
use crate::peer::limits::HELD_FRAMES_SIZE_BYTES_MAX;
use crate::peer::message::PeerMessage;
use bytes::Buf;
use ticketing_raft_log::{Body, Message};

#[derive(Debug)]
pub(super) struct Outbox {
    /// The queued frames, indexed by slot. `None` if the slot has no link, in which case messages
    /// are dropped and Raft will resend what is still needed.
    frames: Vec<Option<Frames>>,
    /// The queued snapshot messages, each with the id of its Raft group.
    snapshots: Vec<(GroupId, Message)>,
}

impl Outbox {
    pub(super) fn new(slot_count: u8) -> Self {
        Self { frames: vec![None; usize::from(slot_count)], snapshots: Vec::new() }
    }

    /// Records that a slot's link has opened or closed, and drops the frames queued for the old
    /// link.
    pub(super) fn set_link(&mut self, slot: u8, is_open: bool) {
        self.frames[usize::from(slot)] = is_open.then(Frames::default);
    }

    #[cfg(test)]
    pub(super) fn has_link(&self, slot: u8) -> bool {
        self.frames[usize::from(slot)].is_some()
    }

    /// Queues a message. While the queue `is_held` back, it drops messages beyond a size limit.
    pub(super) fn send(&mut self, slot: u8, message: PeerMessage, is_held: bool) {
        if is_held && self.size_bytes(slot) >= HELD_FRAMES_SIZE_BYTES_MAX {
            return;
        }

        match (message, self.frames.get_mut(usize::from(slot))) {
            (PeerMessage::Raft { group, message }, _)
                if matches!(message.body, Body::Snapshot { .. }) =>
            {
                self.snapshots.push((group, message));
            }
            (message, Some(Some(frames))) => frames.push(message),
            _ => {}
        }
    }

    #[inline]
    pub(super) fn size_bytes(&self, slot: u8) -> usize {
        self.frames.get(usize::from(slot)).and_then(Option::as_ref).map_or(0, Frames::remaining)
    }

    /// Takes a slot's queued frames. `spare`, which must be empty, becomes the new buffer.
    pub(super) fn take_frames(&mut self, slot: u8, spare: Frames) -> Frames {
        match &mut self.frames[usize::from(slot)] {
            Some(frames) => std::mem::replace(frames, spare),
            None => spare,
        }
    }

    pub(super) const fn has_snapshots(&self) -> bool {
        !self.snapshots.is_empty()
    }

    pub(super) fn take_snapshots(&mut self) -> Vec<(GroupId, Message)> {
        std::mem::take(&mut self.snapshots)
    }
}
