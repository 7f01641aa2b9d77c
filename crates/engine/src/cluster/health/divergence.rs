//! Detects nodes whose state has diverged, because of a bug or faulty memory.
//!
//! All nodes compute a checksum of their state at the same log indices and report it to each other.
//! A node stops if a majority of the voters agrees on a checksum that differs from its own. So
//! divergence never stops more than a minority, whichever node is affected.

use crate::peer::message::Checksum;
use std::collections::{BTreeMap, VecDeque};
use ticketing_raft_log::{Membership, NodeId};

/// How many checksums of each node are kept. Nodes reach an index at different times.
const CHECKSUMS_KEPT: usize = 64;

/// The latest checksums of all members, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Checksums(BTreeMap<NodeId, VecDeque<Checksum>>);

impl Checksums {
    /// Adds a node's checksum, unless one for the same or a later index is already known.
    pub(crate) fn add(&mut self, node: NodeId, checksum: Checksum) {
        let of_node = self.0.entry(node).or_default();
        if of_node.back().is_some_and(|last| last.index >= checksum.index) {
            return;
        }
        if of_node.len() == CHECKSUMS_KEPT {
            of_node.pop_front();
        }
        of_node.push_back(checksum);
    }

    pub(crate) fn latest(&self, node: NodeId) -> Option<Checksum> {
        self.0.get(&node)?.back().copied()
    }

    /// Whether a majority of the voters agrees on a checksum at `index` that differs from `node`'s.
    /// During a replacement, this takes a majority of both the old and the new voters.
    pub(crate) fn is_outvoted(&self, node: NodeId, index: u64, members: &Membership) -> bool {
        let Some(own) = self.at(node, index) else { return false };
        let agree = |voters: &[NodeId], history| {
            let same = voters.iter().filter(|voter| self.at(**voter, index) == Some(history));
            same.count() > voters.len() / 2
        };
        let others = members.voters.iter().filter_map(|voter| self.at(*voter, index));
        others.filter(|history| *history != own).any(|history| {
            agree(&members.voters, history)
                && (!members.is_joint() || agree(&members.outgoing, history))
        })
    }

    /// The members whose state differs from the node's, at the latest index for which both
    /// checksums are known.
    pub(crate) fn differing(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        self.0.keys().copied().filter(move |other| {
            let latest = self.0[other].iter().rev();
            let mut common =
                latest.filter_map(|theirs| Some((self.at(node, theirs.index)?, theirs)));
            common.next().is_some_and(|(own, theirs)| own != theirs.history)
        })
    }

    /// Forgets nodes that are no longer members.
    pub(crate) fn retain(&mut self, members: &Membership) {
        self.0.retain(|node, _| members.contains(*node));
    }

    fn at(&self, node: NodeId, index: u64) -> Option<u64> {
        let of_node = self.0.get(&node)?;
        let at = of_node.binary_search_by_key(&index, |checksum| checksum.index).ok()?;
        Some(of_node[at].history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(slot: u8) -> NodeId {
        NodeId::new(1, slot).expect("valid")
    }

    fn members(slots: &[u8], outgoing: &[u8]) -> Membership {
        let list = |slots: &[u8]| slots.iter().map(|slot| id(*slot)).collect();
        Membership { voters: list(slots), outgoing: list(outgoing), ..Membership::default() }
    }

    /// The slots that stop if each has reported this number at one index.
    fn outvoted(histories: &[u64], members: &Membership) -> Vec<u8> {
        let mut checksums = Checksums::default();
        for (slot, history) in (0..).zip(histories) {
            checksums.add(id(slot), Checksum { index: 256, history: *history });
        }
        let slots = 0..histories.len() as u8;
        slots.filter(|slot| checksums.is_outvoted(id(*slot), 256, members)).collect()
    }

    #[test]
    fn only_a_minority_is_outvoted() {
        let three = members(&[0, 1, 2], &[]);
        assert!(outvoted(&[7, 7, 7], &three).is_empty());
        assert_eq!(outvoted(&[9, 7, 7], &three), [0]);
        assert_eq!(outvoted(&[7, 7, 9], &three), [2]);
        assert!(outvoted(&[7, 8, 9], &three).is_empty());
        // The third voter has not reached the index, or is gone.
        assert!(outvoted(&[7, 9], &three).is_empty());
        let five = members(&[0, 1, 2, 3, 4], &[]);
        assert_eq!(outvoted(&[9, 7, 7, 7, 8], &five), [0, 4]);
        assert!(outvoted(&[9, 9, 7, 7, 8], &five).is_empty());
    }

    #[test]
    fn learners_have_no_vote_but_can_be_outvoted() {
        let without_last = members(&[0, 1, 2], &[]);
        assert_eq!(outvoted(&[7, 7, 9, 9, 9], &without_last), [2, 3, 4]);
        assert!(outvoted(&[7, 8, 9, 9, 9], &without_last).is_empty());
    }

    #[test]
    fn old_and_new_voters_have_to_agree_during_a_replacement() {
        let joint = members(&[0, 1, 3], &[0, 1, 2]);
        assert!(outvoted(&[9, 7, 9, 7], &joint).is_empty());
        assert_eq!(outvoted(&[7, 7, 9, 9], &joint), [2, 3]);
    }

    #[test]
    fn differences_are_found_at_the_latest_common_index() {
        let mut checksums = Checksums::default();
        for index in 1..=3 * CHECKSUMS_KEPT as u64 {
            checksums.add(id(0), Checksum { index, history: index });
            if index < 2 * CHECKSUMS_KEPT as u64 + 10 {
                checksums.add(id(1), Checksum { index, history: index });
                checksums.add(id(2), Checksum { index, history: index.min(140) });
            }
        }
        assert_eq!(checksums.differing(id(0)).collect::<Vec<_>>(), []);
        checksums.add(id(2), Checksum { index: 190, history: 1 });
        // A repeated report of an earlier checksum has no effect.
        checksums.add(id(2), Checksum { index: 150, history: 150 });
        assert_eq!(checksums.differing(id(0)).collect::<Vec<_>>(), [id(2)]);
        checksums.retain(&members(&[0, 1], &[]));
        assert_eq!(checksums.differing(id(0)).collect::<Vec<_>>(), []);
    }
}
