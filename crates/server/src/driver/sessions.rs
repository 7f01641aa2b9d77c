//! What a client's connection asks of the engine, from its handshake to its end.

use super::Shared;
use super::engines::either;
use crate::limits::READ_SIZE_BYTES;
use crate::os::memory;
use std::cell::RefCell;
use std::net::SocketAddr;
use std::task::Waker;
use ticketing_engine::requests::access::logins::{Login, LoginRefusal};
use ticketing_engine::requests::{Backlog, Outgoing, Turn};
use ticketing_lock_core::SessionId;

/// The buffers of an I/O thread. A task uses them within one poll only.
pub(crate) struct Scratch {
    /// Input from the socket.
    pub(crate) input: Box<[u8]>,
    /// Replies to write.
    pub(crate) out: Vec<u8>,
    /// Whether the engine has woken another connection since this flag was last cleared.
    pub(crate) has_woken: bool,
    /// Tasks to wake after the lock is released.
    wakers: Vec<Waker>,
}

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::new(Scratch {
        input: vec![0; READ_SIZE_BYTES].into_boxed_slice(),
        out: Vec::new(),
        has_woken: false,
        wakers: Vec::new(),
    });
}

/// Runs a function with this thread's buffers.
pub(crate) fn with_scratch<T>(use_them: impl FnOnce(&mut Scratch) -> T) -> T {
    SCRATCH.with_borrow_mut(use_them)
}

impl Shared {
    /// Reserves a session ID. Returns `None` if all session indexes are in use.
    pub(crate) fn reserve(&self, random: u64) -> Option<SessionId> {
        either!(&mut self.lock().engine, |engine| engine.reserve(random))
    }

    /// Gives up a reserved session.
    pub(crate) fn cancel(&self, session: SessionId) {
        either!(&mut self.lock().engine, |engine| engine.cancel(session));
    }

    /// Opens a reserved session once the client at `peer` has authenticated.
    pub(crate) fn open(
        &self,
        session: SessionId,
        peer: SocketAddr,
        login: Login,
    ) -> Result<(), LoginRefusal> {
        let mut state = self.lock();
        let index = session.index() as usize;
        let now = self.clock.now();
        if state.session_wakers.len() <= index {
            state.session_wakers.resize(index + 1, None);
            state.heard_at.resize(index + 1, now);
        }
        state.heard_at[index] = now;
        either!(&mut state.engine, |engine| {
            engine.record_client(session, peer, memory::left_for_locks_bytes() == 0);
            engine.open_as(session, login)
        })?;
        self.turns.record_opened();
        Ok(())
    }

    /// The name of an open session's application, if it has one.
    pub(crate) fn application(&self, session: SessionId) -> Option<String> {
        let client = either!(&self.lock().engine, |engine| engine.holders().of_session(session));
        client.application().map(str::to_owned)
    }

    /// The address of a session's client, if it is still known.
    pub(crate) fn peer(&self, session: SessionId) -> Option<SocketAddr> {
        either!(&self.lock().engine, |engine| engine.holders().of_session(session)).address
    }

    /// Runs one turn of a session: passes the first `input_size` bytes of `scratch.input` to the
    /// engine, and appends the session's replies to `scratch.out`.
    pub(crate) fn turn(
        &self,
        session: SessionId,
        input_size: usize,
        scratch: &mut Scratch,
    ) -> Turn {
        let Scratch { input, out, has_woken, wakers } = scratch;
        let mut state = self.lock();
        // Read with the lock held, so that the engine never sees time go backwards.
        let now = self.clock.now();

        // Under full load the timer task may run late, so every turn handles expired deadlines too.
        self.handle_due(&mut state, now);
        if input_size > 0 {
            state.heard_at[session.index() as usize] = now;
        }

        let turn = either!(&mut state.engine, |engine| {
            engine.set_memory_left(memory::left_for_locks_bytes());
            let turn = engine.turn(session, &input[..input_size], now, out);
            let excess_bytes = memory::excess_bytes();
            if excess_bytes > 0 {
                engine.relieve(excess_bytes, now);
            }
            turn
        });

        state.collect(wakers);
        let wants_disk = turn == Turn::Stall || state.engine.wants_disk();
        self.notify_peers(&mut state);
        self.unlock(state);

        if wants_disk {
            self.disk.notify_one();
        }
        *has_woken |= !wakers.is_empty();
        wakers.drain(..).for_each(Waker::wake);
        turn
    }

    /// Records whether the session has replies waiting to be written.
    pub(crate) fn set_backlog(&self, session: SessionId, backlog: Backlog) {
        let mut state = self.lock();
        let now = self.clock.now();
        either!(&mut state.engine, |engine| engine.set_backlog(session, backlog, now));
    }

    /// Removes a batch of a disconnected session's waiters. Returns whether there may be more.
    pub(crate) fn leave_queues(&self, session: SessionId) -> bool {
        self.change(|state, now| {
            either!(&mut state.engine, |engine| engine.leave_queues(session, now))
        })
    }

    /// Records whether the session's connection is buffering a large, incomplete TLS record.
    pub(crate) fn set_large_part(&self, session: SessionId, has_large_part: bool) {
        let mut state = self.lock();
        let now = self.clock.now();
        either!(&mut state.engine, |engine| engine.set_large_part(session, has_large_part, now));
    }

    pub(crate) fn close(&self, session: SessionId, outgoing: &Outgoing) {
        self.turns.record_closed();
        self.change(|state, now| {
            state.session_wakers[session.index() as usize] = None;
            either!(&mut state.engine, |engine| engine.close(session, outgoing, now));
        });
    }
}
