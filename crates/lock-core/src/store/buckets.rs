//! The bucket array of an intrusive hash table, whose members are chained through their own fields.
//!
//! The table uses linear hashing: it grows by splitting one bucket at a time, and shrinks by
//! merging them back. This spreads the work of rehashing over many requests. A bucket costs
//! 4 bytes.
//!
//! We don't use a library's hash table, because a request would sometimes wait for a whole rehash.

use alloc::vec;
use alloc::vec::Vec;
use core::hint::select_unpredictable;

use super::growth::make_room;
use super::pool::NIL;

const BUCKET_COUNT_MIN: usize = 16;
/// Buckets per member in a small table. The extra buckets keep chains short, and the array is still
/// small enough to stay in the CPU cache between batches of requests.
const SPARSE_BUCKETS_PER_MEMBER: usize = 2;
/// Above this number of buckets, the table only uses one bucket per member.
const SPARSE_BUCKET_COUNT_MAX: usize = 1 << 12;

#[derive(Debug)]
pub(crate) struct Buckets {
    /// The first member of each bucket.
    firsts: Vec<u32>,
    /// Selects the bits of a hash that determine its bucket.
    mask: usize,
}

impl Buckets {
    pub(crate) fn new() -> Self {
        Self { firsts: vec![NIL; BUCKET_COUNT_MIN], mask: BUCKET_COUNT_MIN - 1 }
    }

    pub(crate) const fn size_bytes(&self) -> usize {
        self.firsts.capacity() * size_of::<u32>()
    }

    /// Returns the first member of the bucket for this hash, or [`NIL`] if the bucket is empty.
    #[inline]
    pub(crate) fn first(&self, hash: u32) -> u32 {
        self.firsts[self.bucket_index(hash)]
    }

    #[inline]
    pub(crate) fn first_mut(&mut self, hash: u32) -> &mut u32 {
        let index = self.bucket_index(hash);
        &mut self.firsts[index]
    }

    /// Returns the first members of all buckets.
    pub(crate) fn firsts(&self) -> &[u32] {
        &self.firsts
    }

    /// Allocates all buckets for `member_count` members up front, if `bytes_left` allows it. The
    /// table must be empty.
    pub(crate) fn presize(&mut self, member_count: usize, bytes_left: &mut usize) {
        let more = bucket_count_for(member_count).saturating_sub(self.firsts.len());
        if make_room(&mut self.firsts, more, bytes_left) >= more {
            self.resize(self.firsts.len() + more);
        }
    }

    /// Adds buckets until there are enough for `member_count` members, as far as `bytes_left`
    /// allows. Having too few only slows down lookups. For each bucket that is split, `rehash`
    /// receives the head of its detached chain, and must reinsert every member.
    pub(crate) fn grow(
        &mut self,
        member_count: usize,
        bytes_left: &mut usize,
        mut rehash: impl FnMut(&mut Self, u32),
    ) {
        let more = bucket_count_for(member_count).saturating_sub(self.firsts.len());
        for _ in 0..more.min(make_room(&mut self.firsts, more, bytes_left)) {
            let count = self.firsts.len();
            // The bucket to split has the new bucket's index without the highest bit.
            let old = count & !(1 << count.ilog2());
            let first = core::mem::replace(&mut self.firsts[old], NIL);
            self.resize(count + 1);
            rehash(self, first);
        }
    }

    /// Removes and frees up to `count_max` buckets that aren't needed for `member_count` members.
    /// Returns whether any surplus buckets remain.
    pub(crate) fn shrink(
        &mut self,
        member_count: usize,
        count_max: usize,
        mut rehash: impl FnMut(&mut Self, u32),
    ) -> bool {
        let excess = self.firsts.len().saturating_sub(bucket_count_for(member_count));
        for _ in 0..excess.min(count_max) {
            let last = self.firsts.len() - 1;
            let first = self.firsts[last];
            self.resize(last);
            rehash(self, first);
        }
        self.firsts.shrink_to_fit();
        excess > count_max
    }

    fn resize(&mut self, count: usize) {
        self.firsts.resize(count, NIL);
        self.mask = count.next_power_of_two() - 1;
    }

    #[inline]
    fn bucket_index(&self, hash: u32) -> usize {
        let index = hash as usize & self.mask;
        select_unpredictable(index < self.firsts.len(), index, index & self.mask >> 1)
    }
}

fn bucket_count_for(member_count: usize) -> usize {
    let sparse = member_count.saturating_mul(SPARSE_BUCKETS_PER_MEMBER);
    member_count.max(sparse.clamp(BUCKET_COUNT_MIN, SPARSE_BUCKET_COUNT_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBER_COUNT: u32 = 50_000;

    /// Members that are their own hashes, and how often they were sorted.
    struct Chains {
        next: Vec<u32>,
        sorted_count: usize,
    }

    impl Chains {
        fn rehash(&mut self, buckets: &mut Buckets, mut member: u32) {
            while member != NIL {
                let before = core::mem::replace(buckets.first_mut(member), member);
                member = core::mem::replace(&mut self.next[member as usize], before);
                self.sorted_count += 1;
            }
        }

        fn has(&self, buckets: &Buckets, member: u32) -> bool {
            let next = |at: &u32| self.next.get(*at as usize).copied();
            core::iter::successors(Some(buckets.first(member)), next).any(|at| at == member)
        }
    }

    #[test]
    fn each_step_of_growing_and_shrinking_sorts_few_members_and_loses_none() {
        let mut buckets = Buckets::new();
        let mut chains = Chains { next: vec![NIL; MEMBER_COUNT as usize], sorted_count: 0 };
        for member in 0..MEMBER_COUNT {
            chains.sorted_count = 0;
            let count = member as usize + 1;
            buckets
                .grow(count, &mut { usize::MAX }, |buckets, first| chains.rehash(buckets, first));
            assert!(chains.sorted_count <= 2 * SPARSE_BUCKETS_PER_MEMBER);
            chains.rehash(&mut buckets, member);
        }
        assert_eq!(buckets.firsts.len(), MEMBER_COUNT as usize);
        assert!((0..MEMBER_COUNT).all(|member| chains.has(&buckets, member)));
        while buckets.shrink(20_000, 100, |buckets, first| chains.rehash(buckets, first)) {
            assert!(core::mem::take(&mut chains.sorted_count) <= 220);
        }
        assert_eq!(buckets.size_bytes(), 20_000 * size_of::<u32>());
        assert!((0..MEMBER_COUNT).all(|member| chains.has(&buckets, member)));
    }

    #[test]
    fn without_memory_the_buckets_stay_as_they_are() {
        let mut buckets = Buckets::new();
        buckets.grow(1_000, &mut 100, |_, _| panic!("no bucket was added"));
        buckets.presize(1_000, &mut 100);
        assert_eq!(buckets.firsts.len(), BUCKET_COUNT_MIN);
    }
}
