//! A slab that reuses free slots and can be compacted incrementally.
//!
//! The `slab` crate made commands 8 % slower in the `apply` benchmark, because it checks on every
//! access that the entry is occupied. Here, the table's own invariants guarantee that.

use alloc::vec::Vec;

use super::growth::make_room;

/// The null index, which refers to no slot.
pub(crate) const NIL: u32 = u32::MAX;

/// The neighbours of a member in a list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Neighbours {
    pub(crate) prev: u32,
    pub(crate) next: u32,
}

/// A value that can be stored in a [`Pool`].
pub(crate) trait Slot: Copy {
    fn is_free(&self) -> bool;

    fn set_free(&mut self);

    /// Returns the two fields that the pool uses for its free list while the slot is free.
    fn free_neighbours(&mut self) -> &mut Neighbours;
}

/// The outcome of one step of [`Pool::compact`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compacted {
    /// The compaction pass is complete.
    Done,
    /// The last entry was moved into a free slot. The caller must update all references to it.
    Moved { from: u32, to: u32 },
    /// Nothing moved: the step skipped an occupied slot, or dropped a free one from the end.
    Passed,
}

#[derive(Debug)]
pub(crate) struct Pool<T> {
    slots: Vec<T>,
    /// The head of the free list, or [`NIL`]. The head's `prev` isn't kept up to date.
    free: u32,
    count: u32,
    /// The index at which compaction resumes its search for free slots.
    next_to_fill: u32,
}

impl<T: Slot> Pool<T> {
    pub(crate) const fn new() -> Self {
        Self { slots: Vec::new(), free: NIL, count: 0, next_to_fill: 0 }
    }

    /// Returns the number of slots in use.
    pub(crate) const fn count(&self) -> u32 {
        self.count
    }

    /// Returns the number of slots, occupied or free. Every valid index is less than this.
    pub(crate) const fn slot_count(&self) -> u32 {
        self.slots.len() as u32
    }

    /// Returns the number of slots on the free list.
    pub(crate) const fn free_count(&self) -> usize {
        self.slots.len() - self.count as usize
    }

    pub(crate) const fn size_bytes(&self) -> usize {
        self.slots.capacity() * size_of::<T>()
    }

    /// Tries to reserve capacity for `count` more entries, allocating at most `bytes_left`. Returns
    /// how many more entries now fit.
    pub(crate) fn make_room(&mut self, count: usize, bytes_left: &mut usize) -> usize {
        let more = count.saturating_sub(self.free_count());
        self.free_count() + make_room(&mut self.slots, more, bytes_left)
    }

    /// Shrinks the capacity beyond the last slot to at most `count` slots. Free slots are kept.
    pub(crate) fn keep_room(&mut self, count: usize) {
        self.slots.shrink_to(self.slots.len() + count);
    }

    #[inline]
    pub(crate) fn get(&self, index: u32) -> &T {
        &self.slots[index as usize]
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, index: u32) -> &mut T {
        &mut self.slots[index as usize]
    }

    /// Returns the slot at `index`, even if it is free, or `None` if `index` is out of bounds.
    #[inline]
    pub(crate) fn try_get(&self, index: u32) -> Option<&T> {
        self.slots.get(index as usize)
    }

    #[inline(always)]
    pub(crate) fn insert(&mut self, value: T) -> u32 {
        self.count += 1;
        let index = self.free;
        let Some(slot) = self.slots.get_mut(index as usize) else {
            self.slots.push(value);
            return self.slot_count() - 1;
        };
        assert!(slot.is_free());
        self.free = slot.free_neighbours().next;
        *slot = value;
        index
    }

    #[inline(always)]
    pub(crate) fn remove(&mut self, index: u32) {
        let next = core::mem::replace(&mut self.free, index);
        let slot = self.get_mut(index);
        assert!(!slot.is_free());
        slot.set_free();
        slot.free_neighbours().next = next;
        if let Some(slot) = self.slots.get_mut(next as usize) {
            slot.free_neighbours().prev = index;
        }
        self.count -= 1;
    }

    /// Performs one step of compaction, which moves entries from the end of the pool into free
    /// slots near the front. The pool may be modified between steps.
    #[inline]
    pub(crate) fn compact(&mut self) -> Compacted {
        if self.next_to_fill >= self.slot_count() || self.free == NIL {
            self.next_to_fill = 0;
            return Compacted::Done;
        }

        let from = self.slot_count() - 1;
        let to = self.next_to_fill;
        if self.get(from).is_free() {
            self.unlist(from);
            self.slots.pop();
            Compacted::Passed
        } else if self.get(to).is_free() {
            self.unlist(to);
            self.slots.swap_remove(to as usize);
            Compacted::Moved { from, to }
        } else {
            self.next_to_fill += 1;
            Compacted::Passed
        }
    }

    /// Removes a slot from the free list.
    fn unlist(&mut self, index: u32) {
        let Neighbours { prev, next } = *self.get_mut(index).free_neighbours();
        if index == self.free {
            self.free = next;
        } else {
            self.get_mut(prev).free_neighbours().next = next;
        }
        if next != NIL {
            self.get_mut(next).free_neighbours().prev = prev;
        }
    }

    /// Panics unless every slot is either occupied or on the free list.
    pub(crate) fn check_invariants(&self) {
        let mut free_count = 0;
        let mut before = NIL;
        let mut at = self.free;
        while at != NIL {
            let mut slot = *self.get(at);
            assert!(slot.is_free());
            assert!(before == NIL || slot.free_neighbours().prev == before);
            free_count += 1;
            before = at;
            at = slot.free_neighbours().next;
        }
        assert!(self.slots.iter().filter(|slot| slot.is_free()).count() == free_count);
        assert!(free_count == self.free_count());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    impl Slot for (Option<u32>, Neighbours) {
        fn is_free(&self) -> bool {
            self.0.is_none()
        }

        fn set_free(&mut self) {
            self.0 = None;
        }

        fn free_neighbours(&mut self) -> &mut Neighbours {
            &mut self.1
        }
    }

    proptest! {
        #[test]
        fn compaction_between_other_changes_keeps_every_value(
            steps in prop::collection::vec((0..3_u8, any::<usize>()), 1..400),
        ) {
            let mut pool = Pool::new();
            let mut places = BTreeMap::new();
            let compact = |pool: &mut Pool<_>, places: &mut BTreeMap<u32, u32>| {
                let step = pool.compact();
                if let Compacted::Moved { from, to } = step {
                    let value = places.remove(&from).expect("in use");
                    assert_eq!(places.insert(to, value), None);
                }
                step != Compacted::Done
            };
            for (value, (kind, choice)) in (0..).zip(steps) {
                if kind == 0 || value < 40 {
                    let slot_count = pool.slot_count() + u32::from(pool.free_count() == 0);
                    let index = pool.insert((Some(value), Neighbours { prev: 0, next: 0 }));
                    prop_assert_eq!(places.insert(index, value), None);
                    prop_assert_eq!(pool.slot_count(), slot_count, "unused slots come first");
                } else if kind == 1 && !places.is_empty() {
                    let index = *places.keys().nth(choice % places.len()).expect("there");
                    places.remove(&index);
                    pool.remove(index);
                } else {
                    compact(&mut pool, &mut places);
                }
                pool.check_invariants();
            }
            // The first pass may have begun before the last removals.
            for _ in 0..2 {
                while compact(&mut pool, &mut places) {}
            }
            prop_assert_eq!(pool.slot_count() as usize, places.len());
            for (index, value) in places {
                prop_assert_eq!(pool.get(index).0, Some(value));
            }
        }
    }
}
