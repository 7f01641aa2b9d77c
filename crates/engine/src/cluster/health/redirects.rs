//! Finds the clients that reach this follower but not the leader.
//!
//! The leader doesn't notice their absence while it is serving other clients. Counting redirects
//! doesn't reveal them either, because a healthy client may send thousands of requests before its
//! connection to the leader is open. But while the leader is granting locks, only a client that is
//! cut off keeps coming back.
//!
//! The result is only a warning for operators: it never changes the leader or a node's health.

use crate::limits::{
    CUT_OFF_WARNING_TIME, REDIRECT_PAUSE_MAX, REDIRECT_ROUND_COUNT_MIN, REDIRECT_ROUND_TIME,
    REDIRECT_TIME_MAX,
};
use crate::requests::sessions::clients::ClientInfo;
use crate::requests::sessions::holders::Holders;
use ticketing_lock_core::{Instant, SessionId};

/// A client that this node has kept redirecting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutOffClient {
    pub client: ClientInfo,
    /// The leader that the client failed to reach. Another node may be the leader by now.
    pub leader_slot: u8,
}

#[derive(Debug, Default)]
pub(crate) struct Redirects {
    /// Each session's current run of redirects, indexed by session index. Cleared when the leader
    /// changes.
    streaks: Vec<Option<Streak>>,
    /// The last client that was found to be cut off, and when the warning about it expires.
    latest: Option<(CutOffClient, Instant)>,
    /// How many streaks of redirects have lasted long enough for a warning. A streak then restarts,
    /// so this keeps growing while a client is cut off.
    long_count: u64,
}

/// The redirects of one connection to one leader, without a long pause.
#[derive(Clone, Copy, Debug)]
struct Streak {
    session: SessionId,
    first_at: Instant,
    last_at: Instant,
    /// When the latest round of redirects began. Redirects within [`REDIRECT_ROUND_TIME`] of this
    /// time count as one round.
    round_at: Instant,
    round_count: u32,
}

impl Redirects {
    /// Records a redirect to the leader, and marks the client as cut off if its redirects have
    /// continued for too long.
    pub(crate) fn record(
        &mut self,
        session: SessionId,
        leader_slot: u8,
        clients: Holders<'_>,
        now: Instant,
    ) {
        let index = session.index() as usize;
        if self.streaks.len() <= index {
            self.streaks.resize(index + 1, None);
        }

        let earlier = self.streaks[index].filter(|streak| streak.continues(session, now));
        let streak = self.streaks[index].insert(earlier.unwrap_or(Streak::new(session, now)));
        streak.extend(now);

        if streak.is_long() {
            *streak = Streak::new(session, now);
            let cut_off = CutOffClient { client: clients.of_session(session), leader_slot };
            self.latest = Some((cut_off, now.after(CUT_OFF_WARNING_TIME)));
            self.long_count += 1;
        }
    }

    pub(crate) fn record_leader_change(&mut self) {
        self.streaks.clear();
    }

    /// The last client that was cut off from the leader, unless that warning has expired.
    pub(crate) fn cut_off(&self, now: Instant) -> Option<&CutOffClient> {
        self.latest.as_ref().filter(|(_, until)| now < *until).map(|(client, _)| client)
    }

    pub(crate) const fn long_count(&self) -> u64 {
        self.long_count
    }
}

impl Streak {
    const fn new(session: SessionId, now: Instant) -> Self {
        Self { session, first_at: now, last_at: now, round_at: now, round_count: 1 }
    }

    /// Whether a redirect at `now` belongs to this streak. The full session id is compared, because
    /// a new connection may reuse the index of a closed one.
    fn continues(&self, session: SessionId, now: Instant) -> bool {
        self.session == session && self.last_at.until(now) < REDIRECT_PAUSE_MAX
    }

    fn extend(&mut self, now: Instant) {
        self.last_at = now;
        if self.round_at.until(now) >= REDIRECT_ROUND_TIME {
            self.round_at = now;
            self.round_count += 1;
        }
    }

    fn is_long(&self) -> bool {
        self.first_at.until(self.last_at) >= REDIRECT_TIME_MAX
            && self.round_count >= REDIRECT_ROUND_COUNT_MIN
    }
}
