//! Chooses the locks to show, and finds the gaps between them.

use super::locks::{self, LockRow};
use super::record::{Record, Window};
use super::time::Time;
use std::collections::HashMap;
use std::time::Duration;
use ticketing_engine::limits::OLD_LEASES_WAIT_SECONDS;

/// How long a holder may keep working after a server has forgotten its lock.
const FORGOTTEN_LOCK_TIME_MAX: Duration = Duration::from_secs(OLD_LEASES_WAIT_SECONDS as u64);

pub(super) enum Row<'a> {
    /// There are further locks beyond `--limit`.
    More,
    /// Locks may be missing here. Without `from` or `to`, the gap reaches the neighbouring row.
    Gap {
        from: Option<Time>,
        to: Option<Time>,
    },
    Lock(LockRow<'a>),
}

pub(super) fn rows(record: &Record) -> Vec<Row<'_>> {
    let events = record.locks.values().flat_map(|lock| [&lock.granted, &lock.ended]);
    let skew = events.map(|event| event.disagreement()).max().unwrap_or_default();
    let locks = locks::sorted(record, skew);
    let gaps = Gaps::new(record, skew);
    let (shown, shown_from) = choose(&locks, &gaps, record.window);

    let mut rows = Vec::new();
    let mut previous = None;
    let mut is_previous_shown = false;
    for (row, is_shown) in locks.iter().zip(shown) {
        if previous.is_none() || row.lock.previous != previous {
            // A restart may have lost the last lines about a lock whose holder is still working.
            let may_overlap = row.begins_series
                && row.place <= shown_from
                && shown_from <= gaps.end(row).plus(FORGOTTEN_LOCK_TIME_MAX);
            if is_shown || is_previous_shown || may_overlap {
                rows.push(gaps.between(previous, Some(row)));
            }
        }

        if is_shown {
            rows.push(Row::Lock(*row));
        } else if !matches!(rows.last(), Some(Row::More)) {
            rows.push(Row::More);
        }
        previous = Some(row.token);
        is_previous_shown = is_shown;
    }

    if is_previous_shown || previous.is_none() {
        rows.push(gaps.between(previous, None));
    }
    rows
}

/// Returns which locks to show, and when the first one within the limit began. The limit never
/// hides a lock that may have been held at the wanted time, or together with one that is shown.
fn choose(locks: &[LockRow<'_>], gaps: &Gaps, Window { at, limit }: Window) -> (Vec<bool>, Time) {
    let middle = locks.partition_point(|row| row.place <= at);
    let within_limit = middle.saturating_sub(limit)..middle.saturating_add(limit);
    let shown_from = locks.get(within_limit.start).map_or(at, |row| row.place);
    let first_uncertain = locks.iter().position(|row| row.is_uncertain);

    let mut starts: Vec<_> =
        locks.iter().filter(|row| row.begins_series).map(|row| gaps.end(row)).collect();
    starts.sort_unstable();
    // A forgotten lock can't outlast the wait of the next process that starts. Its own process may
    // have gone on beside that one, though.
    let latest_end = |row: &LockRow<'_>| {
        let next = starts.get(starts.partition_point(|start| *start <= row.granted.latest()))?;
        let last_seen = gaps.complete_until.get(&row.token).unwrap_or(next);
        Some(next.max(last_seen).plus(FORGOTTEN_LOCK_TIME_MAX))
    };

    let is_shown = |(index, row): (usize, &LockRow<'_>)| {
        let may_matter = match row.ended {
            _ if index >= middle => row.floor.is_none_or(|floor| floor <= at),
            Some(ended) => ended.time() > shown_from || ended.latest() > at,
            // No server is known to have ended this lock, as after a crash.
            None => row.ends_series && latest_end(row).is_none_or(|end| end >= shown_from.min(at)),
        };
        within_limit.contains(&index) || may_matter || Some(index) == first_uncertain
    };
    (locks.iter().enumerate().map(is_shown).collect(), shown_from)
}

/// How far the record is complete around each lock, by fencing token.
struct Gaps {
    complete_from: HashMap<u64, Time>,
    complete_until: HashMap<u64, Time>,
}

impl Gaps {
    /// The times of a stretch are from one clock, so they may be wrong by `skew`.
    fn new(record: &Record, skew: Duration) -> Self {
        let mut gaps = Self { complete_from: HashMap::new(), complete_until: HashMap::new() };
        for stretch in record.stretches() {
            if let Some(first) = stretch.first {
                let start = stretch.start.plus(skew);
                let from = gaps.complete_from.entry(first.token).or_insert(start);
                *from = start.min(*from);
            }
            if let Some((last, end)) = stretch.last.zip(stretch.complete_until) {
                let end = end.minus(skew);
                let until = gaps.complete_until.entry(last.token).or_insert(end);
                *until = end.max(*until);
            }
        }
        gaps
    }

    /// When the gap before a lock ends.
    fn end(&self, row: &LockRow<'_>) -> Time {
        let from = self.complete_from.get(&row.token).copied();
        from.unwrap_or(Time::MAX).min(row.granted.latest())
    }

    /// The gap between the lock with the token `earlier` and a later one. `None` stands for an end
    /// of the record.
    fn between(&self, earlier: Option<u64>, later: Option<&LockRow<'_>>) -> Row<'static> {
        let to = later.map(|row| self.end(row));
        let from = earlier.and_then(|token| self.complete_until.get(&token).copied());
        Row::Gap { from: from.filter(|from| to.is_none_or(|to| *from <= to)), to }
    }
}
