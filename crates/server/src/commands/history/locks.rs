//! Works out when each lock of a record began and ended, and puts the locks in order.

use super::clocks::{Estimate, LINE_DELAY_MAX};
use super::record::{Lock, Record};
use super::time::Time;
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Clone, Copy)]
pub(super) struct LockRow<'a> {
    pub(super) token: u64,
    pub(super) granted: Estimate,
    pub(super) ended: Option<Estimate>,
    pub(super) lock: &'a Lock,
    /// The operator who revoked the lock, if the logs name one.
    pub(super) revoked_by: Option<&'a str>,
    /// The place in the timeline. This is the time of the grant, unless the clocks contradict the
    /// order of the tokens.
    pub(super) place: Time,
    /// The earliest time at which any node can have logged the grant, if that is known.
    pub(super) floor: Option<Time>,
    /// Whether no process has logged both this lock and an earlier one. The server that granted it
    /// may then have known nothing of the earlier locks.
    pub(super) begins_series: bool,
    /// Whether no process has logged both this lock and a later one.
    pub(super) ends_series: bool,
    /// Whether the grant or the end may lie on either side of the wanted time.
    pub(super) is_uncertain: bool,
}

/// `skew` is the largest disagreement between the nodes' times.
pub(super) fn sorted(record: &Record, skew: Duration) -> Vec<LockRow<'_>> {
    let mut rows = BTreeMap::new();
    for (&token, lock) in &record.locks {
        rows.extend(LockRow::new(record, token, lock, skew).map(|row| (token, row)));
    }
    narrow(record, &mut rows, skew);

    let mut rows: Vec<_> = rows.into_values().collect();
    mark_series(record, &mut rows);
    mark_uncertain(&mut rows, record.window.at);

    // Sorting only by token would hide two unrelated servers that grant one key.
    let mut next = Time::MAX;
    for row in rows.iter_mut().rev() {
        row.place = row.granted.time().min(if row.ends_series { Time::MAX } else { next });
        next = row.place;
    }
    rows.sort_unstable_by_key(|row| (row.place, row.token));
    rows
}

impl<'a> LockRow<'a> {
    fn new(record: &'a Record, token: u64, lock: &'a Lock, skew: Duration) -> Option<Self> {
        let ended = lock.ended.estimate(skew);
        let end_bound = ended.map(Estimate::latest);
        let mut granted = lock.granted.estimate(skew).or(end_bound.map(Estimate::Before))?;
        granted.narrow(end_bound.unwrap_or(Time::MAX));

        let is_revoked = lock.how.as_deref() == Some("revoked");
        Some(Self {
            token,
            granted,
            ended,
            lock,
            revoked_by: record.forced.get(&token).filter(|_| is_revoked).map(|it| &*it.operator),
            place: granted.time(),
            floor: None,
            begins_series: true,
            ends_series: true,
            is_uncertain: false,
        })
    }
}

/// Lowers the late times, with what the lines around them prove.
fn narrow(record: &Record, rows: &mut BTreeMap<u64, LockRow<'_>>, skew: Duration) {
    // If a stretch has a lock's end but not its grant, the lock was held when the stretch began.
    for stretch in record.stretches() {
        if let Some(line) = stretch.first.filter(|line| line.is_end)
            && let Some(row) = rows.get_mut(&line.token)
        {
            row.granted.narrow(stretch.start.plus(skew));
        }
    }

    // A node that catches up logs old locks late, but another node may know when the next one
    // began. Going down the tokens carries that time back through all of them.
    for (token, lock) in record.locks.iter().rev() {
        if let Some(next) = rows.get(token).map(|row| row.granted.latest())
            && let Some(row) = lock.previous.and_then(|previous| rows.get_mut(&previous))
        {
            row.granted.narrow(next);
            row.ended.iter_mut().for_each(|ended| ended.narrow(next));
        }
    }
}

/// `rows` are in the order of their tokens.
fn mark_series(record: &Record, rows: &mut [LockRow<'_>]) {
    let mut spans: Vec<_> = record.spans().map(|span| (span.first, span.last)).collect();
    spans.sort_unstable();
    let mut spans = spans.into_iter().peekable();

    // The highest token of the processes that have begun so far.
    let mut reach = None;
    for row in rows {
        row.begins_series = reach < Some(row.token);
        while let Some((_, last)) = spans.next_if(|(first, _)| *first <= row.token) {
            reach = reach.max(Some(last));
        }
        row.ends_series = reach <= Some(row.token);
    }
}

/// Sets `floor` and `is_uncertain`. `rows` are in the order of their tokens, so a late event came
/// after the last exact one before it.
fn mark_uncertain(rows: &mut [LockRow<'_>], at: Time) {
    let mut floor = None;
    for row in rows {
        for (index, event) in [row.granted].into_iter().chain(row.ended).enumerate() {
            floor = event.earliest().or(floor.filter(|floor| *floor <= event.latest()));
            if index == 0 {
                row.floor = floor;
            }
            let has_begun = floor.is_none_or(|floor: Time| floor.minus(LINE_DELAY_MAX) <= at);
            row.is_uncertain |= has_begun && at < event.latest();
        }
    }
}
