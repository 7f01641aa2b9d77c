//! The memory of a leader's entries. The log drops them in the order in which they were made, so
//! they are cut from blocks that are used again. With an allocation for each entry, musl would
//! return its pages to the system and fault them in again all the time.

use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

const BLOCK_SIZE_BYTES: usize = 512 * 1024;
/// No entry begins in a smaller rest of a block.
const REST_SIZE_BYTES_MIN: usize = BLOCK_SIZE_BYTES / 8;
/// So many blocks whose entries are gone are kept, because the size of the log varies.
const SPARE_BLOCK_COUNT: usize = 2;

#[derive(Debug, Default)]
pub(super) struct EntryMemory {
    /// What is left of each full block, oldest first.
    full: VecDeque<BytesMut>,
    /// The size of the memory that was given out last.
    given_size_bytes: usize,
}

impl EntryMemory {
    /// Takes an entry that was written into the memory from the last call. Returns it, and the
    /// memory for the next one.
    pub(super) fn cut(&mut self, mut written: BytesMut) -> (Bytes, BytesMut) {
        let full = &mut self.full;
        while full.get_mut(SPARE_BLOCK_COUNT).is_some_and(is_unused) {
            full.remove(SPARE_BLOCK_COUNT);
        }
        let (entry, rest) = if written.capacity() != self.given_size_bytes {
            // It has outgrown its block. The log counts its size, but no spare capacity.
            (Bytes::copy_from_slice(&written), None)
        } else {
            (written.split().freeze(), Some(written))
        };
        let next = match rest {
            Some(rest) if rest.capacity() >= REST_SIZE_BYTES_MIN => rest,
            rest => {
                full.extend(rest);
                let oldest = full.front_mut().is_some_and(is_unused).then(|| full.pop_front());
                oldest.flatten().unwrap_or_else(|| BytesMut::with_capacity(BLOCK_SIZE_BYTES))
            }
        };
        self.given_size_bytes = next.capacity();
        (entry, next)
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

    #[test]
    fn blocks_are_used_again_and_freed_when_their_entries_are_gone() {
        let (mut memory, mut next) = (EntryMemory::default(), BytesMut::new());
        let (mut log, mut places) = (VecDeque::new(), BTreeSet::new());
        for (number, kept_count) in (0..=255_u8).zip([100; 128].into_iter().chain([10; 128])) {
            next.resize(REST_SIZE_BYTES_MIN, number);
            let entry;
            (entry, next) = memory.cut(next);
            log.push_back((number, entry));
            while log.len() > kept_count {
                let (number, entry) = log.pop_front().expect("not empty");
                assert_eq!(entry, vec![number; REST_SIZE_BYTES_MIN]);
            }
            places.extend(log.back().map(|(_, entry)| entry.as_ptr()).filter(|_| number > 150));
        }
        let block_count_max = 3 + SPARE_BLOCK_COUNT;
        assert!(memory.full.len() < block_count_max, "{} blocks", memory.full.len());
        assert!(places.len() <= block_count_max * BLOCK_SIZE_BYTES / REST_SIZE_BYTES_MIN);
    }

    #[test]
    fn an_entry_that_outgrows_its_block_is_whole_and_leaves_no_block_behind() {
        let (mut memory, mut next) = (EntryMemory::default(), BytesMut::new());
        let mut log = Vec::new();
        for number in 0..20 {
            next.resize(BLOCK_SIZE_BYTES * 2 / 3, number);
            let entry;
            (entry, next) = memory.cut(next);
            log.push(entry);
        }
        assert!(log.iter().zip(0..).all(|(it, number)| *it == vec![number; it.len()]));
        assert!(log.iter().all(|entry| entry.len() == BLOCK_SIZE_BYTES * 2 / 3));
        assert!(memory.full.is_empty());
    }
}
