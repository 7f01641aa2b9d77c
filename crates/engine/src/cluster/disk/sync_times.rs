//! How long the latest records of the log have taken. One slow sync changes none of the answers.

use crate::limits::RECENT_SYNC_AGE_MAX;
use std::time::Duration;
use ticketing_lock_core::Instant;

const SYNC_COUNT: usize = 4;

/// The length and the end of each sync, newest first.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SyncTimes([Option<(Duration, Instant)>; SYNC_COUNT]);

impl SyncTimes {
    pub(super) fn add(&mut self, time: Duration, now: Instant) {
        self.0.rotate_right(1);
        self.0[0] = Some((time, now));
    }

    /// Zero until it is known.
    pub(crate) fn shortest(&self) -> Duration {
        self.0.iter().flatten().map(|(time, _)| *time).min().unwrap_or_default()
    }

    /// What every sync takes at present. Zero for a disk that has too little work to tell.
    pub(crate) fn at_least(&self, now: Instant) -> Duration {
        match self.0 {
            [.., Some((_, end))] if end.until(now) < RECENT_SYNC_AGE_MAX => self.shortest(),
            _ => Duration::ZERO,
        }
    }

    /// What the next sync may well take: the second longest time.
    pub(crate) fn expected(&self) -> Duration {
        let mut times = self.0.map(|sync| sync.map(|(time, _)| time));
        times.sort_unstable();
        let [.., second, longest] = times;
        second.or(longest).unwrap_or_default()
    }
}
