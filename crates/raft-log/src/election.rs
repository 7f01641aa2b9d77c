//! When a node starts an election: after its election timeout, early when the connection to the
//! leader closes, and again soon after a failed election.

use crate::limits::{
    CAMPAIGN_COUNT_MAX, CAMPAIGN_PAUSE_TICKS, CAMPAIGN_START_TICKS, CAMPAIGN_STEP_TICKS,
    ELECTION_MARGIN_TICKS, ELECTION_TICKS_MAX, ELECTION_TICKS_MIN, ROUND_TRIP_TICKS_MAX,
    TICK_MILLISECONDS,
};
use crate::random::Random;
use crate::storage::Log;
use raft::{INVALID_ID, RawNode, StateRole};
use std::time::Duration;

/// A series of elections that a node starts until there is a leader.
#[derive(Debug)]
struct Campaign {
    ticks_left: usize,
    tries_left: usize,
}

/// The timing of a node's elections, derived from its seed.
#[derive(Debug)]
pub(crate) struct Elections {
    random: Random,
    timeout_ticks: usize,
    campaign: Option<Campaign>,
    /// How long a message to the farthest peer and its answer take.
    round_trip_ticks: usize,
    /// Time that has passed but not for raft-rs, in units of a tick divided by
    /// [`ELECTION_TICKS_MIN`].
    unspent_time: usize,
    /// The place of this node among those that may succeed the leader, and their number.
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

    /// Advances raft-rs and the series of elections by one tick.
    pub(crate) fn tick(&mut self, node: &mut RawNode<Log>, has_disk: bool) {
        let elapsed = node.raft.election_elapsed;
        let is_due = self.advance();
        if is_due {
            node.tick();
        }

        if !node.raft.promotable() && node.raft.election_elapsed > ELECTION_TICKS_MAX {
            // A learner starts no election, so it would name a dead leader for ever.
            node.raft.leader_id = INVALID_ID;
        }

        if node.raft.leader_id != INVALID_ID || !node.raft.promotable() {
            self.campaign = None;
        } else if !(has_disk && awaits_votes(node)) && self.is_next_due() {
            // Fails only while a change of members is unapplied. The series continues.
            let _ = node.campaign();
        } else if matches!(node.raft.state, StateRole::Candidate | StateRole::PreCandidate)
            && self.campaign.is_none()
            && node.raft.election_elapsed < elapsed
        {
            // The election timeout has passed. If this election fails, because a voter still
            // follows the old leader or another node campaigns too, waiting for another whole
            // timeout would double the time without a leader.
            let ticks_left = self.retry_pause();
            self.start_series(ticks_left);
        }

        // A new election resets the elapsed time. As in raft-rs, it also gets a new timeout.
        if node.raft.election_elapsed < elapsed + usize::from(is_due) {
            self.renew_timeout(node);
        } else {
            self.override_timeout(node);
        }
    }

    /// Whether raft-rs advances by one tick. Its time passes more slowly the longer a round trip
    /// takes, so that the shortest election timeout grows by two round trips.
    fn advance(&mut self) -> bool {
        let raft_tick_time = ELECTION_TICKS_MIN + 2 * self.round_trip_ticks;
        self.unspent_time += ELECTION_TICKS_MIN;
        let is_due = self.unspent_time >= raft_tick_time;
        if is_due {
            self.unspent_time -= raft_tick_time;
        }
        is_due
    }

    /// Starts an election without waiting for the election timeout.
    pub(crate) fn start_early(&mut self, node: &mut RawNode<Log>) {
        node.raft.leader_id = INVALID_ID;
        self.start_series(CAMPAIGN_START_TICKS + self.head_start());
    }

    /// How much earlier the first follower starts than this one. Two that start within half a round
    /// trip both fail.
    fn head_start(&self) -> usize {
        let (rank, _) = self.campaign_order;
        rank * (CAMPAIGN_STEP_TICKS + self.round_trip_ticks)
    }

    /// Lets another candidate finish, whose term has just begun.
    pub(crate) fn wait_for_other(&mut self) {
        if let Some(Campaign { tries_left, .. }) = self.campaign {
            let ticks_left = self.retry_pause();
            self.campaign = Some(Campaign { ticks_left, tries_left });
        }
    }

    pub(crate) fn set_round_trip(&mut self, round_trip: Duration) {
        let ticks = round_trip.as_millis().div_ceil(u128::from(TICK_MILLISECONDS));
        // Less than half a tick makes no difference.
        let ticks =
            if round_trip.as_millis() * 2 < u128::from(TICK_MILLISECONDS) { 0 } else { ticks };
        self.round_trip_ticks = (ticks as usize).min(ROUND_TRIP_TICKS_MAX);
    }

    /// Sets the place of this node among those that may succeed the leader.
    pub(crate) fn set_campaign_order(&mut self, rank: usize, count: usize) {
        self.campaign_order = (rank, count.max(1));
    }

    /// Overrides the election timeout of raft-rs, which comes from the system's random numbers,
    /// with a seeded one. Must follow every call that may have set it.
    pub(crate) fn override_timeout(&self, node: &mut RawNode<Log>) {
        node.raft.set_randomized_election_timeout(self.timeout_ticks);
    }

    /// Sets a new election timeout.
    pub(crate) fn renew_timeout(&mut self, node: &mut RawNode<Log>) {
        self.pick_timeout();
        self.override_timeout(node);
    }

    /// Each follower draws from a range of its own, so that two rarely start at the same time.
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

    /// A pause in which an election can succeed.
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

/// Whether the node is a candidate without a refusal. A majority has agreed in the pre-vote,
/// so only their disks are missing, and a further election would make them write again.
fn awaits_votes(node: &RawNode<Log>) -> bool {
    let (_, refused_count, _) = node.raft.prs().tally_votes();
    node.raft.state == StateRole::Candidate && refused_count == 0
}
