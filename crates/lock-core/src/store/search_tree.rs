//! A search tree over waiters, ordered by enqueue time (`since`).
//!
//! The tree is a treap: each parent has a higher priority than its children. The priority is a
//! keyed hash of the waiter's arrival number, so the expected depth is logarithmic whatever order
//! clients add waiters in. The tree is stored in spare fields of proxy and link nodes. There is no
//! root pointer: the root is found by walking up from any node.
//!
//! A tree from a library would need extra memory for each waiter.

use super::node::{NIL, Nodes, Side};

/// The multiplier of the priority hash: 2^64 divided by the golden ratio. It is odd, and its bits
/// are evenly spread.
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// Operations on the per-queue search trees. Holds only the secret key for their priorities.
#[derive(Debug)]
pub(crate) struct SearchTrees {
    key: u64,
}

/// The insertion point for a new node: after all nodes with the same or an earlier enqueue time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gap {
    parent: u32,
    side: Side,
    /// The node before the gap, or [`NIL`].
    pub(crate) before: u32,
    /// Whether the gap is after the last node of the tree.
    pub(crate) is_at_end: bool,
}

impl Gap {
    /// Returns the insertion point after `last`, the last node of a tree.
    pub(crate) const fn behind_last(last: u32) -> Self {
        Self { parent: last, side: Side::Right, before: last, is_at_end: true }
    }
}

impl SearchTrees {
    pub(crate) fn new(hash_seed: &[u8; 16]) -> Self {
        let seed = u128::from_ne_bytes(*hash_seed);
        Self { key: seed as u64 ^ (seed >> 64) as u64 }
    }

    /// Finds the insertion point for `since` in the tree that contains the node `any`. If that node
    /// isn't in a tree yet, it becomes the root of a new one.
    pub(crate) fn find_gap(nodes: &mut Nodes, any: u32, since: u64) -> Gap {
        if !nodes.get(any).is_in_tree() {
            nodes.get_mut(any).set_parent(any);
        }
        let mut at = root(nodes, any);
        let mut gap = Gap::behind_last(NIL);
        while at != NIL {
            let node = nodes.get(at);
            gap = if since < node.since() {
                Gap { parent: at, side: Side::Left, before: gap.before, is_at_end: false }
            } else {
                Gap { parent: at, side: Side::Right, before: at, is_at_end: gap.is_at_end }
            };
            at = node.child(gap.side);
        }
        gap
    }

    /// Adds a node that has never been in a tree.
    pub(crate) fn insert(&self, nodes: &mut Nodes, gap: Gap, index: u32) {
        set_child(nodes, gap.parent, gap.side, index);
        let priority = self.priority(nodes, index);
        // The root is its own parent, so the loop ends there at the latest.
        while priority > self.priority(nodes, nodes.get(index).parent()) {
            rotate_up(nodes, index);
        }
    }

    /// Takes a node out of its tree, before it is freed or granted.
    pub(crate) fn remove(&self, nodes: &mut Nodes, index: u32) {
        loop {
            let node = nodes.get(index);
            match (node.child(Side::Left), node.child(Side::Right)) {
                (NIL, only) | (only, NIL) => {
                    replace(nodes, index, only);
                    // Mark the node as detached, because link nodes live on after a grant.
                    return nodes.get_mut(index).set_parent(NIL);
                }
                (left, right) if self.priority(nodes, left) > self.priority(nodes, right) => {
                    rotate_up(nodes, left);
                }
                (_, right) => rotate_up(nodes, right),
            }
        }
    }

    /// Repairs a node's search tree, if it is in one, after the node has moved to another slot.
    pub(crate) fn node_moved(nodes: &mut Nodes, from: u32, to: u32) {
        match nodes.get(to).parent() {
            NIL => return,
            parent if parent == from => nodes.get_mut(to).set_parent(to),
            parent => set_child(nodes, parent, side_of(nodes, parent, from), to),
        }
        for side in [Side::Left, Side::Right] {
            set_child(nodes, to, side, nodes.get(to).child(side));
        }
    }

    fn priority(&self, nodes: &Nodes, index: u32) -> u64 {
        let mix = |value: u64| (value ^ value >> 32).wrapping_mul(MULTIPLIER);
        mix(mix(mix(self.key ^ nodes.get(nodes.request_of(index)).number)))
    }

    /// Panics unless the tree that contains the node `any` is consistent. Visits its nodes in
    /// order.
    pub(crate) fn check_invariants(&self, nodes: &Nodes, any: u32, visit: &mut impl FnMut(u32)) {
        self.check_subtree(nodes, root(nodes, any), visit);
    }

    fn check_subtree(&self, nodes: &Nodes, index: u32, visit: &mut impl FnMut(u32)) {
        for side in [Side::Left, Side::Right] {
            if side == Side::Right {
                visit(index);
            }
            let child = nodes.get(index).child(side);
            if child != NIL {
                assert!(nodes.get(child).parent() == index);
                assert!(self.priority(nodes, child) < self.priority(nodes, index));
                self.check_subtree(nodes, child, visit);
            }
        }
    }
}

fn root(nodes: &Nodes, mut index: u32) -> u32 {
    while nodes.get(index).parent() != index {
        index = nodes.get(index).parent();
    }
    index
}

fn side_of(nodes: &Nodes, parent: u32, child: u32) -> Side {
    if nodes.get(parent).child(Side::Left) == child { Side::Left } else { Side::Right }
}

fn set_child(nodes: &mut Nodes, parent: u32, side: Side, child: u32) {
    nodes.get_mut(parent).set_child(side, child);
    if child != NIL {
        nodes.get_mut(child).set_parent(parent);
    }
}

/// Puts the subtree `new`, which may be [`NIL`], in the position of `old`.
fn replace(nodes: &mut Nodes, old: u32, new: u32) {
    let parent = nodes.get(old).parent();
    if parent != old {
        set_child(nodes, parent, side_of(nodes, parent, old), new);
    } else if new != NIL {
        nodes.get_mut(new).set_parent(new);
    }
}

/// Rotates a node above its parent, preserving the sort order.
fn rotate_up(nodes: &mut Nodes, index: u32) {
    let parent = nodes.get(index).parent();
    let side = side_of(nodes, parent, index);
    let inner = nodes.get(index).child(side.other());
    replace(nodes, parent, index);
    set_child(nodes, parent, side, inner);
    set_child(nodes, index, side.other(), parent);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Owner, SessionId};
    use crate::store::node::Node;

    const NODE_COUNT: u64 = 1 << 14;

    fn depth(nodes: &Nodes, index: u32) -> u32 {
        let below = |side| depth(nodes, nodes.get(index).child(side));
        if index == NIL { 0 } else { 1 + below(Side::Left).max(below(Side::Right)) }
    }

    #[test]
    fn the_depth_is_logarithmic_in_any_order() {
        let rising = |number| number;
        let falling = |number| NODE_COUNT - number;
        let inward = |number| if number % 2 == 0 { number } else { 2 * NODE_COUNT - number };
        let orders: [fn(u64) -> u64; 4] = [rising, falling, inward, |_| 7];
        for (seed, order) in (0..).zip(orders) {
            let (trees, mut nodes) = (SearchTrees { key: seed }, Nodes::new());
            let owner = Owner { session: SessionId::new(0, 0), request_id: 1 };
            let waiter = nodes.insert(Node::request(owner, 1, 1, 1, 0));
            let first = nodes.insert_proxy(waiter, order(0));
            for arrival in 1..NODE_COUNT {
                let since = order(arrival);
                nodes.get_mut(waiter).number = arrival;
                let gap = SearchTrees::find_gap(&mut nodes, first, since);
                let proxy = nodes.insert_proxy(waiter, since);
                trees.insert(&mut nodes, gap, proxy);
            }
            let depth = depth(&nodes, root(&nodes, first));
            assert!((15..=3 * NODE_COUNT.ilog2()).contains(&depth), "order {seed}: {depth}");
        }
    }
}
