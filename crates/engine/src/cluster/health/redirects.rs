//! Finds the clients that reach this follower but not the leader.
//!
//! The leader cannot miss them while it serves others. Nor does the number of redirects show them,
//! because a healthy client may send thousands of requests before its connection to the leader is
//! open. But only a client that is cut off keeps coming back. This is for operators alone: it moves
//! no leader, and makes no node unhealthy.

use crate::limits::{
    CUT_OFF_WARNING_TIME, REDIRECT_PAUSE_MAX, REDIRECT_ROUND_COUNT_MIN, REDIRECT_ROUND_TIME,
    REDIRECT_TIME_MAX,
};
use crate::requests::clients::ClientInfo;
use crate::requests::holders::Holders;
use ticketing_lock_core::{Instant, SessionId};

/// A client that this node has kept redirecting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutOffClient {
    pub client: ClientInfo,
    /// The leader that it did not reach. Another node may lead by now.
    pub leader_slot: u8,
}

#[derive(Debug, Default)]
pub(crate) struct Redirects {
    /// By the index of the session. Cleared when the leader changes.
    streaks: Vec<Option<Streak>>,
    /// The client of the last long streak, and until when it is named.
    latest: Option<(CutOffClient, Instant)>,
    /// A long streak begins again, so this grows for as long as a client is cut off.
    long_count: u64,
}

/// The redirects of one connection to one leader, without a long pause.
#[derive(Clone, Copy, Debug)]
struct Streak {
    session: SessionId,
    first_at: Instant,
    last_at: Instant,
    /// When the latest round began. Redirects that follow it closely belong to it.
    round_at: Instant,
    round_count: u32,
}

impl Redirects {
    /// Notes that a request was redirected to a leader that would have served it.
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

    /// The last client that was cut off, if one was lately.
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

    /// A new connection may have the index of one that has closed.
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
