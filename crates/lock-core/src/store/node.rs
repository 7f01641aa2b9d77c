//! The nodes that store requests. They live in one pool and form intrusive lists called *rings*.
//!
//! A request keeps its node until it ends, though compaction may move it. The node of a single-key
//! request is itself a member of that key's queue. A multi-key request (a *set*) has an extra node
//! per key, a *link*, which represents it in that key's queue. Rings are circular and doubly
//! linked, so the index of the first member is enough to reach both ends.
//!
//! Each waiter also has a [*proxy*](State::Proxy) node. Proxies and links have no timer, so they
//! reuse the timer's fields for the waiter's enqueue time and for their children in a
//! [search tree](super::search_tree).

use super::pool::{Neighbours as Ring, Pool, Slot};
use crate::command::Owner;
use crate::time::{Instant, SECOND_NANOSECONDS, lease_nanoseconds};

pub(crate) use super::pool::NIL;

/// Selects the ring that forms a key's queue: the holder, then the waiters.
pub(crate) const QUEUE: usize = 0;
/// Selects the ring of timers with the same duration. Waiters, long holds and other grants have
/// separate rings.
pub(crate) const TIMER: usize = 1;
/// Selects the ring of a session's waiters, or of one bucket of [`Owners`](super::owners::Owners).
pub(crate) const OWNER: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum State {
    Free,
    /// Represents a multi-key request in the queue of one of its keys.
    Link,
    /// Represents a waiter in the owner index, because the waiter's own [`OWNER`] ring is taken by
    /// its session's list. The proxy's `key` is the index of the waiter.
    Proxy,
    /// Waits in the queue of each of its keys.
    Waiting,
    /// Like `Waiting`, but about to be dropped: it must not be granted.
    Dropping,
    Holding,
}

const NO_RING: Ring = Ring { prev: NIL, next: NIL };

/// Which child of a node in a search tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Left,
    Right,
}

impl Side {
    pub(crate) const fn other(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }
}

/// A 64-byte pool entry: either a request or one of its auxiliary nodes. See [`State`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node {
    /// The arrival number of a waiter or its proxy, or the token of a grant. A link node stores its
    /// search tree parent here.
    pub(crate) number: u64,
    pub(crate) owner: Owner,
    /// When the wait or lease ends, on the local clock. Proxy and link nodes store the waiter's
    /// enqueue time here instead.
    pub(crate) deadline: Instant,
    /// The node's neighbours in the [`QUEUE`], [`TIMER`] and [`OWNER`] rings. Link and proxy nodes
    /// reuse the entries that they don't need:
    ///
    /// - A link stores its request in `OWNER`'s `prev`, and the request's next link in `next`.
    /// - A proxy stores its search tree parent in `QUEUE`'s `prev`, and the next proxy in its
    ///   bucket of the arrival index in `next`.
    /// - Both store their search tree children in `TIMER`.
    rings: [Ring; 3],
    /// The index of the key. A multi-key request stores the index of its first link node here, and
    /// a proxy that of its waiter.
    pub(crate) key: u32,
    pub(crate) lease_seconds: u8,
    /// The requested wait. Once granted, this is reused as a flag: 1 for a long hold, otherwise 0.
    pub(crate) wait_seconds: u8,
    pub(crate) key_count: u8,
    pub(crate) state: State,
}

const _: () = assert!(size_of::<Node>() == 64);

impl Node {
    /// Creates a request node that isn't linked into any list yet.
    pub(crate) const fn request(
        owner: Owner,
        wait_seconds: u8,
        lease_seconds: u8,
        key_count: u8,
        key: u32,
    ) -> Self {
        Self {
            number: 0,
            owner,
            deadline: Instant::from_nanos(0),
            rings: [NO_RING; 3],
            key,
            lease_seconds,
            wait_seconds,
            key_count,
            state: State::Waiting,
        }
    }

    /// Whether this node is a grant that has been renewed.
    pub(crate) const fn is_long_hold(&self) -> bool {
        matches!(self.state, State::Holding) && self.wait_seconds > 0
    }

    pub(crate) const fn set_long_hold(&mut self, is_long_hold: bool) {
        self.wait_seconds = is_long_hold as u8;
    }

    /// The time since a grant's lease began. `now` must not be before the table's clock.
    pub(crate) const fn lease_age_nanoseconds(&self, now: Instant) -> u64 {
        self.age(lease_nanoseconds(self.lease_seconds), now)
    }

    /// Returns how long a waiter has been queued. `now` must not be before the table's clock.
    pub(crate) const fn waited_nanoseconds(&self, now: Instant) -> u64 {
        self.age(self.wait_seconds as u64 * SECOND_NANOSECONDS, now)
    }

    /// Returns the nanoseconds since the node's timer started. The start isn't stored, because it
    /// can be computed from the deadline and the timer's length.
    const fn age(&self, length_nanoseconds: u64, now: Instant) -> u64 {
        now.as_nanos().wrapping_add(length_nanoseconds).wrapping_sub(self.deadline.as_nanos())
    }
}

impl Slot for Node {
    fn is_free(&self) -> bool {
        self.state == State::Free
    }

    fn set_free(&mut self) {
        self.state = State::Free;
    }

    fn free_neighbours(&mut self) -> &mut Ring {
        &mut self.rings[QUEUE]
    }
}

/// Accessors for the fields that proxy and link nodes reuse for other purposes.
impl Node {
    pub(crate) const fn next_in_bucket(&self) -> u32 {
        self.rings[QUEUE].next
    }

    pub(crate) const fn next_in_bucket_mut(&mut self) -> &mut u32 {
        &mut self.rings[QUEUE].next
    }

    pub(crate) const fn since(&self) -> u64 {
        self.deadline.as_nanos()
    }

    pub(crate) const fn is_in_tree(&self) -> bool {
        self.parent() != NIL
    }

    /// Returns the search tree parent of a proxy or link node, or [`NIL`] if it isn't in a tree.
    /// The root is its own parent.
    pub(crate) const fn parent(&self) -> u32 {
        if matches!(self.state, State::Link) { self.number as u32 } else { self.rings[QUEUE].prev }
    }

    pub(crate) const fn set_parent(&mut self, parent: u32) {
        if matches!(self.state, State::Link) {
            self.number = parent as u64;
        } else {
            self.rings[QUEUE].prev = parent;
        }
    }

    pub(crate) const fn child(&self, side: Side) -> u32 {
        match side {
            Side::Left => self.rings[TIMER].prev,
            Side::Right => self.rings[TIMER].next,
        }
    }

    pub(crate) const fn set_child(&mut self, side: Side, child: u32) {
        match side {
            Side::Left => self.rings[TIMER].prev = child,
            Side::Right => self.rings[TIMER].next = child,
        }
    }
}

/// The pool of all nodes, with operations on the circular lists (rings) that they form.
pub(crate) type Nodes = Pool<Node>;

impl Nodes {
    /// Creates the link node that will represent the multi-key request `set` in the queue of `key`.
    /// `previous` is the request's previous link, or [`NIL`] for the first.
    pub(crate) fn insert_link(&mut self, set: u32, previous: u32, key: u32) -> u32 {
        let mut node = Node::request(self.get(set).owner, 0, 0, 0, key);
        node.state = State::Link;
        node.rings[OWNER].prev = set;
        node.set_parent(NIL);
        let link = self.insert(node);
        if previous == NIL {
            self.get_mut(set).key = link;
        } else {
            self.get_mut(previous).rings[OWNER].next = link;
        }
        link
    }

    /// Creates the proxy node that will represent `waiter` in the indexes.
    pub(crate) fn insert_proxy(&mut self, waiter: u32, since: u64) -> u32 {
        let Node { owner, number, .. } = *self.get(waiter);
        let mut node = Node::request(owner, 0, 0, 0, waiter);
        node.state = State::Proxy;
        node.number = number;
        node.deadline = Instant::from_nanos(since);
        self.insert(node)
    }

    /// Stores the enqueue time in each link node of a multi-key request.
    pub(crate) fn set_since_of_links(&mut self, set: u32, since: u64) {
        let mut link = self.get(set).key;
        while link != NIL {
            self.get_mut(link).deadline = Instant::from_nanos(since);
            link = self.next_link(link);
        }
    }

    /// Returns the node that represents a request in its first key's queue. For a single-key
    /// request, that is the request's own node.
    pub(crate) fn first_link(&self, request: u32) -> u32 {
        let node = self.get(request);
        if node.key_count == 1 { request } else { node.key }
    }

    /// Returns the node that represents the same request in its next key's queue, or [`NIL`].
    pub(crate) fn next_link(&self, link: u32) -> u32 {
        let node = self.get(link);
        if node.state == State::Link { node.rings[OWNER].next } else { NIL }
    }

    /// Returns the nodes that represent a request in the queues of its keys, in key order.
    pub(crate) fn links(&self, request: u32) -> impl Iterator<Item = u32> {
        let next = |link: &u32| Some(self.next_link(*link)).filter(|next| *next != NIL);
        core::iter::successors(Some(self.first_link(request)), next)
    }

    /// Returns the request that a queue member belongs to.
    pub(crate) fn request_of(&self, link: u32) -> u32 {
        let node = self.get(link);
        if node.state == State::Link { node.rings[OWNER].prev } else { link }
    }

    /// Returns the request that a queue member belongs to, if the request has been granted.
    pub(crate) fn as_grant(&self, link: u32) -> Option<u32> {
        let request = self.request_of(link);
        (self.get(request).state == State::Holding).then_some(request)
    }

    /// Appends a node to the ring that starts at `*first`.
    #[inline(always)]
    pub(crate) fn push_back<const RING: usize>(&mut self, first: &mut u32, index: u32) {
        if *first == NIL {
            *first = index;
            self.get_mut(index).rings[RING] = Ring { prev: index, next: index };
            return;
        }
        let head = &mut self.get_mut(*first).rings[RING];
        let last = core::mem::replace(&mut head.prev, index);
        self.get_mut(last).rings[RING].next = index;
        self.get_mut(index).rings[RING] = Ring { prev: last, next: *first };
    }

    /// Inserts the node `index` directly before the node `behind`, which must be in the ring that
    /// starts at `*first`.
    pub(crate) fn insert_before<const RING: usize>(
        &mut self,
        first: &mut u32,
        behind: u32,
        index: u32,
    ) {
        self.push_back::<RING>(&mut { behind }, index);
        if *first == behind {
            *first = index;
        }
    }

    /// Removes a node from the ring that starts at `*first`.
    #[inline(always)]
    pub(crate) fn unlink<const RING: usize>(&mut self, first: &mut u32, index: u32) {
        let Ring { prev, next } = self.get(index).rings[RING];
        if *first == index {
            if next == index {
                *first = NIL;
                return;
            }
            *first = next;
        }
        let before = &mut self.get_mut(prev).rings[RING];
        assert!(before.next == index);
        before.next = next;
        let after = &mut self.get_mut(next).rings[RING];
        assert!(after.prev == index);
        after.prev = prev;
    }

    /// Repairs the ring that starts at `*first` after a member has moved to another pool slot.
    pub(crate) fn relink<const RING: usize>(&mut self, first: &mut u32, from: u32, to: u32) {
        let moved = |index| if index == from { to } else { index };
        let Ring { prev, next } = self.get(to).rings[RING];
        self.get_mut(moved(prev)).rings[RING].next = to;
        self.get_mut(moved(next)).rings[RING].prev = to;
        *first = moved(*first);
    }

    /// Points the link nodes of a multi-key request at `set`, the slot that it has moved to.
    pub(crate) fn key_set_moved(&mut self, set: u32) {
        let mut link = self.get(set).key;
        while link != NIL {
            self.get_mut(link).rings[OWNER].prev = set;
            link = self.next_link(link);
        }
    }

    /// Repairs a multi-key request's list of link nodes after one has moved to another slot.
    pub(crate) fn link_moved(&mut self, from: u32, to: u32) {
        let mut link = &mut self.get_mut(self.request_of(to)).key;
        while *link != from {
            let index = *link;
            link = &mut self.get_mut(index).rings[OWNER].next;
        }
        *link = to;
    }

    /// Updates the key index in each member of the queue at `first`, after the key has moved.
    pub(crate) fn set_key_of_queue(&mut self, first: u32, key: u32) {
        let mut member = first;
        while member != NIL {
            self.get_mut(member).key = key;
            member = self.next::<QUEUE>(first, member);
        }
    }

    /// Returns the member after `index`, or [`NIL`] at the end.
    pub(crate) fn next<const RING: usize>(&self, first: u32, index: u32) -> u32 {
        let next = self.get(index).rings[RING].next;
        if next == first { NIL } else { next }
    }

    /// Returns the member before `index`, or [`NIL`] at the start.
    pub(crate) fn previous<const RING: usize>(&self, first: u32, index: u32) -> u32 {
        if index == first { NIL } else { self.get(index).rings[RING].prev }
    }

    /// Returns the last member, or [`NIL`] if the ring is empty.
    pub(crate) fn last<const RING: usize>(&self, first: u32) -> u32 {
        if first == NIL { NIL } else { self.get(first).rings[RING].prev }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SessionId;
    use std::vec::Vec;

    fn node() -> Node {
        Node::request(Owner { session: SessionId::new(0, 0), request_id: 1 }, 1, 1, 1, 0)
    }

    fn members(nodes: &Nodes, first: u32) -> Vec<u32> {
        let mut found = Vec::new();
        let mut at = first;
        while at != NIL {
            found.push(at);
            at = nodes.next::<QUEUE>(first, at);
        }
        found
    }

    #[test]
    fn removing_any_member_keeps_the_order_of_a_ring() {
        for gone in 0..3_u32 {
            let mut nodes = Nodes::new();
            let mut first = NIL;
            for _ in 0..3 {
                let index = nodes.insert(node());
                nodes.push_back::<QUEUE>(&mut first, index);
            }
            nodes.unlink::<QUEUE>(&mut first, gone);
            let rest: Vec<u32> = (0..3).filter(|index| *index != gone).collect();
            assert_eq!(members(&nodes, first), rest);
            assert_eq!(nodes.last::<QUEUE>(first), rest[1]);
            assert_eq!(nodes.previous::<QUEUE>(first, rest[1]), rest[0]);
            assert_eq!(nodes.previous::<QUEUE>(first, rest[0]), NIL);
        }
    }

    #[test]
    fn removing_the_only_member_empties_a_ring() {
        let mut nodes = Nodes::new();
        let mut first = NIL;
        let index = nodes.insert(node());
        nodes.push_back::<QUEUE>(&mut first, index);
        nodes.unlink::<QUEUE>(&mut first, index);
        assert_eq!(first, NIL);
    }

    #[test]
    fn freed_nodes_are_reused_before_the_pool_grows() {
        let mut nodes = Nodes::new();
        let first = nodes.insert(node());
        let second = nodes.insert(node());
        nodes.remove(first);
        nodes.remove(second);
        assert_eq!(nodes.insert(node()), second);
        assert_eq!(nodes.insert(node()), first);
        assert_eq!((nodes.count(), nodes.slot_count()), (2, 2));
    }
}
