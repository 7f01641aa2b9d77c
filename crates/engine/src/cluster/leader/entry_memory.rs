//! Allocates a leader's log entries from reusable blocks, which works because the log drops entries
//! in the order in which they were created. With one allocation per entry, musl would keep
//! returning pages to the system and faulting them in again.

use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

const BLOCK_SIZE_BYTES: usize = 512 * 1024;
/// Entries below this size always fit in their block, while larger ones may overflow it. This
/// bounds the space wasted at the end of a block.
pub(super) const LARGE_SIZE_BYTES: usize = 60 * 1024;
/// The free space needed to append one more operation. The largest operation takes about 2 KiB.
const ROOM_SIZE_BYTES_MIN: usize = 4 * 1024;
/// If less than this is left of a block, the next entry starts in a new block.
const REST_SIZE_BYTES_MIN: usize = LARGE_SIZE_BYTES + ROOM_SIZE_BYTES_MIN;
/// How many unused blocks are kept for reuse, because the size of the log fluctuates.
const SPARE_BLOCK_COUNT: usize = 2;

/// A pool of blocks for log entries. The caller owns the buffer of the entry being built, which it
/// first gets from [`EntryMemory::block`].
#[derive(Debug, Default)]
pub(super) struct EntryMemory {
    /// The unused tail of each full block, oldest first. The block is reclaimed through this
    /// handle.
    full: VecDeque<BytesMut>,
    /// The buffer for an entry that outgrows its block. While the caller is using that buffer, this
    /// field holds the rest of the block instead.
    overflow: BytesMut,
    is_in_overflow: bool,
}

impl EntryMemory {
    /// Returns an empty block.
    pub(super) fn block(&mut self) -> BytesMut {
        let oldest = self.full.front_mut().is_some_and(is_unused).then(|| self.full.pop_front());
        oldest.flatten().unwrap_or_else(|| BytesMut::with_capacity(BLOCK_SIZE_BYTES))
    }

    /// Lets an entry grow beyond [`LARGE_SIZE_BYTES`], by moving it to the overflow buffer if its
    /// block is full.
    pub(super) fn enlarge(&mut self, entry: &mut BytesMut) {
        let is_full = entry.capacity() - entry.len() < ROOM_SIZE_BYTES_MIN;
        if is_full && !std::mem::replace(&mut self.is_in_overflow, true) {
            self.overflow.extend_from_slice(entry);
            self.swap(entry);
        }
    }

    /// Splits off the finished entry, and leaves `entry` as an empty buffer for the next one.
    pub(super) fn cut(&mut self, entry: &mut BytesMut) -> Bytes {
        if std::mem::take(&mut self.is_in_overflow) {
            // Copy the entry to an allocation of its exact size. The log may keep it for a long
            // time, and doesn't account for spare capacity.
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

    /// Frees the blocks that are no longer in use, except for a few spares.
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

/// Returns whether all entries in the block have been dropped, and if so reclaims its full
/// capacity.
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
