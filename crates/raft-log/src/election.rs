//! When a node starts an election: after its election timeout, early when the connection to the
//! leader closes, and again soon after a failed election.

use crate::consensus::{Consensus, Role};
use crate::limits::{
    CAMPAIGN_COUNT_MAX, CAMPAIGN_PAUSE_TICKS, CAMPAIGN_START_TICKS, CAMPAIGN_STEP_TICKS,
    ELECTION_MARGIN_TICKS, ELECTION_TICKS_MAX, ELECTION_TICKS_MIN, ROUND_TRIP_TICKS_MAX,
    TICK_MILLISECONDS,
};
use crate::random::Random;
use std::time::Duration;

/// A series of elections in quick succession, until there is a leader or the tries run out.
#[derive(Debug)]
struct Campaign {
    ticks_left: usize,
    tries_left: usize,
}

/// The timing of a node's elections. It depends on a random seed, the round-trip time to the peers
/// and the order in which followers campaign.
#[derive(Debug)]
pub(crate) struct Elections {
    random: Random,
    timeout_ticks: usize,
    campaign: Option<Campaign>,
    /// The round-trip time to the farthest peer, capped at [`ROUND_TRIP_TICKS_MAX`].
    round_trip_ticks: usize,
    /// Time accumulated towards the next tick of raft-rs, whose clock may run more slowly than
    /// ours. Measured in fractions of a real tick: [`ELECTION_TICKS_MIN`] units make one.
    unspent_time: usize,
    /// This node's position in the order in which followers campaign, and the number of followers.
    campaign_order: (usize, usize),
}

impl Elections {
    pub(crate) fn new(seed: u64) -> Self {
        let mut elections = Self {
            random: Random::new(seed),
            timeout_ticks: 0,
            campaign: None,
            round_trip_ticks: 0,
            unspent_time: 0,
            campaign_order: (0, 1),
        };
        elections.pick_timeout();
        elections
    }

    /// Handles one tick: advances the clock of raft-rs, and starts an election if one is due.
    pub(crate) fn tick(&mut self, node: &mut Consensus, has_disk: bool) {
        let elapsed = node.election_elapsed_ticks();
        let is_due = self.advance();
        if is_due {
            node.tick();
        }

        if !node.is_electable() && node.election_elapsed_ticks() > ELECTION_TICKS_MAX {
            // A learner never starts an election, so it would otherwise report a dead leader for
            // ever.
            node.forget_leader();
        }

        // A candidate that awaits votes has a majority from its pre-vote. Usually the voters only
        // have to persist their votes, and a new election would make them start again.
        if node.leader().is_some() || !node.is_electable() {
            self.campaign = None;
        } else if !(has_disk && node.awaits_votes()) && self.is_next_due() {
            // raft-rs ignores this call while a committed membership change is unapplied. The
            // series of elections continues either way.
            node.campaign();
        } else if node.role() == Role::Candidate
            && self.campaign.is_none()
            && node.election_elapsed_ticks() < elapsed
        {
            // The timeout has just started an election, so schedule quick retries. It may fail if a
            // voter still follows the old leader or another node campaigns too, and waiting for
            // another full timeout would double the time without a leader.
            let ticks_left = self.retry_pause();
            self.start_series(ticks_left);
        }

        // Pick a new timeout if raft-rs has just reset its election timer.
        if node.election_elapsed_ticks() < elapsed + usize::from(is_due) {
            self.renew_timeout(node);
        } else {
            self.override_timeout(node);
        }
    }

    /// Counts one real tick, and returns whether raft-rs should tick too. Its clock is slowed down
    /// so that the shortest election timeout grows by two round trips.
    fn advance(&mut self) -> bool {
        let raft_tick_time = ELECTION_TICKS_MIN + 2 * self.round_trip_ticks;
        self.unspent_time += ELECTION_TICKS_MIN;
        let is_due = self.unspent_time >= raft_tick_time;
        if is_due {
            self.unspent_time -= raft_tick_time;
        }
        is_due
    }

    /// Forgets the leader, and schedules an election without waiting for the election timeout.
    pub(crate) fn start_early(&mut self, node: &mut Consensus) {
        node.forget_leader();
        self.start_series(CAMPAIGN_START_TICKS + self.head_start());
    }

    /// How many ticks after the first follower this node campaigns. Followers are staggered because
    /// two that campaign within half a round trip of each other may split the vote.
    fn head_start(&self) -> usize {
        let (rank, _) = self.campaign_order;
        rank * (CAMPAIGN_STEP_TICKS + self.round_trip_ticks)
    }

    /// Postpones this node's scheduled election, if any, to give another candidate time to win.
    /// Called when a follower sees a new term.
    pub(crate) fn wait_for_other(&mut self) {
        if let Some(Campaign { tries_left, .. }) = self.campaign {
            let ticks_left = self.retry_pause();
            self.campaign = Some(Campaign { ticks_left, tries_left });
        }
    }

    pub(crate) fn set_round_trip(&mut self, round_trip: Duration) {
        let ticks = round_trip.as_millis().div_ceil(u128::from(TICK_MILLISECONDS));
        // Treat a round trip of less than half a tick as zero, instead of rounding it up.
        let ticks =
            if round_trip.as_millis() * 2 < u128::from(TICK_MILLISECONDS) { 0 } else { ticks };
        self.round_trip_ticks = (ticks as usize).min(ROUND_TRIP_TICKS_MAX);
    }

    /// Sets this node's position (`rank`) in the order in which the `count` followers campaign.
    pub(crate) fn set_campaign_order(&mut self, rank: usize, count: usize) {
        self.campaign_order = (rank, count.max(1));
    }

    /// Replaces the election timeout that raft-rs drew from the system's random source with our
    /// seeded one. Must follow every call in which raft-rs may have reset its timeout.
    pub(crate) fn override_timeout(&self, node: &mut Consensus) {
        node.set_election_timeout(self.timeout_ticks);
    }

    /// Sets a new election timeout.
    pub(crate) fn renew_timeout(&mut self, node: &mut Consensus) {
        self.pick_timeout();
        self.override_timeout(node);
    }

    /// Picks a random election timeout. Each follower uses a different range, which makes split
    /// votes rare.
    fn pick_timeout(&mut self) {
        let (rank, count) = self.campaign_order;
        let first = ELECTION_TICKS_MIN + ELECTION_MARGIN_TICKS;
        let from = |rank| first + (ELECTION_TICKS_MAX - first) * rank / count;
        self.timeout_ticks = self.random.between(from(rank), from(rank + 1));
    }

    /// Starts a series of elections after a pause.
    fn start_series(&mut self, ticks_left: usize) {
        self.campaign = Some(Campaign { ticks_left, tries_left: CAMPAIGN_COUNT_MAX });
    }

    /// Picks the number of ticks until the next attempt, long enough for an election to finish.
    fn retry_pause(&mut self) -> usize {
        let pause = self.random.between(CAMPAIGN_PAUSE_TICKS / 2, CAMPAIGN_PAUSE_TICKS);
        pause + 2 * self.round_trip_ticks + self.head_start()
    }

    /// Advances the series by one tick. Returns whether its next election is due.
    fn is_next_due(&mut self) -> bool {
        let Some(campaign) = &mut self.campaign else { return false };
        if campaign.tries_left == 0 {
            self.campaign = None;
            return false;
        }
        campaign.ticks_left -= 1;
        if campaign.ticks_left > 0 {
            return false;
        }
        let tries_left = campaign.tries_left - 1;
        let ticks_left = self.retry_pause();
        self.campaign = Some(Campaign { ticks_left, tries_left });
        true
    }
}
