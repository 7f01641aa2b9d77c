//! Estimates disk latency from the latest log syncs, ignoring a single slow outlier.

use crate::limits::RECENT_SYNC_AGE_MAX;
use std::time::Duration;
use ticketing_lock_core::Instant;

const SYNC_COUNT: usize = 4;

/// The duration and end time of each recent sync, newest first.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SyncTimes([Option<(Duration, Instant)>; SYNC_COUNT]);

impl SyncTimes {
    pub(super) fn add(&mut self, time: Duration, now: Instant) {
        self.0.rotate_right(1);
        self.0[0] = Some((time, now));
    }

    /// The duration of the fastest recent sync, or zero before the first sync.
    pub(crate) fn shortest(&self) -> Duration {
        self.0.iter().flatten().map(|(time, _)| *time).min().unwrap_or_default()
    }

    /// An optimistic estimate of the sync time: the shortest of the recent durations. Zero if there
    /// have been too few recent syncs to tell.
    pub(crate) fn at_least(&self, now: Instant) -> Duration {
        match self.0 {
            [.., Some((_, end))] if end.until(now) < RECENT_SYNC_AGE_MAX => self.shortest(),
            _ => Duration::ZERO,
        }
    }

    /// A cautious estimate for the next sync: the second longest of the recent durations, or the
    /// only one. Zero before the first sync.
    pub(crate) fn expected(&self) -> Duration {
        let mut times = self.0.map(|sync| sync.map(|(time, _)| time));
        times.sort_unstable();
        let [.., second, longest] = times;
        second.or(longest).unwrap_or_default()
    }
}
