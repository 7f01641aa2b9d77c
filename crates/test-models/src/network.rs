//! Virtual time, and a network of ordered links. Both are driven by one seed.

/// A seeded random number generator.
pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0xD134_2543_DE82_EF95).wrapping_add(1))
    }

    pub fn number(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }

    /// Returns a number less than `limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        (self.number() >> 16) % limit.max(1)
    }

    /// Returns true with a probability of one in `count`.
    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }
}

/// The state of one direction between two slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkState {
    Up,
    /// Messages are lost without any notification.
    Silent,
}

#[derive(Clone, Copy)]
struct Link {
    state: LinkState,
    /// Identifies the connection. Messages of earlier ones are lost.
    epoch: u64,
    /// Keeps messages in order, as TCP does.
    last_arrival: u64,
    /// Added to each delay, so that messages on different links overtake one another.
    slowness: u64,
}

/// A queue of future events, ordered by time in microseconds.
pub struct World<E> {
    pub now: u64,
    pub random: Random,
    /// The next event is the last. There are few, and most new ones are due soon, so a list is
    /// faster than a tree.
    queue: Vec<(u64, E)>,
    links: Vec<Vec<Link>>,
    /// The time that every message takes at least.
    pub distance: u64,
    /// By slot: what each message from or to that slot takes in addition.
    pub remoteness: Vec<u64>,
}

impl<E> World<E> {
    pub fn new(seed: u64, slot_count: usize) -> Self {
        let link = Link { state: LinkState::Up, epoch: 0, last_arrival: 0, slowness: 0 };
        Self {
            now: 0,
            random: Random::new(seed),
            queue: Vec::new(),
            distance: 0,
            remoteness: vec![0; slot_count],
            links: vec![vec![link; slot_count]; slot_count],
        }
    }

    pub fn at(&mut self, time: u64, event: E) {
        // Events of the same time keep their order.
        let mut later = &self.queue[..];
        while let [rest @ .., (last, _)] = later
            && *last <= time
        {
            later = rest;
        }
        self.queue.insert(later.len(), (time, event));
    }

    pub fn after(&mut self, delay: u64, event: E) {
        self.at(self.now + delay, event);
    }

    /// Returns the next event before `end`.
    pub fn next(&mut self, end: u64) -> Option<E> {
        let time = self.queue.last()?.0;
        if time >= end {
            self.now = end;
            return None;
        }
        self.now = time;
        self.queue.pop().map(|(_, event)| event)
    }

    /// Sends a message. `event` gets the epoch of the link.
    pub fn send(&mut self, from: u8, to: u8, event: impl FnOnce(u64) -> E) {
        let jitter = self.random.below(800) + if self.random.one_in(200) { 20_000 } else { 100 };
        let now = self.now;
        let link = &mut self.links[usize::from(from)][usize::from(to)];
        if link.state == LinkState::Silent {
            return;
        }
        let remoteness = self.remoteness[usize::from(from)] + self.remoteness[usize::from(to)];
        let time = self.distance + remoteness + jitter + link.slowness;
        let arrival = (now + time).max(link.last_arrival + 1);
        link.last_arrival = arrival;
        let event = event(link.epoch);
        self.at(arrival, event);
    }

    /// Delays everything on a link until then, as a lost packet does.
    pub fn stall(&mut self, from: u8, to: u8, time: u64) {
        let link = &mut self.links[usize::from(from)][usize::from(to)];
        link.last_arrival = link.last_arrival.max(self.now + time);
    }

    /// Whether a message that was sent in this epoch can be delivered now.
    pub fn arrives(&self, from: u8, to: u8, epoch: u64) -> bool {
        let link = self.links[usize::from(from)][usize::from(to)];
        link.epoch == epoch && link.state == LinkState::Up
    }

    pub fn set_link(&mut self, from: u8, to: u8, state: LinkState) {
        let slowness = if self.random.one_in(4) { self.random.below(15_000) } else { 0 };
        let link = &mut self.links[usize::from(from)][usize::from(to)];
        *link = Link { state, epoch: link.epoch + 1, slowness, ..*link };
    }

    /// Takes away what `set_link` has added to the delays of some links.
    pub fn level_links(&mut self) {
        self.links.iter_mut().flatten().for_each(|link| link.slowness = 0);
    }

    pub fn is_up(&self, from: u8, to: u8) -> bool {
        self.links[usize::from(from)][usize::from(to)].state == LinkState::Up
    }
}
