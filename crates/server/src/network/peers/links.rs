//! The open links to this node.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use ticketing_engine::peer::ids::Incarnation;

/// The number of open links by slot and incarnation. After a network failure a process may open a
/// new link before the end of the old one is detected, so only the end of its last link means that
/// it is gone.
#[derive(Debug, Default)]
pub(super) struct Links(Mutex<BTreeMap<(u8, Incarnation), usize>>);

impl Links {
    pub(super) fn opened(&self, slot: u8, incarnation: Incarnation) {
        *self.lock().entry((slot, incarnation)).or_default() += 1;
    }

    /// Records that a link has closed. Returns whether it was the last link from that process.
    pub(super) fn closed(&self, slot: u8, incarnation: Incarnation) -> bool {
        let mut links = self.lock();
        let count = links.get_mut(&(slot, incarnation)).expect("opened before");
        *count -= 1;
        let was_last = *count == 0;
        if was_last {
            links.remove(&(slot, incarnation));
        }
        was_last
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(u8, Incarnation), usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_link_of_a_process_counts_as_closed() {
        let links = Links::default();
        links.opened(1, Incarnation(7));
        links.opened(1, Incarnation(7));
        links.opened(1, Incarnation(8));
        assert!(!links.closed(1, Incarnation(7)));
        assert!(links.closed(1, Incarnation(8)));
        assert!(links.closed(1, Incarnation(7)));
        assert!(links.lock().is_empty());
    }
}
