//! The queue of encoded frames waiting to be sent to one peer.
//!
//! A leader sends each entry to all followers. To avoid copies, a large entry that ends a message
//! is written to the socket straight from the log's memory.

use super::convert::encode;
use super::message::PeerMessage;
use bytes::{Buf, Bytes};
use std::collections::VecDeque;
use std::io::IoSlice;

/// Encoded frames. Reading them as a [`Buf`] gives the bytes for the link.
#[derive(Clone, Debug, Default)]
pub struct Frames {
    own: Vec<u8>,
    /// How much of `own` has been read.
    read_size_bytes: usize,
    /// Unread entry data shared with the log, each with the offset in `own` at which it is spliced
    /// in.
    shared: VecDeque<(usize, Bytes)>,
    shared_size_bytes: usize,
}

impl Frames {
    pub(crate) fn push(&mut self, message: PeerMessage) {
        let rest = encode(message, &mut self.own);
        if !rest.is_empty() {
            self.shared_size_bytes += rest.len();
            self.shared.push_back((self.own.len(), rest));
        }
    }

    /// Removes all frames and keeps the memory.
    pub(crate) fn clear(&mut self) {
        self.own.clear();
        self.shared.clear();
        self.read_size_bytes = 0;
        self.shared_size_bytes = 0;
    }

    /// The allocated capacity, which is reused for later frames.
    pub fn capacity_bytes(&self) -> usize {
        self.own.capacity() + self.shared.capacity() * size_of::<(usize, Bytes)>()
    }

    /// The unread bytes as non-empty slices, in sending order.
    fn pieces(&self) -> impl Iterator<Item = &[u8]> {
        let shared = self.shared.iter().map(|(place, data)| (*place, &data[..]));
        let mut start = self.read_size_bytes;
        shared
            .chain([(self.own.len(), &[][..])])
            .flat_map(move |(end, data)| [&self.own[std::mem::replace(&mut start, end)..end], data])
            .filter(|piece| !piece.is_empty())
    }
}

impl Buf for Frames {
    #[inline]
    fn remaining(&self) -> usize {
        self.own.len() - self.read_size_bytes + self.shared_size_bytes
    }

    fn chunk(&self) -> &[u8] {
        self.pieces().next().unwrap_or_default()
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let filled = slices.iter_mut().zip(self.pieces());
        filled.map(|(slice, piece)| *slice = IoSlice::new(piece)).count()
    }

    fn advance(&mut self, mut size: usize) {
        assert!(size <= self.remaining(), "more bytes read than there are");
        while size > 0 {
            let step = self.chunk().len().min(size);
            size -= step;
            match self.shared.front_mut() {
                Some((place, data)) if *place == self.read_size_bytes => {
                    data.advance(step);
                    self.shared_size_bytes -= step;
                    if data.is_empty() {
                        self.shared.pop_front();
                    }
                }
                _ => self.read_size_bytes += step,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::convert::{decode, decode_head};
    use crate::peer::ids::GroupId;
    use crate::peer::limits::SHARED_DATA_SIZE_BYTES_MIN;
    use ticketing_raft_log::{Body, Entry, Message, NodeId, Payload};

    fn append(sizes: &[usize]) -> PeerMessage {
        let entry = |(index, size): (u64, &usize)| {
            let data = (0..*size).map(|at| (at as u64 * index) as u8).collect();
            Entry { index, term: 300, payload: Payload::Data(data) }
        };
        let entries = (3..).zip(sizes).map(entry).collect();
        let body = Body::Append { previous_index: 2, previous_term: 1, commit: 2, entries };
        let [from, to] = [0, 1].map(|slot| NodeId::new(1, slot).expect("valid"));
        PeerMessage::Raft { group: GroupId(9), message: Message { from, to, term: 300, body } }
    }

    fn decode_all(mut bytes: Bytes) -> Vec<PeerMessage> {
        let next = || {
            let (kind, size) = decode_head(*bytes.first_chunk()?).expect("a head");
            bytes.advance(crate::peer::limits::FRAME_HEAD_SIZE_BYTES);
            Some(decode(kind, bytes.split_to(size)).expect("a message"))
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn the_peer_gets_every_message_however_little_a_write_takes() {
        const LARGE: usize = SHARED_DATA_SIZE_BYTES_MIN;
        let sizes = [&[LARGE][..], &[LARGE - 1], &[], &[LARGE, 7], &[7, 20_000], &[LARGE, LARGE]];
        let messages: Vec<_> = sizes.map(append).into_iter().chain([PeerMessage::Join]).collect();
        let mut frames = Frames::default();
        for (write_size, slice_count) in [(1, 1), (700, 2), (usize::MAX, 3), (usize::MAX, 64)] {
            frames.clear();
            messages.iter().for_each(|message| frames.push(message.clone()));
            assert_eq!(frames.shared_size_bytes, 2 * LARGE + 20_000);
            let (size, mut sent) = (frames.remaining(), Vec::new());
            while frames.has_remaining() {
                let mut slices = vec![IoSlice::new(&[]); slice_count];
                let count = frames.chunks_vectored(&mut slices);
                let before = sent.len();
                sent.extend(slices[..count].iter().flat_map(|slice| slice.iter()).take(write_size));
                frames.advance(sent.len() - before);
            }
            assert_eq!((sent.len(), frames.shared.len()), (size, 0));
            assert_eq!(decode_all(sent.into()), messages);
        }
    }
}
