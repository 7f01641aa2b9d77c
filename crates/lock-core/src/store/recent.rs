//! A ring buffer that finds the most recent grants by token. Most locks are released while they are
//! still in this buffer, which usually saves hashing the key and adding the grant to the
//! [owner index](super::owners).

use alloc::boxed::Box;

use super::node::{NIL, Nodes, State};

/// Size of the ring buffer. This many grants with consecutive tokens never collide.
const GRANT_COUNT: u64 = 4_096;

#[derive(Debug)]
pub(crate) struct RecentGrants {
    /// Node indices, by token modulo [`GRANT_COUNT`]. Entries are exact for the `count` tokens
    /// starting at `oldest`. The others may be stale.
    grants: Box<[u32; GRANT_COUNT as usize]>,
    /// The first token of the range whose grants haven't been added to the owner index yet.
    oldest: u64,
    /// Number of consecutive tokens in the range that starts at `oldest`.
    count: u64,
}

impl RecentGrants {
    pub(crate) fn new() -> Self {
        Self { grants: Box::new([NIL; _]), oldest: 0, count: 0 }
    }

    /// Adds the newest grant. Calls `index` for each grant that this evicts, oldest first, so that
    /// the caller can add it to the owner index.
    #[inline(always)]
    pub(crate) fn add(&mut self, token: u64, grant: u32, mut index: impl FnMut(u32)) {
        if token.wrapping_sub(self.oldest) != self.count {
            self.drain(&mut index);
            self.oldest = token;
        }
        let before = core::mem::replace(self.slot_mut(token), grant);
        if self.count < GRANT_COUNT {
            self.count += 1;
        } else {
            self.oldest += 1;
            if before != NIL {
                index(before);
            }
        }
    }

    /// Records that a grant has ended. Returns `true` if the grant had already moved to the owner
    /// index, in which case the caller must remove it from there.
    #[inline(always)]
    pub(crate) fn remove(&mut self, token: u64) -> bool {
        let is_here = self.has(token);
        if is_here {
            *self.slot_mut(token) = NIL;
        }
        !is_here
    }

    /// Calls `index` for every grant that isn't in the owner index yet, oldest first.
    #[cold]
    pub(crate) fn drain(&mut self, mut index: impl FnMut(u32)) {
        for age in 0..core::mem::take(&mut self.count) {
            match *self.slot_mut(self.oldest + age) {
                NIL => {}
                grant => index(grant),
            }
        }
    }

    /// Whether `token` is in the range of recent grants that aren't in the owner index yet.
    pub(crate) const fn has(&self, token: u64) -> bool {
        token.wrapping_sub(self.oldest) < self.count
    }

    /// Returns the grant with this token, if the ring buffer still points to it.
    #[inline]
    pub(crate) fn find(&self, nodes: &Nodes, token: u64) -> Option<u32> {
        let grant = self.grants[(token % GRANT_COUNT) as usize];
        let node = nodes.try_get(grant)?;
        (node.number == token && node.state == State::Holding).then_some(grant)
    }

    fn slot_mut(&mut self, token: u64) -> &mut u32 {
        &mut self.grants[(token % GRANT_COUNT) as usize]
    }
}
