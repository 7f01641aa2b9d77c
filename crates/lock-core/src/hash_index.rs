//! A hash table from 32-bit hashes to 32-bit indices.
//!
//! Linear probing with backward-shift deletion leaves no tombstones, so constant insertion and
//! removal neither grows the table nor forces a rehash that some request would have to wait for.
//! The home slot is the hash's high bits, so growing moves entries from left to right, which is
//! fast even with a million of them.

use alloc::vec;
use alloc::vec::Vec;
use core::mem::size_of_val;

use crate::node::NIL;

/// Slots of a new table, as a power of two.
const CAPACITY_BITS_MIN: u32 = 4;

#[derive(Clone, Copy, Debug)]
struct Slot {
    hash: u32,
    /// [`NIL`] in an empty slot.
    value: u32,
}

const EMPTY: Slot = Slot { hash: 0, value: NIL };

#[derive(Debug)]
pub(crate) struct HashIndex {
    slots: Vec<Slot>,
    capacity_bits: u32,
    count: usize,
}

impl HashIndex {
    pub(crate) fn new() -> Self {
        Self {
            slots: vec![EMPTY; 1 << CAPACITY_BITS_MIN],
            capacity_bits: CAPACITY_BITS_MIN,
            count: 0,
        }
    }

    pub(crate) const fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.slots.capacity() * size_of::<Slot>()
    }

    fn home(&self, hash: u32) -> usize {
        (hash >> (u32::BITS - self.capacity_bits)) as usize
    }

    fn after(&self, at: usize) -> usize {
        (at + 1) & (self.slots.len() - 1)
    }

    /// Returns the value with this hash for which `is_equal` is true.
    pub(crate) fn find(&self, hash: u32, mut is_equal: impl FnMut(u32) -> bool) -> Option<u32> {
        let mut at = self.home(hash);
        loop {
            let slot = self.slots[at];
            if slot.value == NIL {
                return None;
            }
            if slot.hash == hash && is_equal(slot.value) {
                return Some(slot.value);
            }
            at = self.after(at);
        }
    }

    /// Adds a value that is not in the table.
    pub(crate) fn insert(&mut self, hash: u32, value: u32) {
        assert!(value != NIL);
        if self.room() == 0 {
            assert!(self.make_room(1, &mut { usize::MAX }) > 0, "out of memory");
        }
        self.count += 1;
        self.place(Slot { hash, value });
    }

    /// Removes a value that is in the table.
    pub(crate) fn remove(&mut self, hash: u32, value: u32) {
        let mut hole = self.home(hash);
        while self.slots[hole].value != value {
            assert!(self.slots[hole].value != NIL);
            hole = self.after(hole);
        }
        self.count -= 1;
        let mut at = self.after(hole);
        loop {
            let slot = self.slots[at];
            if slot.value == NIL {
                break;
            }
            // An entry may move back into the hole unless its home slot lies after the hole.
            let mask = self.slots.len() - 1;
            let distance = at.wrapping_sub(self.home(slot.hash)) & mask;
            if distance >= at.wrapping_sub(hole) & mask {
                self.slots[hole] = slot;
                hole = at;
            }
            at = self.after(at);
        }
        self.slots[hole] = EMPTY;
    }

    fn place(&mut self, slot: Slot) {
        let mut at = self.home(slot.hash);
        while self.slots[at].value != NIL {
            at = self.after(at);
        }
        self.slots[at] = slot;
    }

    /// Returns how many more values fit. Allocates at most `bytes_left` if those are fewer than
    /// `count`.
    pub(crate) fn make_room(&mut self, count: usize, bytes_left: &mut usize) -> usize {
        while self.room() < count && self.grow(bytes_left) {}
        self.room()
    }

    /// At most three quarters of the slots are used, so that probe sequences stay short.
    fn room(&self) -> usize {
        self.slots.len() / 4 * 3 - self.count
    }

    /// Doubles the number of slots. Returns `false` if there is not enough memory for a second
    /// table, in which the entries are sorted.
    fn grow(&mut self, bytes_left: &mut usize) -> bool {
        let old_bytes = size_of_val(&self.slots[..]);
        let mut slots = Vec::new();
        let capacity = 2 * self.slots.len();
        if 2 * old_bytes > *bytes_left || slots.try_reserve_exact(capacity).is_err() {
            return false;
        }
        slots.resize(capacity, EMPTY);
        self.capacity_bits += 1;
        assert!(self.capacity_bits < u32::BITS);
        for slot in core::mem::replace(&mut self.slots, slots) {
            if slot.value != NIL {
                self.place(slot);
            }
        }
        *bytes_left -= old_bytes;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        /// Few distinct hashes, so that probe sequences collide, wrap around and shift back.
        #[test]
        fn behaves_as_a_map(
            operations in prop::collection::vec((any::<bool>(), 0..64_u32), 1..400),
        ) {
            let hash = |value: u32| (value % 7) << 29 | 0x1fff_ffff;
            let mut index = HashIndex::new();
            let mut model = BTreeMap::new();
            for (insert, value) in operations {
                if insert && model.insert(value, ()).is_none() {
                    index.insert(hash(value), value);
                } else if !insert && model.remove(&value).is_some() {
                    index.remove(hash(value), value);
                }
                prop_assert_eq!(index.count(), model.len());
                for value in 0..64 {
                    let found = index.find(hash(value), |other| other == value);
                    prop_assert_eq!(found.is_some(), model.contains_key(&value));
                }
            }
        }
    }

    #[test]
    fn insertion_and_removal_at_constant_size_never_grow_the_table() {
        let mut index = HashIndex::new();
        let hash = |value: u32| value.wrapping_mul(0x9e37_79b9);
        for value in 0..24 {
            index.insert(hash(value), value);
        }
        let capacity = index.slots.capacity();
        for value in 24..100_000 {
            index.remove(hash(value - 24), value - 24);
            index.insert(hash(value), value);
        }
        assert_eq!(index.slots.capacity(), capacity);
    }
}
