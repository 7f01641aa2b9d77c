//! A queue that serves source addresses round-robin, and each source's items in order. Even a
//! source with a thousand items queued gets only one turn per round.

use super::source::Source;
use std::collections::BTreeMap;

#[derive(Debug)]
pub(crate) struct FairQueue<T> {
    items: BTreeMap<Turn, (Source, T)>,
    backlogs: BTreeMap<Source, Backlog>,
    /// The round of the item that was taken last.
    round: u64,
    last_number: u64,
}

/// An item's position in the queue. Each source has at most one item per round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Turn {
    round: u64,
    number: u64,
}

/// How many items a source has queued, and the round of the last one that it pushed.
#[derive(Debug)]
struct Backlog {
    count: usize,
    last_round: u64,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self { items: BTreeMap::new(), backlogs: BTreeMap::new(), round: 0, last_number: 0 }
    }
}

impl<T> FairQueue<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub(crate) fn push(&mut self, source: Source, item: T) -> Turn {
        let backlog =
            self.backlogs.entry(source).or_insert(Backlog { count: 0, last_round: self.round });
        backlog.count += 1;
        backlog.last_round = backlog.last_round.max(self.round) + 1;
        self.last_number += 1;
        let turn = Turn { round: backlog.last_round, number: self.last_number };
        self.items.insert(turn, (source, item));
        turn
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        let turn = *self.items.first_key_value()?.0;
        self.round = turn.round;
        self.remove(turn)
    }

    /// Removes an item. Returns `None` if it has already left the queue.
    pub(crate) fn remove(&mut self, turn: Turn) -> Option<T> {
        let (source, item) = self.items.remove(&turn)?;
        let backlog = self.backlogs.get_mut(&source).expect("it has this item");
        backlog.count -= 1;
        if backlog.count == 0 {
            self.backlogs.remove(&source);
        }
        Some(item)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;

    fn source(number: u8) -> Source {
        SocketAddr::from(([192, 0, 2, number], 1)).into()
    }

    fn rest(queue: &mut FairQueue<&'static str>) -> Vec<&'static str> {
        std::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn sources_take_turns_and_keep_their_order() {
        let mut queue = FairQueue::default();
        for item in ["a1", "a2", "a3", "a4"] {
            queue.push(source(1), item);
        }
        assert_eq!(queue.pop(), Some("a1"));
        for (number, item) in [(2, "b1"), (2, "b2"), (3, "c1")] {
            queue.push(source(number), item);
        }
        assert_eq!(rest(&mut queue), ["a2", "b1", "c1", "a3", "b2", "a4"]);
        assert!(queue.backlogs.is_empty());
    }

    #[test]
    fn a_source_that_always_has_one_item_does_not_starve_others() {
        let mut queue = FairQueue::default();
        for item in ["a1", "a2", "a3"] {
            queue.push(source(1), item);
        }
        let mut taken = Vec::new();
        for item in ["b1", "b2", "b3"] {
            queue.push(source(2), item);
            taken.extend([queue.pop(), queue.pop()].into_iter().flatten());
        }
        assert_eq!(taken, ["a1", "b1", "a2", "b2", "a3", "b3"]);
    }

    #[test]
    fn removing_items_gains_no_turns() {
        let mut queue = FairQueue::default();
        queue.push(source(1), "a1");
        let second = queue.push(source(1), "a2");
        queue.push(source(2), "b1");
        queue.push(source(2), "b2");
        assert_eq!(queue.remove(second), Some("a2"));
        assert_eq!(queue.remove(second), None);
        queue.push(source(1), "a3");
        assert_eq!(rest(&mut queue), ["a1", "b1", "b2", "a3"]);
        assert!(queue.backlogs.is_empty());
    }
}
