//! What the logs say about one key: its locks, and where no line is missing.

use super::clocks::Sightings;
use super::line::{Event, ForcedRelease, Moment, NumberedLine};
use super::time::Time;
use crate::monitoring::client_fields::ClientFields;
use std::collections::{BTreeMap, HashSet};

/// How many locks, forced releases, stretches and spans are kept on each side of the wanted time,
/// beyond the number of locks to show. The spare locks may move closer once another log is read.
const SPARE_COUNT: usize = 4_096;

/// The lines that were read so far. Whatever it forgets to save memory is shown as a gap.
pub(super) struct Record {
    pub(super) window: Window,
    /// By fencing token.
    pub(super) locks: BTreeMap<u64, Lock>,
    /// By fencing token.
    pub(super) forced: BTreeMap<u64, ForcedRelease>,
    /// By process and first number. Two stretches of one process never touch.
    stretches: BTreeMap<(Process, u64), Stretch>,
    spans: BTreeMap<Process, Span>,
    line_count: u64,
}

/// The locks to show: `limit` on each side of `at`.
#[derive(Clone, Copy)]
pub(super) struct Window {
    pub(super) at: Time,
    pub(super) limit: usize,
}

/// One lock, merged from the lines of all nodes.
#[derive(Default)]
pub(super) struct Lock {
    pub(super) granted: Sightings,
    pub(super) ended: Sightings,
    /// How the lock ended.
    pub(super) how: Option<String>,
    pub(super) who: ClientFields,
    /// The token of the lock that a stretch has directly before this one.
    pub(super) previous: Option<u64>,
}

/// The lowest and the highest fencing token of the key that one process has logged. These two locks
/// are never forgotten, because they border on a restart, however many locks have followed it.
pub(super) struct Span {
    pub(super) first: u64,
    pub(super) last: u64,
    /// The time of the process's latest line about the key.
    end: Time,
}

/// Lines of one process whose numbers rise by one, so none is missing between them.
#[derive(Clone, Copy)]
pub(super) struct Stretch {
    last_number: u64,
    pub(super) start: Time,
    end: Time,
    /// The time of the last line that isn't late.
    pub(super) complete_until: Option<Time>,
    /// The first and the last line about the key.
    pub(super) first: Option<KeyLine>,
    pub(super) last: Option<KeyLine>,
}

#[derive(Clone, Copy)]
pub(super) struct KeyLine {
    pub(super) token: u64,
    pub(super) is_end: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Process {
    Run(u64),
    /// A process whose lines have no `run`, identified by the position of its first line.
    Unnamed(u64),
}

/// Finds out which of a file's lines without a `run` are from the same process.
#[derive(Default)]
pub(super) struct Numbering {
    /// The process and the number of the previous line.
    last: Option<(Process, u64)>,
    is_mixed: bool,
}

impl Numbering {
    /// Whether a number has repeated or fallen without a restart.
    pub(super) const fn is_mixed(&self) -> bool {
        self.is_mixed
    }

    fn process(&mut self, number: u64, position: u64) -> Process {
        self.is_mixed |= number > 0 && self.last.is_some_and(|(_, last)| number <= last);
        let process = match self.last {
            Some((process, _)) if number > 0 && !self.is_mixed => process,
            _ => Process::Unnamed(position),
        };
        self.last = Some((process, number));
        process
    }
}

impl Record {
    pub(super) const fn new(at: Time, limit: usize) -> Self {
        Self {
            window: Window { at, limit },
            locks: BTreeMap::new(),
            forced: BTreeMap::new(),
            stretches: BTreeMap::new(),
            spans: BTreeMap::new(),
            line_count: 0,
        }
    }

    pub(super) fn stretches(&self) -> impl Iterator<Item = &Stretch> {
        self.stretches.values()
    }

    pub(super) fn spans(&self) -> impl Iterator<Item = &Span> {
        self.spans.values()
    }

    pub(super) fn add_forced(&mut self, release: ForcedRelease) {
        self.forced.insert(release.token, release);
        self.window.trim(&mut self.forced, |release| release.time);
    }

    /// `numbering` belongs to the line's file.
    pub(super) fn add(&mut self, line: NumberedLine, numbering: &mut Numbering) {
        let NumberedLine { run, number, moment, event } = line;
        self.line_count += 1;
        let process = run.map_or_else(|| numbering.process(number, self.line_count), Process::Run);

        let key_line = event.map(|(token, event)| {
            let is_end = matches!(event, Event::Ended { .. });
            self.add_event(token, event, moment, run);
            self.add_to_span(process, token, moment.time);
            KeyLine { token, is_end }
        });
        let stretch = Stretch {
            last_number: number,
            start: moment.time,
            end: moment.time,
            complete_until: moment.exact(),
            first: key_line,
            last: key_line,
        };
        self.add_stretch(process, number, stretch);
        self.trim();
    }

    fn trim(&mut self) {
        let Self { window, locks, stretches, spans, .. } = self;
        window.trim(stretches, |stretch| window.at.clamp(stretch.start, stretch.end));
        window.trim(spans, |span| span.end);

        if window.is_full(locks.len().saturating_sub(2 * spans.len())) {
            let borders: HashSet<_> = spans.values().flat_map(|it| [it.first, it.last]).collect();
            let kept: Vec<_> = borders.iter().filter_map(|it| locks.remove_entry(it)).collect();
            window.trim(locks, |lock| lock.time_closest_to(window.at));
            locks.extend(kept);
        }
    }

    fn add_to_span(&mut self, process: Process, token: u64, time: Time) {
        let new = Span { first: token, last: token, end: time };
        let span = self.spans.entry(process).or_insert(new);
        span.first = span.first.min(token);
        span.last = span.last.max(token);
        span.end = span.end.max(time);
    }

    fn add_event(&mut self, token: u64, event: Event, moment: Moment, run: Option<u64>) {
        let lock = self.locks.entry(token).or_default();
        match event {
            Event::Granted(ClientFields { client, application, name }) => {
                lock.granted.add(moment, run);
                lock.who.client = lock.who.client.or(client);
                lock.who.application = lock.who.application.take().or(application);
                lock.who.name = lock.who.name.take().or(name);
            }
            Event::Ended { how } => {
                lock.ended.add(moment, run);
                lock.how.get_or_insert(how);
            }
        }
    }

    /// Joins a line's stretch to its neighbours, so that the order of the lines doesn't matter.
    fn add_stretch(&mut self, process: Process, number: u64, mut stretch: Stretch) {
        if let Some(next) = number.checked_add(1)
            && let Some(later) = self.stretches.remove(&(process, next))
        {
            stretch.append(&later, &mut self.locks);
        }

        match self.stretches.range_mut((process, 0)..=(process, number)).next_back() {
            Some((_, earlier)) if number.saturating_sub(1) <= earlier.last_number => {
                earlier.append(&stretch, &mut self.locks);
            }
            _ => drop(self.stretches.insert((process, number), stretch)),
        }
    }
}

impl Lock {
    fn time_closest_to(&self, at: Time) -> Time {
        let granted = self.granted.first_time();
        let ended = self.ended.first_time();
        let start = granted.or(ended).unwrap_or(at);
        at.min(ended.unwrap_or(start)).max(start)
    }
}

impl Stretch {
    /// Adds a stretch that begins directly after this one, or that repeats one of its lines. Links
    /// the two locks that become neighbours.
    fn append(&mut self, later: &Self, locks: &mut BTreeMap<u64, Lock>) {
        if later.last_number <= self.last_number {
            return;
        }

        if let Some((last, next)) = self.last.zip(later.first)
            && last.token < next.token
            && let Some(lock) = locks.get_mut(&next.token)
        {
            lock.previous = Some(last.token);
        }

        self.last_number = later.last_number;
        self.end = self.end.max(later.end);
        self.complete_until = later.complete_until.or(self.complete_until);
        self.first = self.first.or(later.first);
        self.last = later.last.or(self.last);
    }
}

impl Window {
    const fn kept_count(self) -> usize {
        self.limit.saturating_add(SPARE_COUNT)
    }

    const fn is_full(self, count: usize) -> bool {
        count / 3 >= self.kept_count()
    }

    /// Once `items` has grown large, removes those that are far from the wanted time.
    fn trim<K: Copy + Ord, V>(self, items: &mut BTreeMap<K, V>, time: impl Fn(&V) -> Time) {
        if !self.is_full(items.len()) {
            return;
        }

        let kept_count = self.kept_count();
        let mut order: Vec<_> = items.iter().map(|(key, item)| (time(item), *key)).collect();
        order.sort_unstable();
        let (earlier, later) = order.split_at(order.partition_point(|(time, _)| *time <= self.at));
        for (_, key) in earlier.iter().rev().skip(kept_count).chain(later.iter().skip(kept_count)) {
            items.remove(key);
        }
    }
}
