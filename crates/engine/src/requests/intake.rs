//! Decodes a connection's input and executes the requests. Checks run in the order that the
//! protocol specifies: field values, the node's role, the client's rights, capacity. Since the role
//! comes before the rights, only the leader's configuration decides which keys a client may use.

use super::access::rights::Rights;
use super::command::KeyList;
use super::locks::{Admission, Locks};
use super::message::{Acquire, Message, Release};
use super::replies::Current;
use super::statistics::busy::BusyLimit;
use super::{EndReason, Engine, Turn};
use std::sync::Arc;
use ticketing_lock_core::{Command, Instant, Owner, SessionId};
use ticketing_wire_codec::limits::{REQUEST_SIZE_BYTES_MAX, TOKEN_MIN};
use ticketing_wire_codec::{
    ErrorCode, Keys, Operation, Reply, RequestFault, RequestId, Step, decode_request,
};

/// Why execution stopped.
enum Stop {
    Fault(RequestFault),
    /// No complete frame is left.
    Incomplete,
    /// The next request has to wait.
    Stall,
}

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<L: Locks> Engine<L> {
    pub(super) fn process_input(
        &mut self,
        session: SessionId,
        input: &[u8],
        now: Instant,
        out: &mut Vec<u8>,
    ) -> Turn {
        let mut current = Current { session, out };
        self.sessions.input_size_bytes += input.len() as u64;
        let state = self.sessions.get(session);
        let was_stalled = std::mem::take(&mut state.is_stalled);
        if was_stalled || !input.is_empty() {
            state.silence.restart(now);
        }

        let (used, stop) = if state.buffered.is_empty() {
            if input.is_empty() {
                return Turn::Serve;
            }
            let (used, stop) = self.execute_frames(&mut current, input, now);
            self.buffer_rest(session, &input[used..], &stop);
            (used, stop)
        } else if was_stalled {
            assert!(input.is_empty(), "a stalled connection reads nothing");
            let buffered = std::mem::take(&mut state.buffered);
            let (used, stop) = self.execute_frames(&mut current, &buffered, now);
            self.buffer_rest(session, &buffered[used..], &stop);
            self.sessions.recycle(buffered);
            (used, stop)
        } else {
            self.complete_buffered(&mut current, input, now)
        };

        self.finish_input(session, used, stop, now)
    }

    /// Completes the buffered frame, then continues in the input without copying it.
    fn complete_buffered(
        &mut self,
        current: &mut Current<'_>,
        input: &[u8],
        now: Instant,
    ) -> (usize, Stop) {
        let session = current.session;
        let mut buffered = std::mem::take(&mut self.sessions.get(session).buffered);
        let buffered_size = buffered.len();
        let moved = input.len().min(REQUEST_SIZE_BYTES_MAX - buffered_size);
        buffered.extend_from_slice(&input[..moved]);

        let (mut used, mut stop) = self.execute_frames(current, &buffered, now);
        if used < buffered_size {
            // Either no frame is complete and the buffer took all of the input, or the first frame
            // is malformed or has to wait.
            self.sessions.get(session).buffered = buffered;
            if matches!(stop, Stop::Stall) {
                self.sessions.get(session).buffered.extend_from_slice(&input[moved..]);
            }
            return (used, stop);
        }

        self.sessions.recycle(buffered);
        let mut rest = &input[used - buffered_size..];
        if matches!(stop, Stop::Incomplete) && !rest.is_empty() {
            let (more, last) = self.execute_frames(current, rest, now);
            rest = &rest[more..];
            used += more;
            stop = last;
        }
        self.buffer_rest(session, rest, &stop);
        (used, stop)
    }

    /// Executes the complete frames in `bytes`. Returns the number of bytes consumed, and why it
    /// stopped.
    fn execute_frames(
        &mut self,
        current: &mut Current<'_>,
        bytes: &[u8],
        now: Instant,
    ) -> (usize, Stop) {
        let rights = self.sessions.rights(current.session).cloned();
        let mut used = 0;
        loop {
            match decode_request(&bytes[used..]) {
                Ok(Step::Complete { value, size }) => {
                    let rights = rights.as_ref();
                    // The first two arms are shortcuts past `Message::classify`, in which the
                    // compiler specialises the inlined call for a single key.
                    let is_done = match value.operation {
                        Ok(Operation::Acquire {
                            wait_seconds,
                            lease_seconds,
                            keys: keys @ Keys::One(_),
                        }) => {
                            let acquire = Acquire { wait_seconds, lease_seconds, keys };
                            self.execute_acquire(current, value.request_id, acquire, rights, now)
                        }
                        // A lower token may mark a withdrawal or a probe.
                        Ok(Operation::Release { token, keys: keys @ Keys::One(_) })
                            if token.get() >= TOKEN_MIN =>
                        {
                            let release = Release { token, keys };
                            self.execute_release(current, value.request_id, release, rights, now)
                        }
                        _ => self.execute_message(current, &bytes[used..used + size], rights, now),
                    };
                    if !is_done {
                        return (used, Stop::Stall);
                    }
                    used += size;
                }
                Ok(Step::Incomplete) => return (used, Stop::Incomplete),
                // Answer the earlier requests before closing. The invalid frame will be decoded
                // again when the session resumes.
                Err(_) if self.locks.is_undecided(current.session) => return (used, Stop::Stall),
                Err(fault) => return (used, Stop::Fault(fault)),
            }
        }
    }

    /// The slow path, which executes a complete frame of any kind. Returns `false` if the frame has
    /// to be retried later.
    #[inline(never)]
    fn execute_message(
        &mut self,
        current: &mut Current<'_>,
        bytes: &[u8],
        rights: Option<&Arc<Rights>>,
        now: Instant,
    ) -> bool {
        // Taking the caller's decoded frame would force it into memory in the shortcuts too.
        let Ok(Step::Complete { value: frame, .. }) = decode_request(bytes) else {
            unreachable!("the caller has decoded these bytes");
        };

        let session = current.session;
        let request_id = frame.request_id;
        let code = match Message::classify(frame, bytes, session) {
            Message::Acquire(acquire) => {
                return self.execute_acquire(current, request_id, acquire, rights, now);
            }
            Message::Release(release) => {
                return self.execute_release(current, request_id, release, rights, now);
            }
            Message::Withdrawal { target } => {
                return self.execute_withdrawal(current, request_id, Some(target), now);
            }
            Message::Probe => {
                return self.execute_withdrawal(current, request_id, None, now);
            }
            Message::Renewal { token, key } => {
                return self.execute_renewal(current, request_id, token, key, rights, now);
            }
            // Queue position hints and names get `BadKey`, whatever the node's role. This reply can
            // overtake grants that are waiting for the log, and any other reply would then make the
            // client think that their leases began later than they did.
            Message::QueueHint(hint) => {
                self.sessions.get(session).queue_hints.add(hint, &mut self.queue_clock, now);
                ErrorCode::BadKey
            }
            Message::Name(name) => {
                self.sessions.clients.set_name(session, name);
                self.sessions.get(session).silence.record_name();
                ErrorCode::BadKey
            }
            Message::Invalid(kind, code) => {
                if kind.is_acquire() {
                    self.sessions.get(session).queue_hints.take(request_id);
                }
                code
            }
        };

        current.reply(Reply::Refused { request_id, code });
        true
    }

    /// Executes an acquire. Returns `false` if the session has to stall and retry it later.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn execute_acquire(
        &mut self,
        current: &mut Current<'_>,
        request_id: RequestId,
        acquire: Acquire<'_>,
        rights: Option<&Arc<Rights>>,
        now: Instant,
    ) -> bool {
        let first_sent = self.sessions.get(current.session).queue_hints.take(request_id);

        if let Some(refusal) = self.locks.refusal(request_id, now) {
            self.sessions.unavailable.acquires += 1;
            self.locks.record_refusal(&self.sessions, current.session, refusal, now);
            current.reply(refusal);
            return true;
        }

        if self.refuse_foreign_keys(current, request_id, acquire.keys, rights) {
            return true;
        }

        if !self.sessions.may_wait(current.session, self.in_flight_count_max) {
            self.sessions.busy.record(BusyLimit::Requests, current.session);
            current.reply(Reply::Busy { request_id });
            return true;
        }

        match self.locks.admit_acquire(acquire) {
            Admission::Busy => {
                self.sessions.busy.record(BusyLimit::Memory, current.session);
                current.reply(Reply::Busy { request_id });
                return true;
            }
            Admission::Later => {
                if first_sent.is_some() {
                    self.sessions.get(current.session).queue_hints.put_back(request_id);
                }
                return false;
            }
            Admission::Never(code) => {
                self.sessions.unavailable.acquires += 1;
                current.reply(Reply::Refused { request_id, code });
                // The refusal makes the client forget who leads, but it still needs a draining
                // leader for its renewals. So announce the leader again.
                if let Some(leader) = self.locks.leader_announcement() {
                    current.reply(leader);
                }
                return true;
            }
            Admission::Now => {}
        }

        let owner = current.owner(request_id);
        let since = match (acquire.wait_seconds, first_sent) {
            (0, _) => 0,
            (_, None) => self.queue_clock.read(now),
            (_, Some(first)) => self.sessions.get(owner.session).queue_hints.enqueue_time(
                first,
                &mut self.queue_clock,
                now,
            ),
        };
        self.locks.acquire(&mut self.sessions, current, owner, acquire, since, now);
        true
    }

    /// Executes a release. Returns `false` if the session has to stall and retry it later.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn execute_release(
        &mut self,
        current: &mut Current<'_>,
        request_id: RequestId,
        release: Release<'_>,
        rights: Option<&Arc<Rights>>,
        now: Instant,
    ) -> bool {
        // A refused release doesn't show that the client has no connection to the leader, as it may
        // be a parallel retry of a slow attempt. So `record_refusal` isn't called.
        if let Some(refusal) = self.locks.refusal(request_id, now) {
            self.sessions.unavailable.releases += 1;
            current.reply(refusal);
            return true;
        }

        if self.refuse_foreign_keys(current, request_id, release.keys, rights) {
            return true;
        }
        if self.locks.stalls() {
            return false;
        }

        let owner = current.owner(request_id);
        let mut keys = KeyList::new();
        self.locks.execute(&mut self.sessions, current, owner, keys.release(owner, release), now);
        true
    }

    /// Executes a withdrawal, or a probe if `target` is `None`. Neither names a lock, so neither
    /// needs rights. Returns `false` if the session has to stall and retry the request later.
    fn execute_withdrawal(
        &mut self,
        current: &mut Current<'_>,
        request_id: RequestId,
        target: Option<Owner>,
        now: Instant,
    ) -> bool {
        let owner = current.owner(request_id);
        let replaced = target.map(|target| target.session).filter(|other| *other != owner.session);

        if let Some(refusal) = self.locks.refusal(request_id, now) {
            self.sessions.unavailable.releases += 1;
            // A probe or a withdrawal within one session is tied to its connection, so it doesn't
            // show that the client has no connection to the leader.
            if replaced.is_some() {
                self.locks.record_refusal(&self.sessions, owner.session, refusal, now);
            }
            current.reply(refusal);
            return true;
        }

        if self.locks.stalls() {
            return false;
        }

        if target.is_none() {
            self.sessions.get(owner.session).silence.record_probe();
        } else if let Some(replaced) = replaced
            && self.sessions.is_open(replaced)
        {
            self.end(replaced, EndReason::Withdrawn, now);
        }

        let command = Command::Withdraw { owner, target: target.unwrap_or(owner) };
        self.locks.execute(&mut self.sessions, current, owner, command, now);
        true
    }

    /// Refuses the request if one of its keys is outside the client's rights. Returns whether the
    /// request was refused.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn refuse_foreign_keys(
        &mut self,
        current: &mut Current<'_>,
        request_id: RequestId,
        keys: Keys<'_>,
        rights: Option<&Arc<Rights>>,
    ) -> bool {
        let Some(rights) = rights else { return false };
        let Some(key) = rights.foreign(keys) else { return false };

        self.sessions.logins.foreign_keys.record(current.session, rights, key);
        current.reply(Reply::Refused { request_id, code: ErrorCode::BadKey });
        true
    }

    fn buffer_rest(&mut self, session: SessionId, rest: &[u8], stop: &Stop) {
        if !rest.is_empty() && !matches!(stop, Stop::Fault(_)) {
            self.sessions.buffer(session, rest);
        }
    }

    /// Updates the session's state and frame deadline after its input was processed.
    fn finish_input(&mut self, session: SessionId, used: usize, stop: Stop, now: Instant) -> Turn {
        match stop {
            Stop::Fault(fault) => {
                let reason = EndReason::Fault(fault);
                self.end(session, reason, now);
                Turn::End(reason)
            }
            Stop::Incomplete => {
                let has_begun = !self.sessions.get(session).buffered.is_empty();
                let is_timed = self.sessions.is_frame_timed(session);
                // The deadline belongs to one frame. It restarts if an earlier frame was completed.
                if !has_begun {
                    self.sessions.set_frame_begun(session, None);
                } else if used > 0 || !is_timed {
                    self.sessions.set_frame_begun(session, Some(now));
                }
                Turn::Serve
            }
            Stop::Stall => {
                self.sessions.set_frame_begun(session, None);
                self.sessions.get(session).is_stalled = true;
                Turn::Stall
            }
        }
    }
}
