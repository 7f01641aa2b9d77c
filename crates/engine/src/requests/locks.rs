//! The interface between sessions and locks.

use super::Counters;
use super::message::Acquire;
use super::replies::Current;
use super::sessions::Sessions;
use super::sessions::clients::Clients;
use super::statistics::key_log::KeyLog;
use ticketing_lock_core::{Command, Instant, Lease, LockTable, Owner, SessionId};
use ticketing_wire_codec::{ErrorCode, Reply, RequestId, Token};

/// Whether a request may be executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// Refused for lack of memory.
    Busy,
    /// The request must be retried later. Its session stops reading until it is woken.
    Later,
    /// The request is refused with this error code.
    Never(ErrorCode),
    Now,
}

/// Access to the lock table for operators.
pub(crate) trait Inspect {
    fn table(&self) -> &LockTable;

    /// The expired locks, busy keys and grants that are waiting to be logged.
    fn key_log(&mut self) -> &mut KeyLog;

    /// See [`KeyLog::identify`].
    fn identify_holders(&mut self, sessions: &Sessions);

    /// The clients in the log of a cluster, which include those of other nodes.
    fn recorded_clients(&self) -> Option<&Clients> {
        None
    }
}

/// The locks behind an engine: local ones take effect at once, replicated ones after a majority has
/// recorded them.
pub(crate) trait Locks: Inspect {
    /// The refusal or redirect that every request gets while this server or node is not serving.
    /// `None` if it is serving.
    fn refusal(&self, request_id: RequestId, now: Instant) -> Option<Reply>;

    /// Records that a client looking for the leader was sent a reply from [`Self::refusal`].
    fn record_refusal(&mut self, _: &Sessions, _: SessionId, _: Reply, _: Instant) {}

    /// Sets how much more memory the locks may use.
    fn set_memory_left(&mut self, _bytes: usize) {}

    /// See [`LockTable::shrink_if_sparse`].
    fn shrink(&mut self, bytes_left: usize, now: Instant) -> bool;

    /// Returns whether requests of every kind have to wait. If so, arranges for stalled sessions to
    /// be woken later.
    fn stalls(&mut self) -> bool {
        false
    }

    fn admit_acquire(&mut self, acquire: Acquire<'_>) -> Admission;

    /// The `L` frame that tells a client which node leads. `None` if no leader is known, and on a
    /// single server, whose clients would close the connection on receiving it.
    fn leader_announcement(&self) -> Option<Reply> {
        None
    }

    /// Executes an acquire. The reply is written to `current`, or queued for its session later.
    /// `since` is the request's enqueue time, or 0 if it cannot wait.
    fn acquire(
        &mut self,
        sessions: &mut Sessions,
        current: &mut Current<'_>,
        owner: Owner,
        acquire: Acquire<'_>,
        since: u64,
        now: Instant,
    );

    /// Decides whether a renewal may be executed. `lease` is the grant's current lease, or `None`
    /// if the lock table has no such grant.
    fn admit_renewal(&mut self, lease: Option<Lease>) -> Admission;

    /// Executes the command of a request that never queues: a release, a withdrawal, a probe or a
    /// renewal. The reply is delivered as in [`Self::acquire`].
    fn execute(
        &mut self,
        sessions: &mut Sessions,
        current: &mut Current<'_>,
        owner: Owner,
        command: Command<'_>,
        now: Instant,
    );

    /// Whether any request of the session is still waiting for the log to decide it. A session that
    /// stalls for this reason is woken once the request is decided.
    fn is_undecided(&self, _session: SessionId) -> bool {
        false
    }

    /// Removes the session's waiters from their queues. Returns whether there may be more, because
    /// a non-durable single server removes a bounded number at a time.
    fn drop_waiters(&mut self, sessions: &mut Sessions, session: SessionId, now: Instant) -> bool;

    /// Revokes a grant, for example because its reply could not be delivered. `token` is `None` if
    /// the undelivered reply was `Indeterminate`, so that the request may or may not have been
    /// granted.
    fn reclaim(
        &mut self,
        sessions: &mut Sessions,
        owner: Owner,
        token: Option<Token>,
        now: Instant,
    );

    /// Revokes a bounded number of the grants made to frozen waiters. Does nothing on a cluster
    /// node, which revokes them through its log.
    fn reclaim_skipped(&mut self, _sessions: &mut Sessions, _now: Instant) {}

    fn session_opened(&mut self, _sessions: &mut Sessions, _session: SessionId) {}

    /// Handles a bounded number of expired deadlines.
    fn handle_timeouts(&mut self, sessions: &mut Sessions, now: Instant);

    fn next_deadline(&self) -> Option<Instant>;

    /// Begins or cancels a drain, in which waiters and acquires are answered `NotActive`.
    fn set_draining(&mut self, sessions: &mut Sessions, is_on: bool, now: Instant);

    fn is_draining(&self) -> bool;

    /// Makes a single server refuse its waiters and all new requests. Does nothing in a cluster.
    fn stop(&mut self, _sessions: &mut Sessions, _now: Instant) {}

    /// Whether every request is refused because a single server is stopping.
    fn is_stopped(&self) -> bool {
        false
    }

    /// The counters for lock table events. The engine fills in the other fields.
    fn counters(&self) -> Counters;
}
