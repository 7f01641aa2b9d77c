//! Limits the number and memory of connections that haven't authenticated yet. At the limit, a new
//! connection displaces an existing one, so that attackers can't lock clients out. The new one is
//! refused instead if the one to displace has the same source and is waiting for the server.
//! Memory is counted in *places*, each the size of a connection that has sent nothing.
//!
//! Connections are grouped by the [`Stage`] of their TLS handshake, and are displaced from the
//! largest group (see [`Group::size`]). In a *crowd* (a burst of handshakes), nearly all are new,
//! so the few that have got further can finish. If attackers send a `ClientHello` and go silent,
//! their group becomes the largest one and loses connections.
//!
//! A host that opens thousands of connections responds slowly on each, and displacing them only
//! adds retries to its load. So if several clients took `CROWD_SLOW_TIME_MIN` to authenticate while
//! their address was next to lose a connection, the server pauses accepting whenever it is full.
//! New connections then wait in the kernel's queue. Only clients that authenticate can cause a
//! pause. However, if clients are always this slow and share their address with a flood, the flood
//! is mistaken for their own burst, and logins take seconds or have to be retried.

use super::source::Source;
use crate::limits::{
    CROWD_SLOW_COUNT_MIN, CROWD_SLOW_TIME_MIN, CROWD_SLOWNESS_FACTOR, TLS_PLACE_COUNT,
};
use crate::os::memory;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::Future;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

/// The unauthenticated connections of one service: clients, cluster peers or HTTP.
#[derive(Debug)]
pub(crate) struct UnauthenticatedConnections {
    places: Mutex<Places>,
    count_max: usize,
    /// The memory budget in places. One place is the memory of a connection that has sent nothing.
    place_count_max: usize,
    /// How long the server waits for a peer during the whole handshake.
    time_max: Duration,
}

/// A guard that counts an unauthenticated connection against the limits until it is dropped.
#[derive(Debug)]
pub(crate) struct Place {
    connections: Arc<UnauthenticatedConnections>,
    source: Source,
    stage: Stage,
    standing: Standing,
    /// The sequence number of this connection's arrival.
    first_step: u64,
    time_left: Duration,
}

/// Resolves, always to an error, when the connection is displaced and must close.
pub(crate) type Displaced = oneshot::Receiver<Infallible>;

/// How far the server has got with a TLS handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The connection has no TLS state yet, or TLS is off.
    New,
    /// The server needs more before it signs, usually the answer to a `HelloRetryRequest`. Among
    /// the new connections, a crowd would displace all of these before they answer. Among the
    /// signed ones, they would let attackers displace clients without costing a signature.
    Begun,
    Signed,
}

#[derive(Debug, Default)]
struct Places {
    last_step: u64,
    /// One group for each [`Stage`], in that order.
    groups: [Group; 3],
    /// The sequence number of the latest arrival in a crowd, and the source that was then next to
    /// lose a connection.
    last_crowd: Option<(u64, Source)>,
    /// Rises with each slow handshake, up to [`CROWD_SLOW_COUNT_MIN`], and falls with each fast
    /// one. Only counts clients that were part of a crowd (see [`Place::was_in_crowd`]).
    slow_count: usize,
    /// Until this time, accepting pauses whenever too many handshakes are pending.
    pause_end: Option<Instant>,
}

#[derive(Debug, Default)]
struct Group {
    connection_count: usize,
    used_count: usize,
    sources: BTreeMap<Source, OfSource>,
    /// The sources ordered by rank. The last source is the next to lose a connection.
    ranks: BTreeMap<Rank, Source>,
}

/// Orders source addresses for displacement: by their number of connections, then by the
/// [`Standing`] of the connection that they would lose first. Its sequence number makes each rank
/// unique.
type Rank = (usize, Reverse<Standing>);

#[derive(Debug, Default)]
struct OfSource {
    place_count: usize,
    /// This source's connections, in the order in which they will be displaced.
    connections: BTreeMap<Standing, Entry>,
}

#[derive(Debug)]
struct Entry {
    place_count: usize,
    /// When the connection's [`Standing`] last changed.
    since: Instant,
    /// Dropping this sender tells the connection's task to end.
    _displaced: oneshot::Sender<Infallible>,
}

/// Which side a handshake is waiting for. The sort order is the order of displacement: idle
/// connections from oldest to newest, then busy ones from newest to oldest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    /// The server is waiting for the peer. The sequence number tells when the wait began.
    Idle(u64),
    /// The peer is waiting for the server. The sequence number tells when the wait began.
    Busy(Reverse<u64>),
}

impl UnauthenticatedConnections {
    pub(crate) fn new(count_max: usize, time_max: Duration) -> Arc<Self> {
        let place_count_max = memory::unauthenticated_place_count();
        // Leave half of the memory budget for the TLS state of handshakes in progress.
        let count_max = count_max.min(place_count_max / 2);
        Arc::new(Self { places: Mutex::default(), count_max, place_count_max, time_max })
    }

    /// Registers a new connection, displacing another if a limit is reached. Returns `None` if the
    /// connection to displace is from the same source and is only waiting for the server.
    pub(crate) fn enter(self: &Arc<Self>, source: Source) -> Option<(Place, Displaced)> {
        self.enter_if(source, || true)
    }

    /// Like [`Self::enter`], but if `has_memory` returns `false`, the new connection has to
    /// displace another even below the limits, and is refused if there is none.
    pub(crate) fn enter_if(
        self: &Arc<Self>,
        source: Source,
        has_memory: impl FnOnce() -> bool,
    ) -> Option<(Place, Displaced)> {
        let mut places = self.lock();
        let is_full = places.connection_count() >= self.count_max
            || places.used_count() >= self.place_count_max
            || !has_memory();
        if is_full && !places.largest_group().make_room_for(source) {
            return None;
        }

        let (sender, displaced) = oneshot::channel();
        let first_step = places.step();
        let standing = Standing::Idle(first_step);
        let entry = Entry { place_count: 1, since: Instant::now(), _displaced: sender };
        places.group(Stage::New).change(source, |of_source| of_source.insert(standing, entry));
        if self.is_crowd(&places) {
            let next = places.largest_group().next_to_go();
            places.last_crowd = next.map(|(source, _)| (first_step, source));
        }

        let connections = Arc::clone(self);
        let stage = Stage::New;
        let time_left = self.time_max;
        Some((Place { connections, source, stage, standing, first_step, time_left }, displaced))
    }

    /// Whether new connections should stay in the kernel's queue for now.
    pub(crate) fn is_paused(&self) -> bool {
        let places = self.lock();
        self.is_crowd(&places) && places.has_pause()
    }

    /// Whether the pending handshakes have reached the connection limit, or would use up the memory
    /// budget if they all had TLS state.
    fn is_crowd(&self, places: &Places) -> bool {
        places.connection_count() >= self.count_max.min(self.place_count_max / TLS_PLACE_COUNT)
    }

    /// Displaces one connection to free its descriptor. Returns `false` if there is none.
    pub(crate) fn displace_one(&self) -> bool {
        self.lock().largest_group().displace_one()
    }

    pub(crate) fn displace_all(&self) {
        *self.lock() = Places::default();
    }

    fn lock(&self) -> MutexGuard<'_, Places> {
        self.places.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Place {
    pub(crate) const fn source(&self) -> Source {
        self.source
    }

    /// Awaits I/O from the peer, and deducts the wait from the handshake's time limit. Fails with
    /// [`ErrorKind::TimedOut`] when that time runs out.
    pub(crate) async fn wait<T>(&mut self, peer: impl Future<Output = T>) -> io::Result<T> {
        let begun = Instant::now();
        let result = timeout(self.time_left, peer).await;
        self.time_left = self.time_left.saturating_sub(begun.elapsed());
        result.map_err(|_| ErrorKind::TimedOut.into())
    }

    /// Awaits work on the server's side, which doesn't count against the handshake's time limit.
    /// Meanwhile, idle connections of the same source and group are displaced before this one.
    pub(crate) async fn wait_for_server<T>(&mut self, work: impl Future<Output = T>) -> T {
        self.set_standing(|step| Standing::Busy(Reverse(step)));
        let result = work.await;
        self.set_standing(Standing::Idle);
        result
    }

    /// Records that this connection has TLS state, and whether the server has signed its handshake
    /// by now. The connection then takes `place_count` units of the memory budget, and connections
    /// are displaced until the budget is met.
    pub(crate) fn record_tls_state(&mut self, place_count: usize, is_signed: bool) {
        if self.stage == Stage::Signed {
            return;
        }
        let stage = if is_signed { Stage::Signed } else { Stage::Begun };
        let before = std::mem::replace(&mut self.stage, stage);

        let mut places = self.connections.lock();
        let source = self.source;
        let standing = self.standing;
        if let Some(entry) =
            places.group(before).change(source, |of_source| of_source.remove(standing))
        {
            let entry = Entry { place_count, ..entry };
            places.group(stage).change(source, |of_source| of_source.insert(standing, entry));
        }
        while places.used_count() > self.connections.place_count_max
            && places.largest_group().displace_one()
        {}
    }

    /// Unregisters a client that has authenticated. If it was a slow member of a crowd, this may
    /// pause accepting to let similarly slow connections finish.
    pub(crate) fn leave_admitted(self) {
        let time_max = self.connections.time_max;
        let taken = time_max.saturating_sub(self.time_left);
        let needed = taken * CROWD_SLOWNESS_FACTOR;
        let mut places = self.connections.lock();
        if !self.was_in_crowd(&places) {
            return;
        }

        let Some((_, silence)) = places.largest_group().next_to_go() else { return };
        places.slow_count = match taken >= CROWD_SLOW_TIME_MIN {
            true => CROWD_SLOW_COUNT_MIN.min(places.slow_count + 1),
            false => places.slow_count.saturating_sub(1),
        };
        if silence < needed && (places.slow_count == CROWD_SLOW_COUNT_MIN || places.has_pause()) {
            places.pause_end = places.pause_end.max(Some(Instant::now() + needed.min(time_max)));
        }
    }

    /// Whether there was a crowd during this handshake, and this connection's source was next to
    /// lose a connection. The places needn't be full any more. An overloaded host serves its
    /// connections in turn, so it finishes many handshakes in a row before it opens the next wave
    /// of connections, and only the first of those handshakes ends while the places are full.
    fn was_in_crowd(&self, places: &Places) -> bool {
        places.last_crowd.is_some_and(|(step, next)| step >= self.first_step && next == self.source)
    }

    fn set_standing(&mut self, standing: impl FnOnce(u64) -> Standing) {
        let mut places = self.connections.lock();
        let before = std::mem::replace(&mut self.standing, standing(places.step()));
        places.group(self.stage).change(self.source, |of_source| {
            // There is no entry if the connection was displaced, and its task is about to end.
            if let Some(entry) = of_source.remove(before) {
                of_source.insert(self.standing, Entry { since: Instant::now(), ..entry });
            }
        });
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut places = self.connections.lock();
        places.group(self.stage).change(self.source, |of_source| of_source.remove(self.standing));
    }
}

impl Places {
    fn has_pause(&self) -> bool {
        self.pause_end.is_some_and(|end| Instant::now() < end)
    }

    fn step(&mut self) -> u64 {
        self.last_step += 1;
        self.last_step
    }

    fn connection_count(&self) -> usize {
        self.groups.iter().map(|group| group.connection_count).sum()
    }

    fn used_count(&self) -> usize {
        self.groups.iter().map(|group| group.used_count).sum()
    }

    const fn group(&mut self, stage: Stage) -> &mut Group {
        &mut self.groups[stage as usize]
    }

    /// Of two groups with the same size, returns that of the earlier stage.
    fn largest_group(&mut self) -> &mut Group {
        self.groups.iter_mut().min_by_key(|group| Reverse(group.size())).expect("three groups")
    }
}

impl Group {
    /// The key for comparing groups: the connection count of the largest source, then the
    /// total. This makes a flood from one source displace its own connections, whichever
    /// group they are in.
    fn size(&self) -> (usize, usize) {
        let largest = self.ranks.last_key_value().map_or(0, |((count, _), _)| *count);
        (largest, self.connection_count)
    }

    /// Returns the source of the next connection to be displaced, and that connection's idle time.
    fn next_to_go(&self) -> Option<(Source, Duration)> {
        let (&(_, Reverse(first)), &source) = self.ranks.last_key_value()?;
        let silence = match first {
            Standing::Idle(_) => {
                self.sources.get(&source)?.connections.get(&first)?.since.elapsed()
            }
            Standing::Busy(_) => Duration::ZERO,
        };
        Some((source, silence))
    }

    fn make_room_for(&mut self, newcomer: Source) -> bool {
        let is_behind_its_own = matches!(
            self.ranks.last_key_value(),
            Some(((_, Reverse(Standing::Busy(_))), source)) if *source == newcomer
        );
        !is_behind_its_own && self.displace_one()
    }

    /// Displaces a connection of the source that has the most. Picks the connection that has been
    /// idle longest, or the newest if they are all waiting for the server.
    fn displace_one(&mut self) -> bool {
        let Some((&(_, Reverse(first)), &source)) = self.ranks.last_key_value() else {
            return false;
        };
        self.change(source, |of_source| of_source.remove(first)).is_some()
    }

    /// Applies `change` to a source's connections, then updates the group's totals and ranks.
    fn change<T>(&mut self, source: Source, change: impl FnOnce(&mut OfSource) -> T) -> T {
        let of_source = self.sources.entry(source).or_default();
        let place_count = of_source.place_count;
        let rank = of_source.rank();
        self.connection_count -= of_source.connections.len();
        let result = change(of_source);
        self.connection_count += of_source.connections.len();
        self.used_count = self.used_count - place_count + of_source.place_count;
        let new_rank = of_source.rank();
        if new_rank != rank {
            rank.and_then(|rank| self.ranks.remove(&rank));
            new_rank.and_then(|rank| self.ranks.insert(rank, source));
        }
        if new_rank.is_none() {
            self.sources.remove(&source);
        }
        result
    }
}

impl OfSource {
    fn rank(&self) -> Option<Rank> {
        let (first, _) = self.connections.first_key_value()?;
        Some((self.connections.len(), Reverse(*first)))
    }

    fn insert(&mut self, standing: Standing, entry: Entry) {
        self.place_count += entry.place_count;
        self.connections.insert(standing, entry);
    }

    fn remove(&mut self, standing: Standing) -> Option<Entry> {
        let entry = self.connections.remove(&standing)?;
        self.place_count -= entry.place_count;
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;
    use tokio::sync::oneshot::error::TryRecvError;
    use tokio::time::sleep;

    fn source(number: u8) -> Source {
        SocketAddr::from(([192, 0, 2, number], 1)).into()
    }

    fn connections(count_max: usize) -> Arc<UnauthenticatedConnections> {
        UnauthenticatedConnections::new(count_max, Duration::from_secs(5))
    }

    fn is_displaced((_, displaced): &mut (Place, Displaced)) -> bool {
        displaced.try_recv() == Err(TryRecvError::Closed)
    }

    #[test]
    fn the_source_with_the_most_places_loses_its_most_silent_connection() {
        let connections = connections(4);
        let mut client = connections.enter(source(1)).expect("a free place");
        let mut flood: Vec<_> =
            (0..3).map(|_| connections.enter(source(2)).expect("a free place")).collect();
        flood[0].0.set_standing(Standing::Idle);
        let mut newcomer = connections.enter(source(3)).expect("a place of the flood");
        assert!(is_displaced(&mut flood[1]), "it was silent for longer than the first");
        flood.push(connections.enter(source(2)).expect("a place of its own source"));
        assert!(is_displaced(&mut flood[2]));
        assert!(!is_displaced(&mut client) && !is_displaced(&mut newcomer));
        assert!(!is_displaced(&mut flood[0]) && !is_displaced(&mut flood[3]));
    }

    #[test]
    fn a_connection_that_waits_for_the_server_gives_way_only_to_other_sources() {
        let connections = connections(2);
        let mut busy = [(); 2].map(|()| connections.enter(source(1)).expect("a free place"));
        for (place, _) in &mut busy {
            place.set_standing(|step| Standing::Busy(Reverse(step)));
        }
        assert!(connections.enter(source(1)).is_none());
        assert!(!busy.iter_mut().any(is_displaced));
        let _other = connections.enter(source(2)).expect("a place of the largest source");
        assert!(is_displaced(&mut busy[1]) && !is_displaced(&mut busy[0]), "the newest goes");
    }

    #[test]
    fn without_memory_a_new_connection_takes_the_place_of_another_one() {
        let connections = connections(3);
        assert!(connections.enter_if(source(1), || false).is_none());
        let mut flood = [(); 2].map(|()| connections.enter(source(1)).expect("a free place"));
        let client = connections.enter_if(source(2), || false).expect("a place of the flood");
        assert_eq!(flood.each_mut().map(is_displaced), [true, false]);
        let _third = connections.enter_if(source(2), || true).expect("a free place");
        let replaces = || panic!("it needs no more memory than the one that it displaces");
        let _other = connections.enter_if(source(3), replaces).expect("a place");
        drop(client);
    }

    #[test]
    fn places_are_counted_by_size_and_become_free() {
        let (places, time_max) = (Mutex::default(), Duration::from_secs(5));
        let limited =
            UnauthenticatedConnections { places, count_max: 9, place_count_max: 4, time_max };
        let connections = Arc::new(limited);
        let mut silent = [(); 3].map(|()| connections.enter(source(1)).expect("a free place"));
        let mut large = connections.enter(source(2)).expect("a free place");
        large.0.record_tls_state(3, true);
        assert_eq!(silent.each_mut().map(is_displaced), [true, true, false]);
        drop((silent, large));
        let places = connections.lock();
        assert_eq!((places.used_count(), places.connection_count()), (0, 0));
        for group in &places.groups {
            assert!(group.sources.is_empty() && group.ranks.is_empty());
        }
    }

    /// A connection that has sent its TLS greeting, unless it is refused.
    fn greet(
        connections: &Arc<UnauthenticatedConnections>,
        from: Source,
    ) -> Option<(Place, Displaced)> {
        let mut connection = connections.enter(from)?;
        connection.0.set_standing(|step| Standing::Busy(Reverse(step)));
        Some(connection)
    }

    fn signed(connections: &Arc<UnauthenticatedConnections>, from: Source) -> (Place, Displaced) {
        let mut connection = greet(connections, from).expect("a place");
        connection.0.set_standing(Standing::Idle);
        connection.0.record_tls_state(3, true);
        connection
    }

    /// All connections have the same source, or each has its own.
    const SPREADS: [fn(u8) -> Source; 2] = [|_| source(0), source];

    #[test]
    fn a_crowd_displaces_no_signed_handshake_whether_it_has_greeted_or_not() {
        for from in SPREADS {
            let connections = connections(8);
            let mut first = [0, 1, 2, 3].map(|n| signed(&connections, from(n)));
            let _silent: Vec<_> = (4..50).map(|n| connections.enter(from(n))).collect();
            let _greeting: Vec<_> = (50..99).map(|n| greet(&connections, from(n))).collect();
            assert!(!first.iter_mut().any(is_displaced));
            assert_eq!(connections.lock().connection_count(), 8);
        }
    }

    #[test]
    fn a_crowd_lets_some_clients_answer_a_request_for_another_greeting() {
        for from in SPREADS {
            let connections = connections(8);
            let mut asked = [0, 1, 2].map(|n| connections.enter(from(n)).expect("a free place"));
            for (place, _) in &mut asked {
                place.record_tls_state(3, false);
            }

            let _silent: Vec<_> = (3..50).map(|n| connections.enter(from(n))).collect();
            assert!(!asked.iter_mut().any(is_displaced));
        }
    }

    #[test]
    fn a_signed_handshake_takes_its_memory_from_the_end_of_the_queue() {
        for from in SPREADS {
            let (places, time_max) = (Mutex::default(), Duration::from_secs(5));
            let limited =
                UnauthenticatedConnections { places, count_max: 9, place_count_max: 5, time_max };
            let connections = Arc::new(limited);
            let mut queue = [0, 1, 2, 3].map(|n| greet(&connections, from(n)).expect("a place"));
            assert!(!is_displaced(&mut signed(&connections, from(4))));
            assert_eq!(queue.each_mut().map(is_displaced), [false, false, true, true]);
        }
    }

    #[test]
    fn connections_that_greet_and_fall_silent_give_way_in_the_order_of_their_silence() {
        for from in SPREADS {
            let connections = connections(5);
            let mut silent = [0, 1, 2, 3, 4].map(|n| signed(&connections, from(n)));
            let mut clients = [
                signed(&connections, from(5)),
                connections.enter(from(6)).expect("a place"),
                greet(&connections, from(7)).expect("a place"),
            ];
            let _next = signed(&connections, from(8));
            assert_eq!(silent.each_mut().map(is_displaced), [true, true, true, true, false]);
            assert!(!clients.iter_mut().any(is_displaced));
        }
    }

    #[test]
    fn signatures_do_not_protect_the_source_with_the_most_connections() {
        let connections = connections(5);
        let mut clients = [1, 2, 3].map(|n| connections.enter(source(n)).expect("a free place"));
        let mut flood = [(); 2].map(|()| signed(&connections, source(4)));
        let _newcomer = connections.enter(source(5)).expect("a place of the flood");
        assert_eq!(flood.each_mut().map(is_displaced), [true, false]);
        assert!(!clients.iter_mut().any(is_displaced));
    }

    const SLOW: Duration = CROWD_SLOW_TIME_MIN;
    const MANY: usize = CROWD_SLOW_COUNT_MIN;

    /// Places that silent connections of source 1 keep full.
    struct Full {
        connections: Arc<UnauthenticatedConnections>,
        silent: Vec<(Place, Displaced)>,
    }

    impl Full {
        fn new() -> Self {
            let mut full = Self { connections: connections(32), silent: Vec::new() };
            full.fill();
            full
        }

        /// Admits clients that take this long. Returns whether accepting is paused then.
        async fn admit(&mut self, count: usize, from: u8, time: Duration) -> bool {
            for (place, _displaced) in self.slow_clients(count, from, time).await {
                place.leave_admitted();
                assert!(!self.connections.is_paused(), "a free place is always filled");
                self.fill();
            }
            self.connections.is_paused()
        }

        /// Returns clients that have taken this long, and are about to authenticate.
        async fn slow_clients(
            &self,
            count: usize,
            from: u8,
            time: Duration,
        ) -> Vec<(Place, Displaced)> {
            let enter = |_| self.connections.enter(source(from)).expect("a place");
            let mut clients: Vec<_> = (0..count).map(enter).collect();
            sleep(time).await;
            for (place, _) in &mut clients {
                place.time_left -= time;
            }
            clients
        }

        fn fill(&mut self) {
            let free_count =
                self.connections.count_max - self.connections.lock().connection_count();
            let enter = |_| self.connections.enter(source(1)).expect("a free place");
            self.silent.extend((0..free_count).map(enter));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_clients_of_a_crowd_pause_accepting_for_a_limited_time() {
        for (time, pause) in [(SLOW, SLOW * 2), (SLOW * 4, Duration::from_secs(5))] {
            let mut full = Full::new();
            assert!(full.admit(MANY, 1, time).await);
            sleep(pause * 9 / 10).await;
            assert!(full.connections.is_paused());
            sleep(pause / 5).await;
            assert!(!full.connections.is_paused());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_clients_that_finish_in_a_row_pause_accepting_for_the_next_wave() {
        let mut full = Full::new();
        for (place, _displaced) in full.slow_clients(MANY, 1, SLOW).await {
            place.leave_admitted();
        }
        assert!(!full.connections.is_paused(), "a free place is always filled");

        full.fill();
        assert!(full.connections.is_paused());
    }

    #[tokio::test(start_paused = true)]
    async fn slow_clients_between_two_floods_cause_no_pause() {
        for (from, is_after_flood) in [(1, true), (2, false)] {
            let mut full = Full::new();
            if is_after_flood {
                full.silent.clear();
            }
            let clients = full.slow_clients(MANY, from, SLOW).await;
            full.silent.clear();
            for (place, _displaced) in clients {
                place.leave_admitted();
            }

            full.fill();
            assert!(!full.connections.is_paused(), "source {from} was in no danger");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn clients_beside_a_flood_cause_no_pause() {
        assert!(!Full::new().admit(MANY - 1, 1, SLOW).await, "a few have lost a packet");
        let three_round_trips = Duration::from_millis(900);
        assert!(!Full::new().admit(MANY, 1, three_round_trips).await, "they are only far away");
        let mut full = Full::new();
        assert!(!full.admit(MANY, 2, SLOW * 2).await, "another address is not displaced");
        assert!(!full.admit(MANY, 1, SLOW).await, "the flood has been silent for much longer");
    }

    #[tokio::test]
    async fn only_waiting_for_the_peer_takes_its_time() {
        let (mut place, _displaced) = connections(1).enter(source(1)).expect("a free place");
        let pause = || sleep(Duration::from_millis(2));
        let before = place.time_left;
        place.wait_for_server(pause()).await;
        assert_eq!(place.time_left, before);
        place.wait(pause()).await.expect("time left");
        assert!(place.time_left < before);
        place.time_left = Duration::ZERO;
        assert!(place.wait(std::future::pending::<()>()).await.is_err());
    }

    #[test]
    fn one_connection_each_from_many_sources_leave_in_the_order_of_their_silence() {
        let connections = connections(3);
        let mut all = [3, 1, 2].map(|n| connections.enter(source(n)).expect("a free place"));
        let _newcomer = connections.enter(source(4)).expect("a place");
        assert_eq!(all.each_mut().map(is_displaced), [true, false, false]);
    }
}
