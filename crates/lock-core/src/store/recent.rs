//! Where the newest grants are, by their tokens. Most locks are released soon. Such a release needs
//! no hash of its key, and such a grant never enters the index of [owners](super::owners).

use alloc::boxed::Box;

use super::node::{NIL, Nodes, State};

/// Tokens are consecutive, so this many of the newest have a place each.
const GRANT_COUNT: u64 = 4_096;

#[derive(Debug)]
pub(crate) struct RecentGrants {
    /// Exact for the tokens from `oldest` on. The others are only hints.
    grants: Box<[u32; GRANT_COUNT as usize]>,
    /// The grants from this token on are not in the index of owners.
    oldest: u64,
    /// The number of such tokens.
    count: u64,
}

impl RecentGrants {
    pub(crate) fn new() -> Self {
        Self { grants: Box::new([NIL; _]), oldest: 0, count: 0 }
    }

    /// Adds the newest grant. `index` gets those that have to make room for it, oldest first.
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

    /// Notes the end of a grant. Returns whether it is in the index of owners.
    #[inline(always)]
    pub(crate) fn remove(&mut self, token: u64) -> bool {
        let is_here = self.has(token);
        if is_here {
            *self.slot_mut(token) = NIL;
        }
        !is_here
    }

    /// Passes all grants to `index` that are not in it yet, oldest first.
    #[cold]
    pub(crate) fn drain(&mut self, mut index: impl FnMut(u32)) {
        for age in 0..core::mem::take(&mut self.count) {
            match *self.slot_mut(self.oldest + age) {
                NIL => {}
                grant => index(grant),
            }
        }
    }

    /// Whether the grant with this token is known only here.
    pub(crate) const fn has(&self, token: u64) -> bool {
        token.wrapping_sub(self.oldest) < self.count
    }

    /// Returns the grant with this token, if it is known here.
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
