//! The keys that are held or waited for: their bytes, their queues and the lookup by key.
//!
//! Keys are grouped into size classes by the number of [cells](super::key_cells) that they need,
//! with one pool per class. A key's index encodes its class and slot, which also locate its bytes,
//! so an entry needs no pointer to them.

use alloc::vec::Vec;

use siphasher::sip::SipHasher13;

use super::buckets::Buckets;
use super::growth::make_room;
use super::key_cells::{self, CELL_SIZE_BYTES, Cell, cell_count};
use super::pool::{Compacted, NIL, Neighbours, Pool, Slot};
use crate::limits::{KEY_COUNT_MAX, KEY_SIZE_BYTES_MAX};

pub(crate) const SIZE_CLASS_COUNT: usize = cell_count(KEY_SIZE_BYTES_MAX);
/// Number of low bits of a key index that hold the slot. The high bits hold the size class.
const SLOT_BITS: u32 = u32::BITS - SIZE_CLASS_COUNT.ilog2();
/// Maximum number of keys that are prefetched into the CPU cache in one batch.
pub(crate) const WARMED_KEY_COUNT: usize = 256;
/// How many keys of each bucket's chain are prefetched. Few chains are longer.
const WARMED_CHAIN_KEY_COUNT: usize = 4;
/// Maximum length of a queue, including the holder. The length is stored in 24 bits.
const MEMBER_COUNT_MAX: u32 = (1 << 24) - 1;

const _: () = assert!(SIZE_CLASS_COUNT.is_power_of_two() && KEY_COUNT_MAX < 1 << SLOT_BITS);
const _: () = assert!(MEMBER_COUNT_MAX > crate::limits::WAITERS_PER_KEY_MAX);

/// The metadata of one key, in 16 bytes. The key's bytes are stored separately.
#[derive(Clone, Copy, Debug)]
struct Entry {
    /// `prev` is the head of the key's queue, which is the holder if there is one. `next` is the
    /// next key in the same hash bucket.
    links: Neighbours,
    hash: u32,
    /// Key size in the high 8 bits, queue length in the low 24.
    size_and_count: u32,
}

const _: () = assert!(size_of::<Entry>() == 16);

impl Entry {
    const fn size(&self) -> usize {
        (self.size_and_count >> 24) as usize
    }

    const fn count(&self) -> u32 {
        self.size_and_count & MEMBER_COUNT_MAX
    }
}

impl Slot for Entry {
    fn is_free(&self) -> bool {
        self.size_and_count == 0
    }

    fn set_free(&mut self) {
        self.size_and_count = 0;
    }

    fn free_neighbours(&mut self) -> &mut Neighbours {
        &mut self.links
    }
}

/// Storage for all keys that need the same number of 16-byte cells.
#[derive(Debug)]
struct SizeClass {
    entries: Pool<Entry>,
    /// The keys' bytes, with a fixed number of cells for each slot of `entries`.
    cells: Vec<Cell>,
}

/// The entries and bytes of all keys, addressed by key index.
#[derive(Debug)]
struct Entries([SizeClass; SIZE_CLASS_COUNT]);

impl Entries {
    #[inline]
    fn get(&self, index: u32) -> &Entry {
        self.0[class_of(index)].entries.get(slot_of(index))
    }

    #[inline]
    fn get_mut(&mut self, index: u32) -> &mut Entry {
        self.0[class_of(index)].entries.get_mut(slot_of(index))
    }

    #[inline]
    fn cells(&self, index: u32) -> &[Cell] {
        let count = class_of(index) + 1;
        &self.0[class_of(index)].cells[slot_of(index) as usize * count..][..count]
    }

    /// Returns each size class together with its number of cells per key.
    fn classes(&self) -> impl Iterator<Item = (&SizeClass, usize)> {
        self.0.iter().zip(1..)
    }

    /// Inserts each key of the chain that starts at `index` into the bucket for its hash.
    fn rehash(&mut self, buckets: &mut Buckets, mut index: u32) {
        while index != NIL {
            let entry = self.get_mut(index);
            let before = core::mem::replace(buckets.first_mut(entry.hash), index);
            index = core::mem::replace(&mut entry.links.next, before);
        }
    }
}

#[derive(Debug)]
pub(crate) struct Keys {
    hasher: SipHasher13,
    buckets: Buckets,
    entries: Entries,
    count: usize,
}

impl Keys {
    pub(crate) fn new(hash_seed: &[u8; 16]) -> Self {
        let class = |_| SizeClass { entries: Pool::new(), cells: Vec::new() };
        Self {
            hasher: SipHasher13::new_with_key(hash_seed),
            buckets: Buckets::new(),
            entries: Entries(core::array::from_fn(class)),
            count: 0,
        }
    }

    pub(crate) const fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn size_bytes(&self) -> usize {
        let size = |class: &SizeClass| {
            class.entries.size_bytes() + class.cells.capacity() * CELL_SIZE_BYTES
        };
        self.entries.0.iter().map(size).sum::<usize>() + self.buckets.size_bytes()
    }

    /// Returns the memory taken up by the free slots of removed keys.
    pub(crate) fn free_size_bytes(&self) -> usize {
        let sizes = self.entries.classes().map(|(class, cell_count)| {
            class.entries.free_count() * (size_of::<Entry>() + cell_count * CELL_SIZE_BYTES)
        });
        sizes.sum()
    }

    /// Tries to reserve capacity for `count` more keys of any size, allocating at most
    /// `bytes_left`. Returns how many more keys are now certain to fit.
    pub(crate) fn make_room(&mut self, count: usize, bytes_left: &mut usize) -> usize {
        let mut room = usize::MAX;
        for (SizeClass { entries, cells }, cell_count) in self.entries.0.iter_mut().zip(1..) {
            let more = count.saturating_sub(entries.free_count());
            let cell_room = make_room(cells, more * cell_count, bytes_left) / cell_count;
            room = room.min(entries.free_count() + cell_room);
            room = room.min(entries.make_room(count, bytes_left));
        }
        room
    }

    /// Frees spare capacity, leaving each size class room for at most `count` more keys after its
    /// last slot.
    pub(crate) fn keep_room(&mut self, count: usize) {
        for (SizeClass { entries, cells }, cell_count) in self.entries.0.iter_mut().zip(1..) {
            entries.keep_room(count);
            cells.shrink_to(cells.len() + count * cell_count);
        }
    }

    /// Allocates the hash buckets for `count` keys up front, if `bytes_left` allows it. There must
    /// be no keys yet.
    pub(crate) fn presize(&mut self, count: usize, bytes_left: &mut usize) {
        assert!(self.count == 0);
        self.buckets.presize(count, bytes_left);
    }

    /// Adds enough hash buckets for `count` more keys, as far as `bytes_left` allows.
    pub(crate) fn grow_buckets(&mut self, count: usize, bytes_left: &mut usize) {
        let rehash = |buckets: &mut Buckets, first| self.entries.rehash(buckets, first);
        self.buckets.grow(self.count + count, bytes_left, rehash);
    }

    /// Removes up to `count_max` surplus hash buckets. Returns whether any surplus remains.
    pub(crate) fn shrink_buckets(&mut self, count_max: usize) -> bool {
        let rehash = |buckets: &mut Buckets, first| self.entries.rehash(buckets, first);
        self.buckets.shrink(self.count, count_max, rehash)
    }

    /// Performs one step of [`Pool::compact`] for a size class. If a key moves, the caller must
    /// update the key index in every member of its queue.
    pub(crate) fn compact(&mut self, class: usize) -> Compacted {
        let SizeClass { entries, cells } = &mut self.entries.0[class];
        let cell_count = class + 1;
        let step = entries.compact();
        let end = entries.slot_count() as usize * cell_count;
        let Compacted::Moved { from, to } = step else {
            cells.truncate(end);
            return step;
        };
        cells.copy_within(end.., to as usize * cell_count);
        cells.truncate(end);
        let from = index_of(class, from);
        let to = index_of(class, to);
        self.replace_in_bucket(self.entries.get(to).hash, from, to);
        Compacted::Moved { from, to }
    }

    /// Returns an upper bound on the encoded size of all keys, including a length byte for each.
    pub(crate) fn encoded_size_max(&self) -> usize {
        let sizes = self.entries.classes().map(|(class, cell_count)| {
            class.entries.count() as usize * (1 + cell_count * CELL_SIZE_BYTES)
        });
        sizes.sum()
    }

    #[inline]
    pub(crate) fn hash(&self, key: &[u8]) -> u32 {
        self.hasher.hash(key) as u32
    }

    #[inline(always)]
    pub(crate) fn find(&self, hash: u32, key: &[u8]) -> Option<u32> {
        let mut index = self.buckets.first(hash);
        while index != NIL {
            let entry = self.entries.get(index);
            if entry.hash == hash && self.is(index, key) {
                return Some(index);
            }
            index = entry.links.next;
        }
        None
    }

    /// Like [`Self::find`], but computes the hash itself.
    #[inline(always)]
    pub(crate) fn lookup(&self, key: &[u8]) -> Option<u32> {
        self.find(self.hash(key), key)
    }

    /// Prefetches hash buckets and entries for the first [`WARMED_KEY_COUNT`] of `keys`. The loads
    /// for different keys are independent, so their cache misses overlap.
    pub(crate) fn warm<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) {
        let mut batch = [NIL; WARMED_KEY_COUNT];
        let mut count = batch.iter_mut().zip(keys).map(|(at, key)| *at = self.hash(key)).count();
        batch[..count].iter_mut().for_each(|at| *at = self.buckets.first(*at));
        for _ in 0..WARMED_CHAIN_KEY_COUNT {
            // Remove the hash chains that have ended from the batch. This is branchless, because a
            // branch would depend on loads that are still in flight.
            for at in 0..core::mem::take(&mut count) {
                batch[count] = batch[at];
                count += usize::from(batch[at] != NIL);
            }
            batch[..count].iter_mut().for_each(|at| *at = self.entries.get(*at).links.next);
        }
        core::hint::black_box(batch);
    }

    /// Whether the key at this index is `key`.
    #[inline(always)]
    pub(crate) fn is(&self, index: u32, key: &[u8]) -> bool {
        self.entries.get(index).size() == key.len()
            && key_cells::are_equal(self.entries.cells(index), key)
    }

    /// Adds a key that is not in the table, with an empty queue.
    #[inline(always)]
    pub(crate) fn insert(&mut self, hash: u32, key: &[u8]) -> u32 {
        assert!((1..=KEY_SIZE_BYTES_MAX).contains(&key.len()));
        let cell_count = cell_count(key.len());
        let SizeClass { entries, cells } = &mut self.entries.0[cell_count - 1];
        let first = self.buckets.first_mut(hash);
        let links = Neighbours { prev: NIL, next: *first };
        let slot = entries.insert(Entry { links, hash, size_and_count: (key.len() as u32) << 24 });
        let start = slot as usize * cell_count;
        if start == cells.len() {
            cells.resize(start + cell_count, [0; CELL_SIZE_BYTES]);
        }
        key_cells::write(&mut cells[start..][..cell_count], key);
        *first = index_of(cell_count - 1, slot);
        self.count += 1;
        *first
    }

    /// Removes a key. Its queue must be empty, or contain only a node that is being removed too.
    #[inline(always)]
    pub(crate) fn remove(&mut self, index: u32) {
        let entry = *self.entries.get(index);
        assert!(entry.count() <= 1);
        self.entries.0[class_of(index)].entries.remove(slot_of(index));
        self.replace_in_bucket(entry.hash, index, entry.links.next);
        self.count -= 1;
    }

    /// Replaces the reference to `old` in a bucket's chain with `new`.
    #[inline(always)]
    fn replace_in_bucket(&mut self, hash: u32, old: u32, new: u32) {
        let mut link = self.buckets.first_mut(hash);
        while *link != old {
            let index = *link;
            link = &mut self.entries.get_mut(index).links.next;
        }
        *link = new;
    }

    pub(crate) fn bytes(&self, index: u32) -> &[u8] {
        &self.entries.cells(index).as_flattened()[..self.entries.get(index).size()]
    }

    /// Returns the head of the key's queue.
    #[inline]
    pub(crate) fn first(&self, index: u32) -> u32 {
        self.entries.get(index).links.prev
    }

    /// Returns a mutable reference to the head of the key's queue.
    pub(crate) fn first_mut(&mut self, index: u32) -> &mut u32 {
        &mut self.entries.get_mut(index).links.prev
    }

    /// Returns the length of the key's queue, including the holder.
    #[inline]
    pub(crate) fn member_count(&self, index: u32) -> u32 {
        self.entries.get(index).count()
    }

    /// Increments the queue's length, and returns its head so that the caller can link a node in.
    #[inline]
    pub(crate) fn grow_queue(&mut self, index: u32) -> &mut u32 {
        let entry = self.entries.get_mut(index);
        assert!(entry.count() < MEMBER_COUNT_MAX);
        entry.size_and_count += 1;
        &mut entry.links.prev
    }

    /// Decrements the queue's length, and returns its head so that the caller can unlink a node.
    pub(crate) fn shrink_queue(&mut self, index: u32) -> &mut u32 {
        let entry = self.entries.get_mut(index);
        assert!(entry.count() > 0);
        entry.size_and_count -= 1;
        &mut entry.links.prev
    }

    /// Returns the indices of all slots from `start` on, occupied or free, in ascending order.
    pub(crate) fn slots_from(&self, start: u32) -> impl Iterator<Item = u32> {
        self.entries.0.iter().enumerate().flat_map(move |(class, SizeClass { entries, .. })| {
            start.max(index_of(class, 0))..index_of(class, entries.slot_count())
        })
    }

    pub(crate) fn is_used(&self, index: u32) -> bool {
        !self.entries.get(index).is_free()
    }

    /// Returns every key in use, for consistency checks.
    pub(crate) fn indices(&self) -> impl Iterator<Item = u32> {
        self.slots_from(0).filter(|index| self.is_used(*index))
    }

    /// Panics unless every entry is either in use and found by its key, or free.
    pub(crate) fn check_invariants(&self) {
        for index in self.indices() {
            let key = self.bytes(index);
            assert!(self.lookup(key) == Some(index));
        }
        assert!(self.indices().count() == self.count);
        for (SizeClass { entries, cells }, cell_count) in self.entries.classes() {
            entries.check_invariants();
            assert!(cells.len() == entries.slot_count() as usize * cell_count);
        }
    }
}

const fn index_of(class: usize, slot: u32) -> u32 {
    (class as u32) << SLOT_BITS | slot
}

const fn class_of(index: u32) -> usize {
    (index >> SLOT_BITS) as usize
}

const fn slot_of(index: u32) -> u32 {
    index & ((1 << SLOT_BITS) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec::Vec;

    #[test]
    fn keys_of_every_size_are_stored_apart_and_slots_are_reused() {
        let mut keys = Keys::new(&[7; 16]);
        // They differ in nothing but their size, and all have the same hash.
        let all: Vec<Vec<u8>> = (1..=KEY_SIZE_BYTES_MAX).map(|size| std::vec![0; size]).collect();
        for _ in 0..3 {
            let indices: Vec<u32> = all.iter().map(|key| keys.insert(9, key)).collect();
            for (key, index) in all.iter().zip(&indices) {
                assert_eq!(keys.find(9, key), Some(*index));
                assert_eq!(keys.bytes(*index), key);
            }
            for index in indices {
                keys.remove(index);
            }
            assert_eq!(keys.count(), 0);
            assert_eq!(keys.slots_from(0).count(), KEY_SIZE_BYTES_MAX);
            keys.check_invariants();
        }
    }
}
