//! The addresses of clients, also of those that have left and may still hold locks.

use crate::limits::{CLIENT_REPORT_TIME_MAX, FORMER_CLIENT_COUNT_MAX};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};

/// Other clients are not tidied more often than after this many new ones.
const TIDY_COUNT_MIN: usize = 1_024;

#[derive(Debug, Default)]
pub(crate) struct Clients {
    /// The last session of this process with each index, and the address of its client.
    own: Vec<Option<(SessionId, SocketAddr)>>,
    /// Sessions before them, and those of other nodes. Each one was open until this time at most,
    /// or was reported then.
    others: BTreeMap<SessionId, (SocketAddr, Instant)>,
    /// New clients until `others` is tidied.
    until_tidy: usize,
    /// The index from which the next own clients are reported.
    next_reported: usize,
}

impl Clients {
    /// Adds a new session. `held_longest` returns the time since the oldest grant of all.
    pub(super) fn add(
        &mut self,
        session: SessionId,
        address: SocketAddr,
        now: Instant,
        held_longest: impl FnOnce() -> Duration,
    ) {
        let index = session.index() as usize;
        if self.own.len() <= index {
            self.own.resize(index + 1, None);
        }
        if let Some((before, address)) = self.own[index].replace((session, address)) {
            self.remember(before, address, now, held_longest);
        }
    }

    /// Remembers the client of a session that is not the last one of this process with its index.
    pub(crate) fn remember(
        &mut self,
        session: SessionId,
        address: SocketAddr,
        now: Instant,
        held_longest: impl FnOnce() -> Duration,
    ) {
        if self.until_tidy == 0 {
            // Those that left before the oldest grant hold nothing.
            let time_max = held_longest() + CLIENT_REPORT_TIME_MAX;
            self.others.retain(|_, (_, seen)| seen.until(now) <= time_max);
            self.until_tidy = self.others.len().max(TIDY_COUNT_MIN);
        }
        self.until_tidy -= 1;
        if self.others.len() >= FORMER_CLIENT_COUNT_MAX {
            self.others.pop_first();
        }
        self.others.insert(session, (address, now));
    }

    /// The address of a session's client, if it is known.
    pub(crate) fn address(&self, session: SessionId) -> Option<SocketAddr> {
        match self.own.get(session.index() as usize) {
            Some(Some((own, address))) if *own == session => Some(*address),
            _ => self.others.get(&session).map(|(address, _)| *address),
        }
    }

    /// Returns clients of this process for a report to others. All have their turn.
    pub(crate) fn next_to_report(&mut self, count_max: usize) -> Vec<(SessionId, SocketAddr)> {
        let start = self.next_reported;
        let end = self.own.len().min(start + count_max);
        self.next_reported = if end == self.own.len() { 0 } else { end };
        self.own[start..end].iter().flatten().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * 1_000_000_000)
    }

    fn client(number: usize) -> (SessionId, SocketAddr) {
        (SessionId::new(0, number as u64), SocketAddr::from(([127, 0, 0, 1], number as u16)))
    }

    /// Adds clients of which each takes the index of the one before.
    fn add(clients: &mut Clients, numbers: std::ops::Range<usize>, now: Instant, held: u64) {
        for (session, address) in numbers.map(client) {
            clients.add(session, address, now, || Duration::from_secs(held));
        }
    }

    fn is_known(clients: &Clients, number: usize) -> bool {
        let (session, address) = client(number);
        clients.address(session).is_some_and(|known| known == address)
    }

    #[test]
    fn a_client_is_remembered_while_its_grants_may_last() {
        let report_seconds = CLIENT_REPORT_TIME_MAX.as_secs();
        let mut clients = Clients::default();
        add(&mut clients, 1..3, at(10), 0);
        add(&mut clients, 3..2 * TIDY_COUNT_MIN, at(20 + report_seconds), 10);
        assert!(is_known(&clients, 1), "a grant may be as old");
        add(&mut clients, 5_000..5_000 + 2 * TIDY_COUNT_MIN, at(20 + report_seconds), 9);
        assert!(!is_known(&clients, 1));
        assert!(is_known(&clients, 3));
    }

    #[test]
    fn the_number_of_former_clients_is_limited() {
        let mut clients = Clients::default();
        add(&mut clients, 0..FORMER_CLIENT_COUNT_MAX + 10, at(0), 1);
        assert_eq!(clients.others.len(), FORMER_CLIENT_COUNT_MAX);
        assert!(is_known(&clients, FORMER_CLIENT_COUNT_MAX + 9));
    }

    #[test]
    fn every_client_has_its_turn_in_the_reports() {
        let mut clients = Clients::default();
        assert!(clients.next_to_report(2).is_empty());
        for index in 0..5 {
            clients.add(SessionId::new(index, 0), client(9).1, at(0), || Duration::ZERO);
        }
        let mut turns = || {
            let reported = clients.next_to_report(2);
            reported.iter().map(|(session, _)| session.index()).collect::<Vec<_>>()
        };
        assert_eq!(
            [turns(), turns(), turns(), turns()],
            [vec![0, 1], vec![2, 3], vec![4], vec![0, 1]]
        );
    }
}
