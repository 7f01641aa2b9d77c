//! The task of an authenticated connection. It owns the socket and the unwritten replies; the
//! engine has the rest of the session's state.

use crate::driver::Shared;
use crate::driver::sessions::{Scratch, with_scratch};
use crate::limits::{READ_SIZE_BYTES_MIN, READS_PER_POLL_MAX, UNWRITTEN_SIZE_BYTES_MAX};
use crate::network::transport::stream::Transport;
use crate::os::memory;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use ticketing_engine::requests::access::logins::{Login, LoginRefusal};
use ticketing_engine::requests::{Backlog, EndReason, Outgoing, Turn};
use ticketing_lock_core::SessionId;
use ticketing_wire_codec::limits::HEAD_SIZE_BYTES;
use ticketing_wire_codec::{Reply, ReplyRules, RequestId, Step, decode_reply};

/// The encoded reply to a release.
type ReleaseReply = [u8; HEAD_SIZE_BYTES + size_of::<RequestId>()];

/// A session in the engine, reserved just before the server sends its hello. Dropping it ends
/// the session.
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
    /// Whether replies are waiting for space in the socket, so the slow-reader timeout is running.
    is_behind: bool,
    /// Whether the engine has been told that a large, incomplete TLS record is buffered.
    has_large_part: bool,
    is_waker_set: bool,
    /// Whether the connection has just yielded to the others, which entitles it to full-size reads.
    has_waited: bool,
    /// The value of [`Shared::delay_count()`] when the socket was last read.
    delay_count: u32,
    /// A release's reply, delayed by one poll so that the next holder's grant is written first.
    held_back: Option<ReleaseReply>,
}

pub(crate) struct Ended {
    /// Why the server ended the connection. `None` if the client or the network did.
    pub(crate) reason: Option<EndReason>,
    /// The client's address. Only set if the server ended the connection.
    pub(crate) peer: Option<SocketAddr>,
    /// The name of the client's application. Only set if the server ended the connection.
    pub(crate) application: Option<String>,
    /// The transport, for the caller to close gracefully. Only set if the server ended the
    /// connection and has written all replies.
    pub(crate) flushed: Option<Transport>,
}

impl Session {
    /// Reserves a session for an unauthenticated connection. `None` if no session index is free.
    pub(crate) fn reserve(shared: &Arc<Shared>, random: u64) -> Option<Self> {
        let id = shared.reserve(random)?;
        let shared = Arc::clone(shared);
        let outgoing = Outgoing::default();
        Some(Self { shared, id, is_open: false, outgoing })
    }

    pub(crate) const fn id(&self) -> SessionId {
        self.id
    }

    /// Opens the session once the client at `peer` has authenticated.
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

/// The connection has used up its read budget for this poll, and must let other connections run.
struct MoreInput;

/// How a connection has ended.
#[derive(PartialEq, Eq)]
enum Closed {
    /// The server ended the connection after writing all replies.
    Flushed,
    /// The client disconnected, or the server gave up on writing the remaining replies.
    Abruptly,
}

/// How much a connection may read in one poll.
struct ReadBudget {
    /// The limit for each read.
    size_bytes: usize,
    /// The reads so far, up to [`READS_PER_POLL_MAX`].
    read_count: usize,
}

/// Why a connection has stopped reading.
#[derive(PartialEq, Eq)]
enum Input {
    /// The socket has no more input.
    Drained,
    /// Reading is paused, for example because too many replies are waiting to be written.
    Paused,
    /// A read has reached the size limit of the [`ReadBudget`], or no reads are left.
    OverBudget,
}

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

    /// Serves the client until the connection ends. Returns `true` if the server ended it after
    /// writing all replies.
    #[expect(clippy::manual_async_fn, reason = "an `async fn` would store `self` twice")]
    pub(crate) fn serve(&mut self) -> impl Future<Output = bool> {
        async move {
            loop {
                match poll_fn(|cx| with_scratch(|scratch| self.drive(cx, scratch))).await {
                    Err(closed) => return closed == Closed::Flushed,
                    Ok(MoreInput) => self.session.shared.turns.wait().await,
                }
                self.has_waited = true;
            }
        }
    }

    /// Ends the session. The socket may stay open for a while.
    pub(crate) async fn end(self, is_flushed: bool) -> Ended {
        let Self { transport, turn, mut session, .. } = self;
        // Count the bytes that rustls has accepted as written. It may have sent them without
        // telling us, for example ahead of an alert, so the grants in them must not be revoked.
        session.outgoing.mark_written(transport.in_flight_size_bytes());
        while session.shared.leave_queues(session.id) {
            session.shared.turns.wait().await;
        }
        let reason = if let Turn::End(reason) = turn { Some(reason) } else { None };
        let peer = reason.and_then(|_| session.shared.peer(session.id));
        let application = reason.and_then(|_| session.shared.application(session.id));
        Ended { reason, peer, application, flushed: is_flushed.then_some(transport) }
    }

    /// Reads, executes and writes until the connection has to wait, uses up its read budget or
    /// ends.
    fn drive(
        &mut self,
        cx: &mut Context<'_>,
        scratch: &mut Scratch,
    ) -> Poll<Result<MoreInput, Closed>> {
        self.register_waker(cx);
        let size_bytes = limit_under_memory_pressure(self.fair_read_size(scratch));
        let mut budget = ReadBudget { size_bytes, read_count: 0 };
        let was_held_back = self.restore_release_reply(scratch);

        loop {
            let input = self.read_and_execute(cx, scratch, &mut budget)?;
            let may_hold_back = !was_held_back && input != Input::OverBudget;
            if may_hold_back && self.hold_back_release_reply(cx, scratch) {
                return Poll::Pending;
            }
            self.write_and_close_if_done(cx, &mut scratch.out)?;
            match input {
                // Writing has freed enough space to resume reading. Loop, because nothing else
                // would wake this task.
                Input::Paused if self.may_read(&[]) => {}
                Input::Paused | Input::Drained => return Poll::Pending,
                Input::OverBudget => return Poll::Ready(Ok(MoreInput)),
            }
        }
    }

    /// Lets the engine wake this task when it has a reply for the session.
    fn register_waker(&mut self, cx: &Context<'_>) {
        if !self.is_waker_set {
            self.is_waker_set = true;
            self.session.shared.set_waker(self.session.id, cx.waker());
        }
    }

    /// Returns the read size for this poll. It is the connection's fair share, or the whole buffer
    /// if the connection has just yielded to the others.
    fn fair_read_size(&mut self, scratch: &Scratch) -> usize {
        match std::mem::take(&mut self.has_waited) {
            true => scratch.input.len(),
            false => self.session.shared.turns.first_read_size_bytes(),
        }
    }

    /// Reads and executes input up to the budget. This comes before writing so that a disconnect is
    /// noticed first, and the client's unwritten grants can pass to the next waiters.
    fn read_and_execute(
        &mut self,
        cx: &mut Context<'_>,
        scratch: &mut Scratch,
        budget: &mut ReadBudget,
    ) -> Result<Input, Closed> {
        while budget.read_count < READS_PER_POLL_MAX {
            self.distrust_socket_after_delay();
            let could_read = self.may_read(&scratch.out);
            let input_size = self
                .read(cx, scratch, budget.size_bytes)
                .inspect_err(|_| self.peer_closed(cx, &mut scratch.out))?;
            self.report_part();

            // Call the engine once per poll even without input, to fetch any pending replies.
            if input_size > 0 || budget.read_count == 0 {
                self.take_turn(input_size, scratch)?;
            }

            budget.read_count += 1;
            if input_size == budget.size_bytes {
                break;
            }
            if input_size == 0 && self.delay_count == self.session.shared.delay_count() {
                return Ok(if could_read { Input::Drained } else { Input::Paused });
            }
        }
        Ok(Input::OverBudget)
    }

    /// If the process has fallen behind, makes the next read bypass tokio's cached readiness. The
    /// client may have disconnected in the meantime without tokio having noticed yet.
    fn distrust_socket_after_delay(&mut self) {
        let delay_count = self.session.shared.delay_count();
        if delay_count != self.delay_count {
            self.transport.socket().distrust_readiness();
            self.delay_count = delay_count;
        }
    }

    /// Passes the input to the engine, which adds the session's replies to `scratch.out`.
    fn take_turn(&mut self, input_size: usize, scratch: &mut Scratch) -> Result<(), Closed> {
        self.turn = self.session.shared.turn(self.session.id, input_size, scratch);
        self.end_if_out_of_memory();
        if matches!(self.turn, Turn::End(reason) if !reason.flushes()) {
            self.session.outgoing.push(&scratch.out);
            scratch.out.clear();
            return Err(Closed::Abruptly);
        }
        Ok(())
    }

    /// Ends this connection if it is buffering a large, incomplete TLS record and memory has nearly
    /// run out. Leaving this to the engine would be too slow: a task that the engine ends only runs
    /// after all tasks with input, each of which may buffer another record first.
    fn end_if_out_of_memory(&mut self) {
        if self.has_large_part && memory::is_nearly_used_up() {
            self.turn = Turn::End(EndReason::Memory);
        }
    }

    /// Delays a release's reply until the next poll if it is the only new reply and the engine has
    /// woken another connection. The next holder then gets its grant first, which shortens the
    /// key's idle time by one write. Returns whether a reply is being held back.
    fn hold_back_release_reply(&mut self, cx: &Context<'_>, scratch: &mut Scratch) -> bool {
        if scratch.has_woken
            && self.turn == Turn::Serve
            && let Some(reply) = lone_release_reply(&scratch.out)
        {
            self.held_back = Some(reply);
            scratch.out.clear();
            cx.waker().wake_by_ref();
        }
        self.held_back.is_some()
    }

    /// Moves the reply that the previous poll held back into `scratch.out`. Returns whether there
    /// was one.
    fn restore_release_reply(&mut self, scratch: &mut Scratch) -> bool {
        scratch.has_woken = false;
        self.held_back.take().inspect(|reply| scratch.out.extend_from_slice(reply)).is_some()
    }

    /// Writes replies. If the server is ending the connection, returns [`Closed::Flushed`] once the
    /// last reply is written.
    fn write_and_close_if_done(
        &mut self,
        cx: &mut Context<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Closed> {
        self.write(cx, out)?;
        let is_done = matches!(self.turn, Turn::End(_)) && self.session.outgoing.is_empty();
        if is_done { Err(Closed::Flushed) } else { Ok(()) }
    }

    /// Handles the end of the client's input. Tries to write the pending replies, since the client
    /// may still read them, unless they include a grant, which is about to be revoked.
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

    /// Returns the number of bytes read, or 0 if there is no input or reading is paused.
    fn read(
        &mut self,
        cx: &mut Context<'_>,
        scratch: &mut Scratch,
        size_max: usize,
    ) -> Result<usize, Closed> {
        if !self.may_read(&scratch.out) {
            return match self.transport.socket().poll_hang_up(cx) {
                Poll::Ready(()) => Err(Closed::Abruptly),
                Poll::Pending => Ok(0),
            };
        }
        match self.transport.poll_read(cx, &mut scratch.input[..size_max]) {
            Poll::Ready(Ok(size)) if size > 0 => Ok(size),
            Poll::Ready(_) => Err(Closed::Abruptly),
            Poll::Pending => Ok(0),
        }
    }

    /// Writes the queued and the new replies as far as the socket accepts them.
    fn write(&mut self, cx: &mut Context<'_>, out: &mut Vec<u8>) -> Result<(), Closed> {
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
                    return Err(Closed::Abruptly);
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
                Poll::Ready(_) => return Err(Closed::Abruptly),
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

/// Limits the read size while memory is low, because requests and their replies use more memory.
fn limit_under_memory_pressure(read_size: usize) -> usize {
    if memory::excess_bytes() > 0 { read_size.min(READ_SIZE_BYTES_MIN) } else { read_size }
}

/// Returns the reply to a release, if `out` contains nothing else. Withdrawals and renewals are
/// confirmed with the same frames.
fn lone_release_reply(out: &[u8]) -> Option<ReleaseReply> {
    let frame: ReleaseReply = out.try_into().ok()?;
    // The single-server rules also work in a cluster, where replies to releases are identical.
    let Ok(Step::Complete { value, .. }) = decode_reply(&frame, ReplyRules::Single) else {
        return None;
    };
    matches!(value, Reply::Released { .. } | Reply::ReleasedSet { .. }).then_some(frame)
}

#[cfg(test)]
mod tests;
