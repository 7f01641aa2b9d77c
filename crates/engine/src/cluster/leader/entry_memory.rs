//! The memory of a leader's entries. The log drops them in the order in which they were made, so
//! they are cut from blocks that are used again. With an allocation for each entry, musl would
//! return its pages to the system and fault them in again all the time.

use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

const BLOCK_SIZE_BYTES: usize = 512 * 1024;
/// Larger entries get memory of their own. This bounds what is unused at the end of a block.
const CUT_SIZE_BYTES_MAX: usize = BLOCK_SIZE_BYTES / 8;

/// What is left of each block, oldest first.
#[derive(Debug, Default)]
pub(super) struct EntryMemory(VecDeque<BytesMut>);

impl EntryMemory {
    /// Returns a copy of the bytes.
    pub(super) fn copy(&mut self, bytes: &[u8]) -> Bytes {
        let blocks = &mut self.0;
        // One block whose entries are gone is kept.
        while blocks.len() > 2 && is_unused(&mut blocks[1]) {
            blocks.remove(1);
        }
        if bytes.len() > CUT_SIZE_BYTES_MAX {
            return Bytes::copy_from_slice(bytes);
        }
        if blocks.back().is_none_or(|rest| rest.capacity() < bytes.len()) {
            if blocks.front_mut().is_some_and(is_unused) {
                blocks.rotate_left(1);
            } else {
                blocks.push_back(BytesMut::with_capacity(BLOCK_SIZE_BYTES));
            }
        }
        let rest = blocks.back_mut().expect("just made");
        rest.extend_from_slice(bytes);
        rest.split().freeze()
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
        let mut memory = EntryMemory::default();
        let mut log = VecDeque::new();
        let mut places = BTreeSet::new();
        for (number, kept_count) in (0..=255_u8).zip([100; 128].into_iter().chain([10; 128])) {
            log.push_back((number, memory.copy(&vec![number; CUT_SIZE_BYTES_MAX])));
            while log.len() > kept_count {
                let (number, entry) = log.pop_front().expect("not empty");
                assert!(entry.iter().all(|byte| *byte == number));
            }
            places.extend(log.back().map(|(_, entry)| entry.as_ptr()).filter(|_| number > 150));
        }
        assert!(memory.0.len() <= 4, "{} blocks", memory.0.len());
        assert!(places.len() <= 4 * BLOCK_SIZE_BYTES / CUT_SIZE_BYTES_MAX);
    }
}
