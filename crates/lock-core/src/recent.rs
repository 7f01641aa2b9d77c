//! Where the newest grants are, by their tokens. Most locks are released soon, and such a release
//! needs no hash of its key.

use alloc::boxed::Box;

use crate::node::{NIL, Nodes, State};

/// Tokens are consecutive, so this many of the newest have a place each.
const GRANT_COUNT: usize = 4_096;

/// The indices are only hints: they stay when a grant ends or moves.
#[derive(Debug)]
pub(crate) struct RecentGrants(Box<[u32; GRANT_COUNT]>);

impl RecentGrants {
    pub(crate) fn new() -> Self {
        Self(Box::new([NIL; GRANT_COUNT]))
    }

    pub(crate) fn note(&mut self, token: u64, grant: u32) {
        self.0[token as usize % GRANT_COUNT] = grant;
    }

    /// Returns the grant with this token, if it is known here.
    pub(crate) fn find(&self, nodes: &Nodes, token: u64) -> Option<u32> {
        let grant = self.0[token as usize % GRANT_COUNT];
        let node = nodes.try_get(grant)?;
        (node.number == token && node.state == State::Holding).then_some(grant)
    }
}
