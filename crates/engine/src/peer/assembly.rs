//! Reassembles a snapshot from its frames. See "Frames" in the cluster protocol.

use super::convert::{read, snapshot_message};
use super::fault::PeerFault;
use super::ids::GroupId;
use super::limits::SNAPSHOT_SIZE_BYTES_MAX;
use super::message::PeerMessage;
use super::wire::{SnapshotHead, kind};
use bytes::Bytes;
use ticketing_raft_log::{Body, Message, NodeId};

/// A snapshot that is being received.
#[derive(Debug)]
pub struct Assembly {
    group: GroupId,
    /// The Raft snapshot message, whose data stays empty until [`Self::finish`].
    message: Message,
    /// Grows as chunks arrive instead of being preallocated, because the announced size is
    /// untrusted.
    data: Vec<u8>,
    size: u64,
}

impl Assembly {
    /// Starts assembling a snapshot from its first frame, which must be a snapshot head.
    pub fn begin(frame_kind: u8, payload: Bytes) -> Result<Self, PeerFault> {
        if frame_kind != kind::SNAPSHOT_HEAD {
            return Err(PeerFault::Type);
        }
        let head: SnapshotHead = read(payload)?;
        if head.size > SNAPSHOT_SIZE_BYTES_MAX {
            return Err(PeerFault::Size);
        }
        let message = snapshot_message(&head)?;
        Ok(Self { group: GroupId(head.group), message, data: Vec::new(), size: head.size })
    }

    /// The group and the node that the snapshot is for.
    pub fn addressee(&self) -> (GroupId, NodeId) {
        (self.group, self.message.to)
    }

    /// How many bytes are still to come.
    pub fn missing(&self) -> u64 {
        self.size - self.data.len() as u64
    }

    /// Adds a chunk.
    pub fn add(&mut self, frame_kind: u8, chunk: &[u8]) -> Result<(), PeerFault> {
        if frame_kind != kind::SNAPSHOT_CHUNK {
            return Err(PeerFault::Type);
        }
        if chunk.is_empty() {
            return Err(PeerFault::Payload);
        }
        if chunk.len() as u64 > self.missing() {
            return Err(PeerFault::Size);
        }
        self.data.extend_from_slice(chunk);
        Ok(())
    }

    /// The complete message.
    ///
    /// # Panics
    /// If bytes are missing.
    pub fn finish(mut self) -> PeerMessage {
        assert_eq!(self.missing(), 0, "the snapshot is incomplete");
        if let Body::Snapshot { data, .. } = &mut self.message.body {
            *data = self.data.into();
        }
        PeerMessage::Raft { group: self.group, message: self.message }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::convert::snapshot_head;
    use prost::Message as _;
    use ticketing_raft_log::{Membership, SnapshotMeta};

    fn message(data: &'static [u8]) -> (Message, SnapshotMeta) {
        let id = |slot| NodeId::new(1, slot).expect("valid");
        let membership = Membership {
            voters: vec![id(0), id(1), id(2)],
            outgoing: Vec::new(),
            learners: vec![NodeId::new(2, 1).expect("valid")],
            generations: [1, 2, 1, 0, 0],
        };
        let meta = SnapshotMeta { index: 9, term: 3, membership };
        let body = Body::Snapshot { meta: meta.clone(), data: Bytes::from_static(data) };
        (Message { from: id(0), to: id(1), term: 4, body }, meta)
    }

    fn head(size: u64) -> SnapshotHead {
        let (message, meta) = message(b"");
        snapshot_head(GroupId(7), &message, &meta, size)
    }

    fn begin(head: &SnapshotHead) -> Result<Assembly, PeerFault> {
        Assembly::begin(kind::SNAPSHOT_HEAD, head.encode_to_vec().into())
    }

    #[test]
    fn a_snapshot_round_trips() {
        let mut assembly = begin(&head(5)).expect("a head");
        for chunk in [&b"ab"[..], b"cd", b"e"] {
            assert!(assembly.missing() > 0);
            assembly.add(kind::SNAPSHOT_CHUNK, chunk).expect("a chunk");
        }
        let whole = PeerMessage::Raft { group: GroupId(7), message: message(b"abcde").0 };
        assert_eq!(assembly.finish(), whole);
        let empty = PeerMessage::Raft { group: GroupId(7), message: message(b"").0 };
        assert_eq!(begin(&head(0)).expect("a head").finish(), empty);
    }

    #[test]
    fn invalid_snapshot_heads_are_refused() {
        assert!(begin(&head(SNAPSHOT_SIZE_BYTES_MAX)).is_ok());
        let fault = |head: &SnapshotHead| begin(head).expect_err("refused");
        assert_eq!(fault(&head(SNAPSHOT_SIZE_BYTES_MAX + 1)), PeerFault::Size);
        assert_eq!(fault(&SnapshotHead { voters: vec![256; 6], ..head(1) }), PeerFault::Payload);
        assert_eq!(fault(&SnapshotHead { learners: vec![255], ..head(1) }), PeerFault::Payload);
        assert_eq!(fault(&SnapshotHead { generations: vec![1; 4], ..head(1) }), PeerFault::Payload);
        assert_eq!(fault(&SnapshotHead { from: 0, ..head(1) }), PeerFault::Payload);
        let other = Assembly::begin(kind::SNAPSHOT_CHUNK, Bytes::from_static(b"x"));
        assert_eq!(other.expect_err("no head"), PeerFault::Type);
    }

    #[test]
    fn chunks_must_add_up_to_the_announced_size() {
        let mut assembly = begin(&head(2)).expect("a head");
        assert_eq!(assembly.add(kind::SNAPSHOT_HEAD, b"a"), Err(PeerFault::Type));
        assert_eq!(assembly.add(kind::SNAPSHOT_CHUNK, b""), Err(PeerFault::Payload));
        assert_eq!(assembly.add(kind::SNAPSHOT_CHUNK, b"abc"), Err(PeerFault::Size));
        assert_eq!(assembly.add(kind::SNAPSHOT_CHUNK, b"ab"), Ok(()));
        assert_eq!(assembly.add(kind::SNAPSHOT_CHUNK, b"c"), Err(PeerFault::Size));
    }
}
