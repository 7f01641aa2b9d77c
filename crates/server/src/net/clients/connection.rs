//! The task of an authenticated connection. It owns the socket and the unwritten replies; the
//! engine has the rest of the session's state.

use crate::limits::{READ_SIZE_BYTES_MIN, READS_PER_POLL_MAX, UNWRITTEN_SIZE_BYTES_MAX};
use crate::net::shared::{Scratch, Shared, with_scratch};
use crate::net::transport::stream::Transport;
use crate::os::memory;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use ticketing_engine::requests::logins::{Login, LoginRefusal};
use ticketing_engine::requests::{Backlog, EndReason, Outgoing, Turn};
use ticketing_lock_core::SessionId;
use ticketing_wire_codec::RequestId;
use ticketing_wire_codec::limits::HEAD_SIZE_BYTES;

/// The size of a reply with only a request id. A grant is longer.
const RELEASED_SIZE_BYTES: usize = HEAD_SIZE_BYTES + size_of::<RequestId>();

/// A session from the hello on. Dropping it ends the session.
pub(crate) struct Session {
    shared: Arc<Shared>,
    id: SessionId,
    /// Whether the connection has authenticated.
    is_open: bool,
    outgoing: Outgoing,
}

/// The connection of a client that has authenticated.
pub(crate) struct Connection {
    transport: Transport,
    session: Session,
    turn: Turn,
    /// Whether replies were left unwritten, so that the drain deadline runs.
    is_behind: bool,
    /// Whether the engine knows of a large part of a TLS record.
    has_large_part: bool,
    is_waker_set: bool,
    /// Whether the next turn is one for which the connection has waited in line.
    has_waited: bool,
    /// The number of delays after which the socket was read.
    delay_count: u32,
    /// The reply to a release, while the next holder's connection writes its grant.
    held_back: Option<[u8; RELEASED_SIZE_BYTES]>,
}

pub(crate) struct Ended {
    /// Why the server ended the connection. `None` if the client or the network did.
    pub(crate) reason: Option<EndReason>,
    /// The address of the client, if there is such a reason.
    pub(crate) peer: Option<SocketAddr>,
    /// The name of its application, if there is such a reason.
    pub(crate) application: Option<String>,
    /// Set if the server ended the connection and has written all replies.
    pub(crate) flushed: Option<Transport>,
}

impl Session {
    /// Reserves a session for a connection that has not authenticated yet. `None` at the limit.
    pub(crate) fn reserve(shared: &Arc<Shared>, random: u64) -> Option<Self> {
        let id = shared.reserve(random)?;
        let (shared, outgoing) = (Arc::clone(shared), Outgoing::default());
        Some(Self { shared, id, is_open: false, outgoing })
    }

    pub(crate) const fn id(&self) -> SessionId {
        self.id
    }

    /// Opens the session of the client at this address.
    pub(crate) fn open(&mut self, peer: SocketAddr, login: Login) -> Result<(), LoginRefusal> {
        self.shared.open(self.id, peer, login)?;
        self.is_open = true;
        Ok(())
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if self.is_open {
            self.shared.close(self.id, &self.outgoing);
        } else {
            self.shared.cancel(self.id);
        }
    }
}

/// Why a connection stopped to use its thread.
enum Stop {
    /// It has ended.
    End { is_flushed: bool },
    /// There is more input than one turn takes.
    MoreInput,
}

/// The connection cannot be used any more.
struct Disconnected;

impl Connection {
    pub(crate) fn new(transport: Transport, session: Session) -> Self {
        Self {
            delay_count: session.shared.delay_count(),
            transport,
            session,
            turn: Turn::Serve,
            is_behind: false,
            has_large_part: false,
            is_waker_set: false,
            has_waited: false,
            held_back: None,
        }
    }

    /// Serves the client until the connection ends. Returns whether all replies are written.
    #[expect(clippy::manual_async_fn, reason = "an `async fn` would store `self` twice")]
    pub(crate) fn serve(&mut self) -> impl Future<Output = bool> {
        async move {
            loop {
                match poll_fn(|cx| with_scratch(|scratch| self.drive(cx, scratch))).await {
                    Stop::End { is_flushed } => return is_flushed,
                    Stop::MoreInput => self.session.shared.turns.wait().await,
                }
                self.has_waited = true;
            }
        }
    }

    /// Ends the session. The socket may stay open for a while.
    pub(crate) async fn end(self, is_flushed: bool) -> Ended {
        let Self { transport, turn, session, .. } = self;
        while session.shared.leave_queues(session.id) {
            session.shared.turns.wait().await;
        }
        let reason = if let Turn::End(reason) = turn { Some(reason) } else { None };
        let peer = reason.and_then(|_| session.shared.peer(session.id));
        let application = reason.and_then(|_| session.shared.application(session.id));
        Ended { reason, peer, application, flushed: is_flushed.then_some(transport) }
    }

    /// Reads, executes and writes as long as there is something to do.
    fn drive(&mut self, cx: &mut Context<'_>, scratch: &mut Scratch) -> Poll<Stop> {
        if !self.is_waker_set {
            self.is_waker_set = true;
            self.session.shared.set_waker(self.session.id, cx.waker());
        }
        let read_size = match std::mem::take(&mut self.has_waited) {
            true => scratch.input.len(),
            false => self.session.shared.turns.first_read_size_bytes(),
        };
        let is_short = memory::excess_bytes() > 0;
        let read_size = if is_short { read_size.min(READ_SIZE_BYTES_MIN) } else { read_size };
        let mut had_turn = false;
        let may_hold_back = self.resume(scratch);
        for _ in 0..READS_PER_POLL_MAX {
            let delay_count = self.session.shared.delay_count();
            if delay_count != self.delay_count {
                // The client may have disconnected during the delay, and tokio may not know yet.
                self.transport.socket().distrust_readiness();
                self.delay_count = delay_count;
            }
            let could_read = self.may_read(&scratch.out);
            let Ok(input_size) = self.read(cx, scratch, read_size) else {
                self.peer_closed(cx, &mut scratch.out);
                return Poll::Ready(Stop::End { is_flushed: false });
            };
            self.report_part();
            if input_size > 0 || !had_turn {
                had_turn = true;
                self.turn = self.session.shared.turn(self.session.id, input_size, scratch);
                // The connections that the engine ends run after all that have input, each of which
                // may take a record's memory first.
                if self.has_large_part && memory::is_nearly_used_up() {
                    self.turn = Turn::End(EndReason::Memory);
                }
                if matches!(self.turn, Turn::End(reason) if !reason.flushes()) {
                    self.session.outgoing.push(&scratch.out);
                    scratch.out.clear();
                    return Poll::Ready(Stop::End { is_flushed: false });
                }
            }
            if input_size == read_size {
                break;
            }
            // Read all input before writing. A grant for a client that has disconnected has to pass
            // to the next waiter and must not be written to the socket.
            if input_size > 0 || self.delay_count != self.session.shared.delay_count() {
                continue;
            }
            if may_hold_back && self.hold_back(scratch) {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            if self.write(cx, &mut scratch.out).is_err() {
                return Poll::Ready(Stop::End { is_flushed: false });
            }
            if self.is_over() {
                return Poll::Ready(Stop::End { is_flushed: true });
            }
            if could_read || !self.may_read(&[]) {
                return Poll::Pending;
            }
        }
        if self.write(cx, &mut scratch.out).is_err() {
            return Poll::Ready(Stop::End { is_flushed: false });
        }
        if self.is_over() {
            return Poll::Ready(Stop::End { is_flushed: true });
        }
        Poll::Ready(Stop::MoreInput)
    }

    /// Keeps the only reply for the next poll if its request has woken another connection. That one
    /// then writes its grant first, and the key is idle for one write less.
    fn hold_back(&mut self, scratch: &mut Scratch) -> bool {
        if scratch.has_woken
            && self.turn == Turn::Serve
            && let Ok(reply) = scratch.out[..].try_into()
        {
            self.held_back = Some(reply);
            scratch.out.clear();
        }
        self.held_back.is_some()
    }

    /// Prepares the buffers for a poll. Returns `false` if a reply was held back for it.
    fn resume(&mut self, scratch: &mut Scratch) -> bool {
        scratch.has_woken = false;
        self.held_back.take().inspect(|reply| scratch.out.extend_from_slice(reply)).is_none()
    }

    /// Whether the server ends the connection and has written all replies.
    fn is_over(&self) -> bool {
        matches!(self.turn, Turn::End(_)) && self.session.outgoing.is_empty()
    }

    /// Handles the end of the client's input. The client may still read replies to its releases.
    /// But if a grant is unwritten, nothing is written, because that grant is taken back.
    fn peer_closed(&mut self, cx: &mut Context<'_>, out: &mut Vec<u8>) {
        self.session.outgoing.push(out);
        out.clear();
        if self.session.outgoing.undelivered_grants().next().is_none() {
            // The client may be gone, so errors are ignored.
            let _ = self.write(cx, out);
        }
    }

    fn may_read(&self, out: &[u8]) -> bool {
        let unwritten_size = self.session.outgoing.unwritten().len() + out.len();
        let is_allowed =
            || unwritten_size < UNWRITTEN_SIZE_BYTES_MAX && memory::excess_bytes() == 0;
        self.turn == Turn::Serve && (unwritten_size == 0 || is_allowed())
    }

    /// Returns the size of the input, 0 if there is none or none may be read now.
    fn read(
        &mut self,
        cx: &mut Context<'_>,
        scratch: &mut Scratch,
        size_max: usize,
    ) -> Result<usize, Disconnected> {
        if !self.may_read(&scratch.out) {
            return match self.transport.socket().poll_hang_up(cx) {
                Poll::Ready(()) => Err(Disconnected),
                Poll::Pending => Ok(0),
            };
        }
        match self.transport.poll_read(cx, &mut scratch.input[..size_max]) {
            Poll::Ready(Ok(size)) if size > 0 => Ok(size),
            Poll::Ready(_) => Err(Disconnected),
            Poll::Pending => Ok(0),
        }
    }

    /// Writes the queued and the new replies as far as the socket accepts them.
    fn write(&mut self, cx: &mut Context<'_>, out: &mut Vec<u8>) -> Result<(), Disconnected> {
        let Self { transport, session, .. } = self;
        let mut has_moved = false;
        if session.outgoing.is_empty() && !out.is_empty() {
            // Common case: the socket takes everything, and nothing is copied.
            match transport.poll_write(cx, out) {
                Poll::Ready(Ok(size)) if size == out.len() => {
                    out.clear();
                    return Ok(());
                }
                Poll::Ready(Ok(size)) => {
                    session.outgoing.push(out);
                    session.outgoing.mark_written(size);
                }
                Poll::Ready(Err(_)) => {
                    session.outgoing.push(out);
                    out.clear();
                    return Err(Disconnected);
                }
                Poll::Pending => session.outgoing.push(out),
            }
        } else {
            session.outgoing.push(out);
        }
        out.clear();
        while !session.outgoing.is_empty() {
            match transport.poll_write(cx, session.outgoing.unwritten()) {
                Poll::Ready(Ok(size)) if size > 0 => session.outgoing.mark_written(size),
                Poll::Ready(_) => return Err(Disconnected),
                Poll::Pending => break,
            }
            has_moved = true;
        }
        self.report_backlog(has_moved);
        Ok(())
    }

    fn report_part(&mut self) {
        let has_large_part = self.transport.has_large_part();
        if has_large_part != self.has_large_part {
            self.has_large_part = has_large_part;
            self.session.shared.set_large_part(self.session.id, has_large_part);
        }
    }

    fn report_backlog(&mut self, has_moved: bool) {
        let is_behind = !self.session.outgoing.is_empty();
        if is_behind && (has_moved || !self.is_behind) {
            self.session.shared.set_backlog(self.session.id, Backlog::Moving);
        } else if !is_behind && self.is_behind {
            self.session.shared.set_backlog(self.session.id, Backlog::None);
        }
        self.is_behind = is_behind;
    }
}

#[cfg(test)]
mod tests;
