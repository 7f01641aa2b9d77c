//! What a node knows about the process in each other slot. A link that opens or closes replaces the
//! slot's record, because a different process may be running there now.

use super::capacity::Room;
use super::round_trips::RoundTrips;
use crate::limits::PREDECESSOR_TIME;
use crate::peer::hello::PeerProcess;
use crate::peer::ids::Incarnation;
use crate::peer::message::{DrainReport, Fitness};
use crate::peer::version::Version;
use std::ops::{Index, IndexMut};
use std::time::Duration;
use ticketing_lock_core::Instant;
use ticketing_raft_log::limits::SLOT_COUNT_MAX;

/// The record of one slot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peer {
    /// The process at the other end of this node's link.
    process: Option<PeerProcess>,
    /// If this was the last peer to lead, hand-overs avoid it until this time.
    avoided_until: Option<Instant>,
    pub(crate) report: Option<PeriodicReport>,
    pub(crate) room: Option<Room>,
    pub(crate) round_trips: RoundTrips,
}

/// What a node keeps of the latest periodic report from a linked member.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeriodicReport {
    pub(crate) received_at: Instant,
    pub(crate) drain: Option<DrainReport>,
    /// How well the peer would lead.
    pub(crate) fitness: Option<Fitness>,
    pub(crate) is_disk_failing: bool,
    pub(crate) settings: Box<[u32]>,
    /// Whether a setting that affects clients differed from this node's when the report arrived.
    pub(crate) has_other_settings: bool,
}

impl Peer {
    /// The process that this node reaches at the slot's address, if the link is open.
    pub(crate) fn linked(&self) -> Option<Incarnation> {
        self.process.map(|process| process.incarnation)
    }

    pub(crate) fn is_linked(&self, incarnation: Incarnation) -> bool {
        self.linked() == Some(incarnation)
    }

    /// The newest protocol version of the linked process.
    pub(crate) fn version(&self) -> Option<Version> {
        self.process.map(|process| process.version)
    }

    /// The newest protocol version of a process, which only a link to that process reveals.
    pub(crate) fn version_of(&self, incarnation: Incarnation) -> Option<Version> {
        self.version().filter(|_| self.is_linked(incarnation))
    }

    /// Whether this node has a link to the process, and the process knows `version`.
    pub(crate) fn knows(&self, incarnation: Incarnation, version: Version) -> bool {
        self.version_of(incarnation) >= Some(version)
    }

    pub(crate) fn is_avoided(&self, now: Instant) -> bool {
        self.avoided_until.is_some_and(|until| now < until)
    }
}

/// One record per slot. That of this node's own slot stays empty.
#[derive(Debug)]
pub(crate) struct Peers(Vec<Peer>);

impl Peers {
    pub(crate) fn new(slot_count: u8) -> Self {
        Self(vec![Peer::default(); usize::from(slot_count)])
    }

    pub(crate) fn set_link(&mut self, slot: u8, process: Option<PeerProcess>) {
        let round_trips = self[slot].round_trips.for_new_link();
        self[slot] = Peer { process, round_trips, ..Peer::default() };
    }

    /// Records that `leader` has led until now, so that hand-overs avoid it for a while.
    pub(crate) fn record_predecessor(&mut self, leader: u8, now: Instant) {
        for (slot, peer) in (0..).zip(&mut self.0) {
            peer.avoided_until = (slot == leader).then(|| now.after(PREDECESSOR_TIME));
        }
    }

    pub(crate) fn get(&self, slot: usize) -> Option<&Peer> {
        self.0.get(slot)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Peer> {
        self.0.iter()
    }

    pub(crate) fn slots_where(&self, holds: impl Fn(&Peer) -> bool) -> Vec<u8> {
        (0..).zip(&self.0).filter(|(_, peer)| holds(peer)).map(|(slot, _)| slot).collect()
    }

    /// The latest periodic report of each slot that has one.
    pub(crate) fn reports(&self) -> impl Iterator<Item = (u8, &PeriodicReport)> {
        (0..).zip(&self.0).filter_map(|(slot, peer)| Some((slot, peer.report.as_ref()?)))
    }

    /// The round-trip time to the nearest majority, made up of this node and peers from `slots`. If
    /// this node `is_busy`, recent measurements include its own queueing delay, so the shortest
    /// time ever measured on each link is used instead.
    pub(crate) fn round_trip_to_majority(
        &self,
        slots: impl Iterator<Item = u8>,
        is_busy: bool,
    ) -> Option<Duration> {
        let mut times = [Duration::MAX; SLOT_COUNT_MAX];
        for slot in slots {
            let measured = &self[slot].round_trips;
            let time = if is_busy { measured.best() } else { measured.recent() };
            times[usize::from(slot)] = time.unwrap_or(Duration::MAX);
        }

        times.sort_unstable();
        times[..self.0.len() / 2].last().copied().filter(|time| *time < Duration::MAX)
    }

    /// The round-trip time to the farthest peer, or zero if nothing has been measured yet.
    pub(crate) fn longest_round_trip(&self) -> Duration {
        self.iter().filter_map(|peer| peer.round_trips.recent()).max().unwrap_or_default()
    }
}

impl Index<u8> for Peers {
    type Output = Peer;

    fn index(&self, slot: u8) -> &Peer {
        &self.0[usize::from(slot)]
    }
}

impl IndexMut<u8> for Peers {
    fn index_mut(&mut self, slot: u8) -> &mut Peer {
        &mut self.0[usize::from(slot)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::health::round_trips::MEASUREMENT_COUNT;

    #[test]
    fn the_farthest_node_counts_by_its_shortest_recent_time() {
        let mut peers = Peers::new(3);
        assert_eq!(peers.longest_round_trip(), Duration::ZERO);
        let milliseconds = Duration::from_millis;
        peers[0].round_trips.add(milliseconds(2));
        for measured in [3_000, 90, 110] {
            peers[2].round_trips.add(milliseconds(measured));
        }
        assert_eq!(peers.longest_round_trip(), milliseconds(90));
        // The way has become longer.
        (0..MEASUREMENT_COUNT).for_each(|_| peers[2].round_trips.add(milliseconds(150)));
        assert_eq!(peers.longest_round_trip(), milliseconds(150));
    }
}
