//! Decides when a leader steps down automatically, and ranks the successors for any hand-over.
//!
//! An unnecessary change of leader is worse than a late one, so the leader is judged by its best
//! disk sync times, and followers by more pessimistic ones. Nothing here affects safety, because a
//! hand-over is an ordinary election. See "Choosing the leader" in the cluster design.

use crate::cluster::disk::journal::Journal;
use crate::cluster::health::peers::{Peers, PeriodicReport};
use crate::cluster::health::step_downs::{Reason, StepDowns};
use crate::cluster::health::traffic::Traffic;
use crate::limits::{
    COMMIT_TIME_MARGIN, CONNECTION_PERCENT_MIN, FITNESS_TIME_MAX, OPERATOR_STEP_DOWN_TIME,
    SLOW_STEP_DOWN_PAUSE, SLOW_TIME_MAX, TICK_TIME_MAX, UNREACHABLE_TIME_MAX,
};
use crate::peer::message::Fitness;
use crate::requests::sessions::Sessions;
use std::time::Duration;
use ticketing_lock_core::Instant;
use ticketing_raft_log::Ranks;
use ticketing_raft_log::limits::SLOT_COUNT_MAX;

/// Where to read this node's disk sync times, and its peers' reports and round-trip times.
#[derive(Clone, Copy)]
pub(crate) struct Gauges<'a> {
    pub(crate) journal: Option<&'a Journal>,
    pub(crate) peers: &'a Peers,
}

#[derive(Debug, Default)]
pub(crate) struct Policy {
    /// Whether the operator has disabled automatic step-downs. Successors are still ranked.
    is_off: bool,
    /// Recent client activity. Updated on every tick, whether or not this node is the leader.
    traffic: Traffic,

    /// How long followers have spent redirecting clients since a client last reached this leader,
    /// or since [`Self::reset_elapsed`].
    unreachable_elapsed: Duration,
    /// For how long this leader has been clearly slower than a follower, without a break.
    slow_elapsed: Duration,
    /// When [`Self::tick`] last advanced `unreachable_elapsed` and `slow_elapsed`.
    ticked_at: Instant,

    /// The slots that are ruled out as successors because they would lead no better. Set for an
    /// automatic step-down, and cleared when that hand-over ends or a planned stop begins.
    excluded: [bool; SLOT_COUNT_MAX],
    /// Set when this node steps down as unreachable, and cleared when a client reaches it.
    is_unreachable: bool,
    /// Until this time, the node won't take over from a slow leader. Set by an operator's
    /// `step-down`.
    declines_until: Instant,
    /// Set when this node steps down for being slow. Until this time it won't do so again, and its
    /// reports ask other leaders not to either.
    was_slow_until: Instant,
    /// Counts automatic step-downs as they begin, whether or not a successor takes over.
    step_downs: StepDowns,
}

impl Policy {
    pub(crate) const fn allow(&mut self, is_allowed: bool) {
        self.is_off = !is_allowed;
    }

    pub(crate) const fn step_downs(&self) -> StepDowns {
        self.step_downs
    }

    pub(crate) fn record_operator_step_down(&mut self, now: Instant) {
        self.declines_until = now.after(OPERATOR_STEP_DOWN_TIME);
    }

    pub(crate) fn observe_clients(&mut self, sessions: &Sessions) {
        if self.traffic.observe(sessions) {
            self.unreachable_elapsed = Duration::ZERO;
            self.is_unreachable = false;
        }
    }

    /// Computes how well this node would lead, for its next report. If the current disk sync is
    /// taking longer than expected, its duration so far counts as the sync time.
    pub(crate) fn report(&mut self, own: Gauges<'_>, now: Instant) -> Fitness {
        let sync =
            own.journal.map(|journal| journal.recent_syncs().expected().max(journal.delay(now)));
        let commit = self.round_trip(own, now).map(|time| time + sync.unwrap_or_default());
        let unserved = self.traffic.end_period();
        let redirects_holders = unserved.releases + unserved.renewals > 0;
        Fitness {
            commit_microseconds: commit.map(|time| time.as_micros().try_into().unwrap_or(u32::MAX)),
            connection_count: self.traffic.connection_count(),
            is_redirecting: redirects_holders || unserved.acquires > 0,
            redirects_holders,
            is_unreachable: self.is_unreachable,
            declines: now < self.declines_until,
            was_slow: now < self.was_slow_until,
        }
    }

    /// Resets the step-down timers. Called instead of [`Self::tick`] while this node isn't the
    /// leader, or must not step down.
    pub(crate) const fn reset_elapsed(&mut self) {
        self.unreachable_elapsed = Duration::ZERO;
        self.slow_elapsed = Duration::ZERO;
    }

    /// Advances the leader's step-down timers, and returns the reason if it should step down now.
    /// `keeps_up` returns whether a slot's log is nearly up to date.
    pub(crate) fn tick(
        &mut self,
        own: Gauges<'_>,
        keeps_up: impl Fn(u8) -> bool,
        now: Instant,
    ) -> Option<Reason> {
        let slowness = self.slowness(own, now);
        self.advance_elapsed(slowness.is_some(), own.peers, now);
        if self.is_off {
            return None;
        }

        if self.misses_clients(own.peers, now)
            && self.try_step_down(Reason::Unreachable, own.peers, &keeps_up, now)
        {
            return Some(Reason::Unreachable);
        }
        if let Some(reason) = slowness
            && self.slow_elapsed >= SLOW_TIME_MAX
            && !self.is_pausing(own.peers, now)
        {
            return self.try_step_down(reason, own.peers, &keeps_up, now).then_some(reason);
        }
        None
    }

    fn advance_elapsed(&mut self, is_slow: bool, peers: &Peers, now: Instant) {
        let passed = self.ticked_at.until(now).min(TICK_TIME_MAX);
        self.ticked_at = now;
        if reported(peers, now).any(|fitness| fitness.is_redirecting) {
            self.unreachable_elapsed += passed;
        }
        self.slow_elapsed = if is_slow { self.slow_elapsed + passed } else { Duration::ZERO };
    }

    /// Whether followers keep sending clients to this leader, and none arrives.
    pub(crate) fn misses_clients(&self, peers: &Peers, now: Instant) -> bool {
        self.unreachable_elapsed >= UNREACHABLE_TIME_MAX
            && reported(peers, now).any(|fitness| fitness.is_redirecting)
    }

    /// Records a step-down and the eligible successors. Returns `false`, and records nothing, if no
    /// follower would lead better.
    fn try_step_down(
        &mut self,
        reason: Reason,
        peers: &Peers,
        keeps_up: impl Fn(u8) -> bool,
        now: Instant,
    ) -> bool {
        let mut excluded = [true; SLOT_COUNT_MAX];
        for (slot, fitness) in candidates(peers, now) {
            excluded[usize::from(slot)] =
                !(self.would_lead_better(reason, fitness) && keeps_up(slot));
        }
        if !excluded.contains(&false) {
            return false;
        }

        match reason {
            Reason::Unreachable => self.is_unreachable = true,
            Reason::Slow { .. } => self.was_slow_until = now.after(SLOW_STEP_DOWN_PAUSE),
        }
        self.excluded = excluded;
        self.step_downs.add(reason);
        self.reset_elapsed();
        true
    }

    fn would_lead_better(&self, reason: Reason, follower: Fitness) -> bool {
        match reason {
            // This leader's clients may be idle rather than cut off, so redirected acquires only
            // count if the follower has more connections. `declines` is ignored here, because an
            // outage matters more than an operator's earlier `step-down`.
            Reason::Unreachable => {
                let has_more = follower.connection_count > self.traffic.connection_count();
                follower.redirects_holders || follower.is_redirecting && has_more
            }
            Reason::Slow { sync, round_trip, .. } => {
                !follower.declines
                    && is_reached(follower, self.traffic.connection_count())
                    && is_clearly_slower(sync + round_trip, commit_time(follower))
            }
        }
    }

    /// Lets the next hand-over choose among all followers.
    pub(crate) const fn allow_all_successors(&mut self) {
        self.excluded = [false; SLOT_COUNT_MAX];
    }

    /// Ranks each slot as a successor. A peer isn't penalised for what it hasn't reported yet.
    pub(crate) fn ranks(&self, peers: &Peers, now: Instant) -> Ranks {
        let most = reported(peers, now).map(|fitness| fitness.connection_count).max().unwrap_or(0);
        let fastest = reported(peers, now).map(commit_time).min().unwrap_or_default();

        std::array::from_fn(|slot| {
            let peer = peers.get(slot);
            let report = peer.and_then(|peer| peer.report.as_ref());
            let fitness = report.and_then(|report| report.fitness);

            // The criteria, most important first.
            let merits = [
                report.is_none_or(|report| !report.is_disk_failing),
                peer.is_none_or(|peer| !peer.is_avoided(now)),
                fitness.is_none_or(|fitness| is_reached(fitness, most)),
                report.is_none_or(|report| !report.has_other_settings),
                fitness.is_none_or(|fitness| !is_clearly_slower(commit_time(fitness), fastest)),
                fitness.is_none_or(|fitness| !fitness.declines),
            ];
            let rank = merits.into_iter().fold(0, |rank, merit| 2 * rank + u64::from(merit));

            // Among equal ranks, prefer the node with the most client connections. A node with even
            // one fewer may be unreachable for some client, which would lose its long holds if that
            // node became the leader.
            let tie_break = fitness.map_or(most, |fitness| fitness.connection_count);
            (!self.excluded[slot]).then_some((rank << u32::BITS) | u64::from(tie_break))
        })
    }

    fn slowness(&self, own: Gauges<'_>, now: Instant) -> Option<Reason> {
        let sync =
            own.journal.map_or(Duration::ZERO, |journal| journal.recent_syncs().at_least(now));
        let round_trip = self.round_trip(own, now)?;
        let better = candidates(own.peers, now).map(|(_, fitness)| commit_time(fitness)).min()?;
        let reason = Reason::Slow { sync, round_trip, better };
        is_clearly_slower(sync + round_trip, better).then_some(reason)
    }

    fn round_trip(&self, own: Gauges<'_>, now: Instant) -> Option<Duration> {
        let working = recent(own.peers, now).filter(|(_, report)| !report.is_disk_failing);
        own.peers.round_trip_to_majority(working.map(|(slot, _)| slot), self.traffic.is_busy())
    }

    fn is_pausing(&self, peers: &Peers, now: Instant) -> bool {
        now < self.was_slow_until || reported(peers, now).any(|fitness| fitness.was_slow)
    }
}

/// The reports that are recent enough to judge their senders by.
fn recent(peers: &Peers, now: Instant) -> impl Iterator<Item = (u8, &PeriodicReport)> {
    peers.reports().filter(move |(_, report)| report.received_at.until(now) < FITNESS_TIME_MAX)
}

fn reported(peers: &Peers, now: Instant) -> impl Iterator<Item = Fitness> {
    recent(peers, now).filter_map(|(_, report)| report.fitness)
}

/// The followers that are eligible to take over in an automatic step-down.
fn candidates(peers: &Peers, now: Instant) -> impl Iterator<Item = (u8, Fitness)> {
    recent(peers, now)
        .filter(|(_, report)| !report.is_disk_failing && !report.has_other_settings)
        .filter_map(|(slot, report)| Some((slot, report.fitness?)))
        .filter(|(_, fitness)| fitness.commit_microseconds.is_some())
}

fn commit_time(fitness: Fitness) -> Duration {
    Duration::from_micros(fitness.commit_microseconds.unwrap_or(u32::MAX).into())
}

fn is_clearly_slower(time: Duration, other: Duration) -> bool {
    time > 2 * other + COMMIT_TIME_MARGIN
}

/// Whether clients seem able to reach a node. Official clients connect to every node, so if it has
/// clearly fewer connections than another node (`other_count`), some probably can't.
fn is_reached(fitness: Fitness, other_count: u32) -> bool {
    !fitness.is_unreachable
        && 100 * u64::from(fitness.connection_count)
            >= CONNECTION_PERCENT_MIN * u64::from(other_count)
}
