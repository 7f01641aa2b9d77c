//! The memory of a leader's entries. The log drops them in the order in which they were made, so
//! they are built in blocks that are used again. With an allocation for each entry, musl would
//! return its pages to the system and fault them in again all the time.

use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

const BLOCK_SIZE_BYTES: usize = 512 * 1024;
/// From this size on, an entry may reach the end of its block. This bounds what is unused there.
pub(super) const LARGE_SIZE_BYTES: usize = 60 * 1024;
/// Room for one more operation. The largest takes 2 KiB.
const ROOM_SIZE_BYTES_MIN: usize = 4 * 1024;
/// No entry begins in a smaller rest of a block.
const REST_SIZE_BYTES_MIN: usize = LARGE_SIZE_BYTES + ROOM_SIZE_BYTES_MIN;
/// So many blocks whose entries are gone are kept, because the size of the log varies.
const SPARE_BLOCK_COUNT: usize = 2;

/// The caller has the entry under construction, which it got from [`EntryMemory::block`].
#[derive(Debug, Default)]
pub(super) struct EntryMemory {
    /// What is left of each full block, oldest first.
    full: VecDeque<BytesMut>,
    /// The buffer for an entry that does not fit, or the rest of the block while one is in it.
    overflow: BytesMut,
    is_in_overflow: bool,
}

impl EntryMemory {
    /// Returns an empty block.
    pub(super) fn block(&mut self) -> BytesMut {
        let oldest = self.full.front_mut().is_some_and(is_unused).then(|| self.full.pop_front());
        oldest.flatten().unwrap_or_else(|| BytesMut::with_capacity(BLOCK_SIZE_BYTES))
    }

    /// Lets an entry grow beyond [`LARGE_SIZE_BYTES`]. It leaves its block when that is full.
    pub(super) fn enlarge(&mut self, entry: &mut BytesMut) {
        let is_full = entry.capacity() - entry.len() < ROOM_SIZE_BYTES_MIN;
        if is_full && !std::mem::replace(&mut self.is_in_overflow, true) {
            self.overflow.extend_from_slice(entry);
            self.swap(entry);
        }
    }

    /// Takes a complete entry out, and leaves empty memory for the next one.
    pub(super) fn cut(&mut self, entry: &mut BytesMut) -> Bytes {
        if std::mem::take(&mut self.is_in_overflow) {
            // The log keeps it for long, and counts its size but no spare capacity.
            let exact = Bytes::copy_from_slice(entry);
            self.swap(entry);
            return exact;
        }
        let cut = entry.split().freeze();
        if entry.capacity() < REST_SIZE_BYTES_MIN {
            let rest = std::mem::replace(entry, self.block());
            self.full.push_back(rest);
        }
        cut
    }

    /// Frees the blocks that are no longer needed.
    pub(super) fn trim(&mut self) {
        while self.full.get_mut(SPARE_BLOCK_COUNT).is_some_and(is_unused) {
            self.full.remove(SPARE_BLOCK_COUNT);
        }
    }

    fn swap(&mut self, entry: &mut BytesMut) {
        entry.clear();
        std::mem::swap(entry, &mut self.overflow);
    }
}

/// Whether no entry is left in the block. Then it is whole again.
fn is_unused(block: &mut BytesMut) -> bool {
    block.try_reclaim(BLOCK_SIZE_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const SMALL: usize = LARGE_SIZE_BYTES - 1_000;

    fn write(memory: &mut EntryMemory, open: &mut BytesMut, number: u8, size: usize) -> Bytes {
        while open.len() < size {
            open.resize(size.min(open.len() + 2_000), number);
            if open.len() >= LARGE_SIZE_BYTES {
                memory.enlarge(open);
            }
        }
        memory.cut(open)
    }

    #[test]
    fn blocks_are_used_again_and_freed_when_their_entries_are_gone() {
        let mut memory = EntryMemory::default();
        let (mut open, mut log, mut places) = (memory.block(), VecDeque::new(), BTreeSet::new());
        for (number, kept_count) in (0..=255_u8).zip([100; 128].into_iter().chain([10; 128])) {
            log.push_back((number, write(&mut memory, &mut open, number, SMALL)));
            while log.len() > kept_count {
                let (number, entry) = log.pop_front().expect("not empty");
                assert_eq!(entry, vec![number; SMALL]);
            }
            memory.trim();
            places.extend(log.back().map(|(_, entry)| entry.as_ptr()).filter(|_| number > 150));
        }
        assert!(places.len() <= (3 + SPARE_BLOCK_COUNT) * (BLOCK_SIZE_BYTES / SMALL));
        log.clear();
        memory.trim();
        assert_eq!(memory.full.len(), SPARE_BLOCK_COUNT);
    }

    #[test]
    fn only_an_entry_that_does_not_fit_leaves_its_block() {
        let mut memory = EntryMemory::default();
        let mut open = memory.block();
        let entry = |(size, number)| (write(&mut memory, &mut open, number, size), size, number);
        let log: Vec<_> =
            [SMALL, 300_000, 300_000, SMALL].into_iter().zip(0..).map(entry).collect();
        assert!(log.iter().all(|(entry, size, number)| *entry == vec![*number; *size]));
        let in_block = [0, 1, 3].map(|at| log[at].0.as_ptr_range());
        assert!(in_block.windows(2).all(|pair| pair[0].end == pair[1].start));
    }
}
