//! Chooses the locks to show, finds the gaps between them, and formats the result.

use super::line::Moment;
use super::record::{Lock, Record, Window};
use super::time::Time;
use crate::commands::locks::client_cells;
use crate::commands::table::table;
use serde::{Serialize, Serializer};
use std::collections::HashMap;
use ticketing_auth::visible;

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

#[derive(Clone, Copy)]
pub(super) struct LockRow<'a> {
    token: u64,
    /// The times of `lock`, narrowed down by the lines around it.
    granted: Moment,
    ended: Option<Moment>,
    lock: &'a Lock,
    /// The operator who revoked the lock, if the logs name one.
    revoked_by: Option<&'a str>,
}

pub(super) fn rows(record: &Record) -> Vec<Row<'_>> {
    let Window { at, limit } = record.window;
    let locks = sorted_locks(record);

    // A grant that is only known to be before some later time may also be before `at`.
    let middle = locks.partition_point(|row| row.granted.time <= at);
    let uncertain_count = locks[middle..].iter().take_while(|row| row.granted.is_late).count();
    let start = middle.saturating_sub(limit);
    let end = locks.len().min(limit.saturating_add(middle + uncertain_count));

    let mut rows = Vec::new();
    let mut previous = None;
    for row in &locks[start..end] {
        if previous.is_none() && start > 0 {
            rows.push(Row::More);
        } else if previous.is_none() || row.lock.previous != previous {
            rows.push(gap(record, previous, Some(row)));
        }
        rows.push(Row::Lock(*row));
        previous = Some(row.token);
    }
    rows.push(if end < locks.len() { Row::More } else { gap(record, previous, None) });
    rows
}

/// Sorts by time, because sorting by token would hide two unrelated servers that grant one key.
fn sorted_locks(record: &Record) -> Vec<LockRow<'_>> {
    let mut locks = HashMap::new();
    for (&token, lock) in &record.locks {
        let is_revoked = lock.end.as_ref().is_some_and(|(_, how)| how == "revoked");
        let revoked_by = record.forced.get(&token).filter(|_| is_revoked).map(|it| &*it.operator);
        let ended = lock.end.as_ref().map(|(moment, _)| *moment);
        locks.insert(token, LockRow { token, granted: lock.granted, ended, lock, revoked_by });
    }

    // If a stretch has a lock's end but not its grant, the lock was held when the stretch began.
    for stretch in record.stretches() {
        if let Some(line) = stretch.first.filter(|line| line.is_end)
            && let Some(row) = locks.get_mut(&line.token)
        {
            row.granted = row.granted.min(Moment::before(stretch.start));
        }
    }

    // A node that catches up logs old locks late, but another node may know when the next one
    // began. Going down the tokens carries that time back through all of them.
    for (token, lock) in record.locks.iter().rev() {
        let next = Moment::before(locks[token].granted.time);
        let narrow = |moment: Moment| if moment.is_late { moment.min(next) } else { moment };
        if let Some(row) = lock.previous.and_then(|previous| locks.get_mut(&previous)) {
            row.granted = narrow(row.granted);
            row.ended = row.ended.map(narrow);
        }
    }

    let mut locks: Vec<_> = locks.into_values().collect();
    locks.sort_unstable_by_key(|row| (row.granted.time, row.token));
    locks
}

/// The gap between the lock with the token `earlier` and a later one. `None` stands for an end of
/// the record.
fn gap(record: &Record, earlier: Option<u64>, later: Option<&LockRow<'_>>) -> Row<'static> {
    let to = later.map(|row| {
        let leading =
            record.stretches().filter(|it| it.first.is_some_and(|it| it.token == row.token));
        leading.map(|stretch| stretch.start).fold(row.granted.time, Time::min)
    });

    let following =
        record.stretches().filter(|it| it.last.is_some_and(|it| earlier == Some(it.token)));
    let from = following.filter_map(|stretch| stretch.complete_until).max();
    Row::Gap { from: from.filter(|from| to.is_none_or(|to| *from <= to)), to }
}

/// Formats a table of the locks, with a remark for each other row and for the time `at`.
pub(super) fn text(rows: &[Row<'_>], mut at: Option<Time>) -> String {
    let locks: Vec<_> = rows
        .iter()
        .filter_map(|row| if let Row::Lock(row) = row { Some(*row) } else { None })
        .collect();
    let header = ["GRANTED", "ENDED", "HOW", "TOKEN", "CLIENT", "NAME"];
    let table = table(&header, &locks, LockRow::cells);
    let mut lines = table.split_inclusive('\n').map(str::to_owned);

    let question = |at| format!("-- you asked about {at}\n");
    let mut text = lines.next().unwrap_or_default();
    for row in rows {
        let (start, line) = match *row {
            Row::Lock(row) => (Some(row.granted.time), lines.next().unwrap_or_default()),
            Row::More => (None, "-- more locks; raise --limit to see them\n".to_owned()),
            Row::Gap { from, to } => {
                let bound = |word, time: Option<Time>| time.map(|time| format!(" {word} {time}"));
                let bounds: String =
                    bound("from", from).into_iter().chain(bound("until", to)).collect();
                (from, format!("-- no complete record{bounds}\n"))
            }
        };
        text.extend(at.take_if(|at| start > Some(*at)).map(question));
        text.push_str(&line);
    }
    text.extend(at.map(question));
    text
}

impl LockRow<'_> {
    fn cells(&self) -> [String; 6] {
        let time = |Moment { time, is_late }| match is_late {
            true => format!("before {time}"),
            false => time.to_string(),
        };
        let ended = self.ended.map_or("not logged".to_owned(), time);
        let how = match self.lock.end.as_ref().map_or("-", |(_, how)| how) {
            "revoked" => {
                format!("revoked by {}", self.revoked_by.unwrap_or("an operator or the server"))
            }
            how => how.to_owned(),
        };

        let (client, name) = client_cells(&self.lock.who);
        [time(self.granted), ended, visible(how), self.token.to_string(), client, name]
    }

    fn fields(&self) -> Vec<(&'static str, Option<String>)> {
        let Self { token, granted, ended, lock: Lock { end, who, .. }, revoked_by } = *self;
        let is_end_late = ended.is_some_and(|moment| moment.is_late);
        vec![
            ("token", Some(token.to_string())),
            (
                if granted.is_late { "granted_before" } else { "granted" },
                Some(granted.time.to_string()),
            ),
            (
                if is_end_late { "ended_before" } else { "ended" },
                ended.map(|it| it.time.to_string()),
            ),
            ("how", end.as_ref().map(|(_, how)| how.clone())),
            ("client", who.client.map(|address| address.to_string())),
            ("application", who.application.clone()),
            ("name", who.name.clone()),
            ("revoked_by", revoked_by.map(str::to_owned)),
        ]
    }
}

/// Unknown values are omitted. The others are strings, because JSON parsers would round a token.
impl Serialize for Row<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = |time: Option<Time>| time.map(|time| time.to_string());
        let (kind, fields) = match *self {
            Self::More => ("more", vec![]),
            Self::Gap { from, to } => ("gap", vec![("from", text(from)), ("to", text(to))]),
            Self::Lock(row) => ("lock", row.fields()),
        };
        let known = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
        serializer.collect_map([("row", kind.to_owned())].into_iter().chain(known))
    }
}
