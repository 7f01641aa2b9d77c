//! What the logs say about one key: its locks, and where no line is missing.

use super::line::{Event, ForcedRelease, Moment, NumberedLine};
use super::time::Time;
use crate::monitoring::client_fields::ClientFields;
use std::collections::BTreeMap;

/// How many locks, forced releases and stretches are kept on each side of the wanted time, beyond
/// the number of locks to show. The spare locks may move closer once another node's log is read.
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
    line_count: u64,
}

/// The locks to show: `limit` on each side of `at`.
#[derive(Clone, Copy)]
pub(super) struct Window {
    pub(super) at: Time,
    pub(super) limit: usize,
}

/// One lock, merged from the lines of all nodes.
pub(super) struct Lock {
    pub(super) granted: Moment,
    /// When and how the lock ended.
    pub(super) end: Option<(Moment, String)>,
    pub(super) who: ClientFields,
    /// The token of the lock that a stretch has directly before this one.
    pub(super) previous: Option<u64>,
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
            line_count: 0,
        }
    }

    pub(super) fn stretches(&self) -> impl Iterator<Item = &Stretch> {
        self.stretches.values()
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
            self.add_event(token, event, moment);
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

        let window = self.window;
        window.trim(&mut self.locks, |lock| lock.granted.time);
        window.trim(&mut self.stretches, |stretch| window.at.clamp(stretch.start, stretch.end));
    }

    /// Keeps the earliest times, because a node can only learn of an event after it has happened.
    fn add_event(&mut self, token: u64, event: Event, moment: Moment) {
        let granted = Moment::before(moment.time);
        let new = || Lock { granted, end: None, who: ClientFields::default(), previous: None };
        let lock = self.locks.entry(token).or_insert_with(new);

        match event {
            Event::Granted(ClientFields { client, application, name }) => {
                lock.granted = lock.granted.min(moment);
                lock.who.client = lock.who.client.or(client);
                lock.who.application = lock.who.application.take().or(application);
                lock.who.name = lock.who.name.take().or(name);
            }
            Event::Ended { how } => {
                lock.granted = lock.granted.min(granted);
                lock.end = lock.end.take().into_iter().chain([(moment, how)]).min();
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
    /// Once `items` has grown large, removes those that are far from the wanted time.
    fn trim<K: Copy + Ord, V>(self, items: &mut BTreeMap<K, V>, time: impl Fn(&V) -> Time) {
        let kept_count = self.limit.saturating_add(SPARE_COUNT);
        if items.len() / 3 < kept_count {
            return;
        }

        let mut order: Vec<_> = items.iter().map(|(key, item)| (time(item), *key)).collect();
        order.sort_unstable();
        let (earlier, later) = order.split_at(order.partition_point(|(time, _)| *time <= self.at));
        for (_, key) in earlier.iter().rev().skip(kept_count).chain(later.iter().skip(kept_count)) {
            items.remove(key);
        }
    }
}
