//! The sessions, one per client connection. An idle session's `SessionState` holds no buffers.

pub mod clients;
pub(super) mod deadlines;
pub(super) mod frozen;
pub mod holders;
pub(super) mod outgoing;
pub(super) mod queue_position;

use super::access::logins::{LoginIndex, Logins};
use super::access::rights::Rights;
use super::statistics::busy::BusyCounts;
use super::statistics::counters::Unavailable;
use super::{Backlog, EndReason};
use crate::limits::{
    FRAME_TIME_MAX, IN_FLIGHT_TOTAL_COUNT_MAX, POOLED_BUFFER_COUNT_MAX,
    POOLED_BUFFER_SIZE_BYTES_MAX, UNREAD_REPLY_TIME_MAX, UNWRITTEN_SIZE_BYTES_MAX,
};
use clients::Clients;
use deadlines::{Deadlines, ListLink, ListLinks};
use frozen::{Silence, SkipLog, Uptime};
use outgoing::append;
use queue_position::QueueHints;
use slab::Slab;
use std::sync::Arc;
use std::time::Duration;
use ticketing_lock_core::limits::SESSION_COUNT_MAX;
use ticketing_lock_core::{Instant, SessionId};
use ticketing_wire_codec::Reply;
use ticketing_wire_codec::limits::PROOF_SIZE_BYTES;

/// The state of one session.
#[derive(Debug)]
pub(crate) struct SessionState {
    id: SessionId,
    /// Whether the session's connection has authenticated.
    is_open: bool,
    /// The session's token and rights. `None` if it was opened without a login.
    pub(crate) login: Option<LoginIndex>,
    /// Set once the connection has to end.
    pub(crate) ending: Option<EndReason>,
    /// Whether the next request has to wait. `buffered` holds it and everything after it.
    pub(crate) is_stalled: bool,
    /// Whether the session's connection has been woken since its last turn.
    is_woken: bool,
    /// The number of the session's acquires that are waiting for a reply.
    in_flight_count: u32,
    /// An incomplete frame, or all unprocessed input while the session is stalled.
    pub(crate) buffered: Vec<u8>,
    /// Whether the session's connection is buffering a large, incomplete TLS record.
    pub(crate) has_large_part: bool,
    pub(super) queue_hints: QueueHints,
    pub(crate) silence: Silence,
    /// Encoded replies waiting for the session's next turn, such as those caused by other sessions
    /// or by deadlines.
    outbox: Vec<u8>,
    frame: ListLink,
    unread: ListLink,
}

/// All sessions, and which of them have been woken.
#[derive(Debug)]
pub(crate) struct Sessions {
    /// Indexed by [`SessionId::index`].
    states: Slab<SessionState>,
    open_count: usize,
    woken: Vec<u32>,
    in_flight_count: u64,
    frames: Deadlines,
    unread: Deadlines,
    buffers: Vec<Vec<u8>>,
    /// The acquires that were refused for lack of capacity.
    pub(crate) busy: BusyCounts,
    pub(crate) unavailable: Unavailable,
    /// Total bytes received from sessions, including their handshake proofs. Growth shows that
    /// clients can reach this node.
    pub(crate) input_size_bytes: u64,
    pub(crate) clients: Clients,
    pub(crate) logins: Logins,
    pub(super) uptime: Uptime,
    pub(super) skip_log: SkipLog,
}

struct FrameLinks<'a>(&'a mut Slab<SessionState>);
struct UnreadLinks<'a>(&'a mut Slab<SessionState>);

impl ListLinks for FrameLinks<'_> {
    fn link(&mut self, index: u32) -> &mut ListLink {
        &mut self.0[index as usize].frame
    }
}

impl ListLinks for UnreadLinks<'_> {
    fn link(&mut self, index: u32) -> &mut ListLink {
        &mut self.0[index as usize].unread
    }
}

impl Sessions {
    pub(crate) fn new() -> Self {
        Self {
            states: Slab::new(),
            open_count: 0,
            woken: Vec::new(),
            in_flight_count: 0,
            frames: Deadlines::new(FRAME_TIME_MAX),
            unread: Deadlines::new(UNREAD_REPLY_TIME_MAX),
            buffers: Vec::new(),
            busy: BusyCounts::default(),
            unavailable: Unavailable::default(),
            input_size_bytes: 0,
            clients: Clients::default(),
            logins: Logins::default(),
            uptime: Uptime::default(),
            skip_log: SkipLog::default(),
        }
    }

    pub(crate) fn open_count(&self) -> usize {
        self.open_count
    }

    /// Waiting requests of all sessions.
    #[inline]
    pub(crate) fn in_flight_count(&self) -> u64 {
        self.in_flight_count
    }

    /// Whether one more waiting request fits within both the session's limit (`count_max`) and the
    /// server-wide limit.
    #[inline]
    pub(crate) fn may_wait(&mut self, session: SessionId, count_max: u32) -> bool {
        self.in_flight_count < IN_FLIGHT_TOTAL_COUNT_MAX
            && self.get(session).in_flight_count < count_max
    }

    /// Waiting requests of the session.
    pub(crate) fn waiting_count(&mut self, session: SessionId) -> usize {
        self.get(session).in_flight_count as usize
    }

    #[inline]
    pub(crate) fn begin_waiting(&mut self, session: SessionId) {
        self.get(session).in_flight_count += 1;
        self.in_flight_count += 1;
    }

    #[inline]
    pub(crate) fn end_waiting(&mut self, session: SessionId) {
        self.get(session).in_flight_count -= 1;
        self.in_flight_count -= 1;
    }

    pub(crate) fn end_all_waiting(&mut self, session: SessionId) {
        let count = std::mem::take(&mut self.get(session).in_flight_count);
        self.in_flight_count -= u64::from(count);
    }

    /// Reserves a session id for a new connection. `None` if all session indexes are in use.
    pub(crate) fn reserve(&mut self, unique_bits: u64) -> Option<SessionId> {
        let entry = self.states.vacant_entry();
        let index = u32::try_from(entry.key()).ok().filter(|index| *index < SESSION_COUNT_MAX)?;
        let session = SessionId::new(index, unique_bits);
        entry.insert(SessionState {
            id: session,
            is_open: false,
            login: None,
            ending: None,
            is_stalled: false,
            is_woken: false,
            in_flight_count: 0,
            buffered: Vec::new(),
            has_large_part: false,
            queue_hints: QueueHints::default(),
            silence: Silence::default(),
            outbox: Vec::new(),
            frame: ListLink::default(),
            unread: ListLink::default(),
        });
        Some(session)
    }

    /// Frees the index of a reserved session.
    pub(crate) fn cancel(&mut self, session: SessionId) {
        let state = self.states.remove(session.index() as usize);
        assert!(state.id == session && !state.is_open);
    }

    pub(crate) fn open(&mut self, session: SessionId) {
        let state = &mut self.states[session.index() as usize];
        assert!(state.id == session && !state.is_open);
        state.is_open = true;
        self.open_count += 1;
        self.input_size_bytes += PROOF_SIZE_BYTES as u64;
    }

    pub(crate) fn is_open(&self, session: SessionId) -> bool {
        let state = self.states.get(session.index() as usize);
        state.is_some_and(|state| state.is_open && state.id == session)
    }

    /// The rights of a session. `None` if it is unrestricted or not open.
    #[inline]
    pub(crate) fn rights(&self, session: SessionId) -> Option<&Arc<Rights>> {
        let state =
            self.states.get(session.index() as usize).filter(|state| state.id == session)?;
        self.logins.rights(state.login?)
    }

    /// The sessions that use `login` and are not already ending.
    pub(crate) fn with_login(&self, login: LoginIndex) -> Vec<SessionId> {
        let is_active =
            |state: &&SessionState| state.login == Some(login) && state.ending.is_none();
        self.all().filter(is_active).map(|state| state.id).collect()
    }

    /// Ends the session: its connection writes the replies, if the reason allows it, and closes.
    pub(crate) fn end(&mut self, session: SessionId, reason: EndReason) {
        self.set_frame_begun(session, None);
        // A client may stop reading while its last replies are being flushed, so a later reason can
        // discard them. It can't bring back replies that an earlier reason has discarded.
        if self.get(session).ending.is_none_or(EndReason::flushes) {
            self.get(session).ending = Some(reason);
        }
        self.wake(session.index());
    }

    /// Frees the session's index and returns the replies that its connection has not fetched.
    pub(crate) fn close(&mut self, session: SessionId) -> Vec<u8> {
        let index = session.index();
        self.frames.disarm(&mut FrameLinks(&mut self.states), index);
        self.unread.disarm(&mut UnreadLinks(&mut self.states), index);
        self.clients.keep_rights(session, self.rights(session).cloned());
        let state = self.get(session);
        assert!(state.in_flight_count == 0, "the session still has waiters");
        let state = self.states.remove(index as usize);
        self.open_count -= 1;
        state.login.into_iter().for_each(|login| self.logins.leave(login));
        self.recycle(state.buffered);
        if state.is_woken {
            self.woken.retain(|woken| *woken != index);
        }
        state.outbox
    }

    /// The state of an open session.
    #[inline]
    pub(crate) fn get(&mut self, session: SessionId) -> &mut SessionState {
        let state = &mut self.states[session.index() as usize];
        assert!(state.is_open && state.id == session);
        state
    }

    /// Decides whether to skip a waiter that asked for `lease_seconds`, because its client is
    /// frozen. If so, records the session for logging.
    pub(crate) fn skips(&mut self, session: SessionId, lease_seconds: u8, now: Instant) -> bool {
        let state = &self.states[session.index() as usize];
        // The server may have stopped reading from this connection, so silence proves nothing.
        if state.is_stalled || state.unread.is_armed() {
            return false;
        }
        let silence = state.silence.frozen_for(lease_seconds, &self.uptime, now);
        silence.inspect(|silence| self.skip_log.record(session, *silence)).is_some()
    }

    /// Records that a lock has just expired, `held` after it was granted. Does nothing if its
    /// session has closed.
    pub(crate) fn record_expiry(&mut self, session: SessionId, held: Duration, now: Instant) {
        if self.is_open(session) {
            self.get(session).silence.record_expiry(held, now);
        }
    }

    /// Wakes every stalled session.
    pub(crate) fn wake_stalled(&mut self) {
        for (index, state) in &mut self.states {
            if state.is_stalled && !std::mem::replace(&mut state.is_woken, true) {
                self.woken.push(index as u32);
            }
        }
    }

    pub(crate) fn wake_if_stalled(&mut self, session: SessionId) {
        if self.get(session).is_stalled {
            self.wake(session.index());
        }
    }

    /// Queues a reply for the session and wakes it.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn post(&mut self, session: SessionId, reply: Reply) {
        let state = &mut self.states[session.index() as usize];
        assert!(state.is_open && state.id == session);
        if state.outbox.capacity() == 0 {
            state.outbox = self.buffers.pop().unwrap_or_default();
        }
        append(&mut state.outbox, reply);
        if !std::mem::replace(&mut state.is_woken, true) {
            self.woken.push(session.index());
        }
    }

    /// If `session` was woken last, moves it one position forward in the wake order. This sends a
    /// grant before the reply to the release that caused it, because the key sits idle until its
    /// new holder is told.
    pub(crate) fn wake_earlier(&mut self, session: SessionId) {
        if let [.., before, last] = &mut self.woken[..]
            && *last == session.index()
        {
            std::mem::swap(before, last);
        }
    }

    /// Moves the queued replies to `out`.
    pub(crate) fn fetch(&mut self, session: SessionId, out: &mut Vec<u8>) {
        let state = self.get(session);
        state.is_woken = false;
        if !state.outbox.is_empty() {
            let mut outbox = std::mem::take(&mut state.outbox);
            // Swap instead of copying, unless `out` is too large for the pool: a swap would free
            // that buffer, and the caller would have to allocate it again.
            if out.is_empty() && out.capacity() <= POOLED_BUFFER_SIZE_BYTES_MAX {
                std::mem::swap(out, &mut outbox);
            } else {
                out.extend_from_slice(&outbox);
            }
            self.recycle(outbox);
        }
    }

    /// Saves unprocessed input, such as an incomplete frame, for the session's next turn.
    pub(crate) fn buffer(&mut self, session: SessionId, bytes: &[u8]) {
        let mut buffered = self.buffers.pop().unwrap_or_default();
        buffered.extend_from_slice(bytes);
        let state = self.get(session);
        assert!(state.buffered.is_empty(), "a session has at most one incomplete frame");
        state.buffered = buffered;
    }

    /// Returns a buffer to the pool, or frees it if it is too large or the pool is full.
    pub(crate) fn recycle(&mut self, mut buffer: Vec<u8>) {
        let is_worth_it = (1..=POOLED_BUFFER_SIZE_BYTES_MAX).contains(&buffer.capacity());
        if is_worth_it && self.buffers.len() < POOLED_BUFFER_COUNT_MAX {
            buffer.clear();
            self.buffers.push(buffer);
        }
    }

    pub(crate) fn is_frame_timed(&mut self, session: SessionId) -> bool {
        self.get(session).frame.is_armed()
    }

    /// Starts, restarts or removes the deadline of an incomplete frame.
    pub(crate) fn set_frame_begun(&mut self, session: SessionId, begun: Option<Instant>) {
        let index = session.index();
        match begun {
            Some(now) => self.frames.arm(&mut FrameLinks(&mut self.states), index, now),
            None if self.get(session).frame.is_armed() => {
                self.frames.disarm(&mut FrameLinks(&mut self.states), index);
            }
            None => {}
        }
    }

    pub(crate) fn set_backlog(&mut self, session: SessionId, backlog: Backlog, now: Instant) {
        let index = session.index();
        let is_armed = self.get(session).unread.is_armed();
        let mut links = UnreadLinks(&mut self.states);
        match backlog {
            Backlog::Moving => self.unread.arm(&mut links, index, now),
            Backlog::None if is_armed => {
                self.unread.disarm(&mut links, index);
                self.get(session).silence.restart(now);
            }
            Backlog::None => {}
        }
    }

    /// Restarts the deadlines of all incomplete frames and unread replies.
    pub(crate) fn restart_deadlines(&mut self, now: Instant) {
        self.frames.restart_all(&mut FrameLinks(&mut self.states), now);
        self.unread.restart_all(&mut UnreadLinks(&mut self.states), now);
    }

    /// Removes one expired deadline and returns its session.
    pub(crate) fn pop_overdue(&mut self, now: Instant) -> Option<(SessionId, EndReason)> {
        while let Some(index) = self.frames.pop_due(&mut FrameLinks(&mut self.states), now) {
            if !self.states[index as usize].unread.is_armed() {
                return Some((self.id(index), EndReason::FrameTime));
            }
            // The frame may be incomplete just because the server has stopped reading until the
            // client reads its replies. Leave that case to the deadline for unread replies.
            self.frames.arm(&mut FrameLinks(&mut self.states), index, now);
        }
        let index = self.unread.pop_due(&mut UnreadLinks(&mut self.states), now)?;
        Some((self.id(index), EndReason::DrainTime))
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.frames.next().into_iter().chain(self.unread.next()).min()
    }

    /// Wakes the session's connection, unless it has already been woken since its last turn.
    pub(crate) fn wake(&mut self, index: u32) {
        let state = &mut self.states[index as usize];
        if !state.is_woken {
            state.is_woken = true;
            self.woken.push(index);
        }
    }

    /// Takes the indexes of the woken sessions.
    pub(crate) fn drain_woken(&mut self) -> std::vec::Drain<'_, u32> {
        self.woken.drain(..)
    }

    /// Estimates the buffered bytes of each open session that is not ending. On top of its queued
    /// replies, a write backlog and a large incomplete TLS record each count as
    /// [`UNWRITTEN_SIZE_BYTES_MAX`].
    pub(crate) fn unread_sizes(&self) -> impl Iterator<Item = (usize, SessionId)> + '_ {
        let unread = |state: &SessionState| {
            let large = usize::from(state.unread.is_armed()) + usize::from(state.has_large_part);
            (state.outbox.len() + large * UNWRITTEN_SIZE_BYTES_MAX, state.id)
        };
        self.all().filter(|state| state.is_open && state.ending.is_none()).map(unread)
    }

    /// All open sessions.
    pub(crate) fn ids(&self) -> Vec<SessionId> {
        self.all().filter(|state| state.is_open).map(|state| state.id).collect()
    }

    /// The stalled sessions that won't get another turn unless the locks wake them.
    #[cfg(test)]
    pub(crate) fn asleep(&self) -> impl Iterator<Item = SessionId> {
        let is_asleep =
            |state: &&SessionState| state.is_stalled && !state.is_woken && state.ending.is_none();
        self.all().filter(is_asleep).map(|state| state.id)
    }

    /// Each open session, with the number of its acquires that are waiting for a reply.
    #[cfg(test)]
    pub(crate) fn waiting_counts(&self) -> impl Iterator<Item = (SessionId, u32)> {
        self.all().filter(|state| state.is_open).map(|state| (state.id, state.in_flight_count))
    }

    /// The sessions whose replies are still being written to the socket.
    pub(crate) fn unread(&self) -> Vec<SessionId> {
        let is_unread = |state: &&SessionState| {
            state.unread.is_armed() && state.ending.is_none_or(EndReason::flushes)
        };
        self.all().filter(is_unread).map(|state| state.id).collect()
    }

    fn id(&self, index: u32) -> SessionId {
        self.states[index as usize].id
    }

    fn all(&self) -> impl Iterator<Item = &SessionState> {
        self.states.iter().map(|(_, state)| state)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Other tables grow to the highest index, and the seeds of the simulation depend on the order.
    #[test]
    fn the_index_that_was_freed_last_is_used_first() {
        let mut sessions = Sessions::new();
        let [zero, _, two] = [(); 3].map(|()| sessions.reserve(0).expect("room"));
        sessions.cancel(two);
        sessions.open(zero);
        sessions.close(zero);
        assert_eq!([(); 3].map(|()| sessions.reserve(1).expect("room").index()), [0, 2, 3]);
        assert!(!sessions.is_open(zero));
    }

    #[test]
    fn waiting_requests_are_bounded_per_session_and_together() {
        let mut sessions = Sessions::new();
        let mut open = || {
            let session = sessions.reserve(0).expect("room");
            sessions.open(session);
            session
        };
        let (one, two) = (open(), open());
        for _ in 1..IN_FLIGHT_TOTAL_COUNT_MAX {
            sessions.begin_waiting(one);
        }
        assert!(sessions.may_wait(two, 1));
        sessions.begin_waiting(two);
        assert!(!sessions.may_wait(two, 2));
        sessions.end_waiting(one);
        assert!(!sessions.may_wait(two, 1));
        assert!(sessions.may_wait(two, 2));
        sessions.end_all_waiting(one);
        assert_eq!(sessions.in_flight_count(), 1);
    }
}
