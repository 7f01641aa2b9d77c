//! Derives one time for an event from the times at which the nodes have logged it. The result
//! stays true if one node's clock is wrong.

use super::line::Moment;
use super::time::Time;
use crate::limits::GRANT_LOG_STALL_TIME_MIN;
use std::time::Duration;

/// How long after its event a line can be written without being marked as late. Times that are this
/// close together don't show that a clock is wrong.
pub(super) const LINE_DELAY_MAX: Duration = GRANT_LOG_STALL_TIME_MIN;
/// How many lines about one event are kept. There can be more lines than nodes, because a node may
/// repeat lines after a restart.
const SIGHTING_COUNT_MAX: usize = 16;

/// The earliest lines about one event, in order, each with the `run` of its process.
#[derive(Default)]
pub(super) struct Sightings(Vec<(Moment, Option<u64>)>);

/// When an event happened.
#[derive(Clone, Copy)]
pub(super) enum Estimate {
    /// The event may have happened at any earlier time.
    Before(Time),
    /// `time` is the median of the nodes' times, which reach from `earliest` to `latest`.
    At { time: Time, earliest: Time, latest: Time },
}

impl Sightings {
    pub(super) fn add(&mut self, moment: Moment, run: Option<u64>) {
        if let Err(index) = self.0.binary_search(&(moment, run)) {
            self.0.insert(index, (moment, run));
            self.0.truncate(SIGHTING_COUNT_MAX);
        }
    }

    pub(super) fn first_time(&self) -> Option<Time> {
        self.0.first().map(|(moment, _)| moment.time)
    }

    /// The lines that say something about the event's time. A late line only does so if it is the
    /// first one, or if it contradicts an exact line by being earlier.
    fn votes(&self) -> &[(Moment, Option<u64>)] {
        let last = self.0.iter().rposition(|(moment, _)| !moment.is_late).unwrap_or(0);
        self.0.get(..=last).unwrap_or_default()
    }

    /// By how much the nodes disagree, or zero if the delays of their lines can explain it.
    pub(super) fn disagreement(&self) -> Duration {
        match self.votes() {
            [(first, _), .., (last, _)] if last.time.since(first.time) > LINE_DELAY_MAX => {
                last.time.since(first.time)
            }
            _ => Duration::ZERO,
        }
    }

    /// Returns `None` if the event wasn't logged. A time that no second node confirms may be wrong
    /// by `skew`, the largest disagreement about other events.
    pub(super) fn estimate(&self, skew: Duration) -> Option<Estimate> {
        let votes = self.votes();
        let (Moment { time, is_late }, _) = *votes.get(votes.len().checked_sub(1)? / 2)?;
        let (earliest, latest) = match votes {
            [(first, _), .., (last, _)] => (first.time, last.time),
            _ => (time.minus(skew), time.plus(skew)),
        };

        // All earlier lines may be from one node with a slow clock, which has repeated them.
        Some(if is_late {
            Estimate::Before(latest)
        } else {
            Estimate::At { time, earliest, latest }
        })
    }
}

impl Estimate {
    pub(super) const fn time(self) -> Time {
        let (Self::Before(time) | Self::At { time, .. }) = self;
        time
    }

    pub(super) const fn earliest(self) -> Option<Time> {
        if let Self::At { earliest, .. } = self { Some(earliest) } else { None }
    }

    pub(super) const fn latest(self) -> Time {
        let (Self::Before(latest) | Self::At { latest, .. }) = self;
        latest
    }

    /// The earliest and the latest time, if the nodes disagree.
    pub(super) fn disputed_range(self) -> Option<(Time, Time)> {
        let earliest = self.earliest()?;
        (self.latest().since(earliest) > LINE_DELAY_MAX).then_some((earliest, self.latest()))
    }

    /// Lowers a time that is only known to be before some other time.
    pub(super) fn narrow(&mut self, bound: Time) {
        if let Self::Before(time) = self {
            *time = bound.min(*time);
        }
    }
}
