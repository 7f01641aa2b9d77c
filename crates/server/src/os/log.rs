//! Writes the log to standard error through a bounded queue and one thread.
//!
//! Logging never blocks, even if the reader hangs or the disk is full. Lines that do not fit into
//! the queue or cannot be written are dropped, and a line in the log reports their number. Lines
//! about grants are dropped sooner and without such a report, since their own numbers show the gap.

use super::log_style::Style;
use crate::limits::{GRANT_LOG_SIZE_BYTES_MAX, LOG_SIZE_BYTES_MAX};
use crate::log_targets;
use std::io::{self, Write};
use std::mem;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// The number of dropped log lines. It is global because a process has only one log.
static DROPPED_LINE_COUNT: AtomicU64 = AtomicU64::new(0);

/// The number of lines that were dropped since the start.
pub(crate) fn dropped_line_count() -> u64 {
    DROPPED_LINE_COUNT.load(Ordering::Relaxed)
}

/// Adds to [`dropped_line_count`].
pub(crate) fn count_dropped(line_count: u64) {
    DROPPED_LINE_COUNT.fetch_add(line_count, Ordering::Relaxed);
}

#[derive(Clone)]
pub(crate) struct Log(Arc<Queue>);

struct Queue {
    style: Style,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    waiting: Batch,
    is_writing: bool,
}

/// Consecutive lines, and the number of dropped lines before and after them.
#[derive(Default)]
struct Batch {
    missing_before: u64,
    text: Vec<u8>,
    line_count: u64,
    missing_after: u64,
}

impl Log {
    /// Starts the thread that writes the log. It uses a duplicate of the standard error descriptor,
    /// because a blocked write to `io::stderr()` would hold its lock and block every other user.
    pub(crate) fn start(style: Style) -> io::Result<Self> {
        #[cfg(unix)]
        let stderr = std::os::fd::AsFd::as_fd(&io::stderr()).try_clone_to_owned()?;
        #[cfg(windows)]
        let stderr =
            std::os::windows::io::AsHandle::as_handle(&io::stderr()).try_clone_to_owned()?;
        Self::start_to(std::fs::File::from(stderr), style)
    }

    fn start_to(sink: impl Write + Send + 'static, style: Style) -> io::Result<Self> {
        let log = Self(Arc::new(Queue { style, state: Mutex::default(), changed: Condvar::new() }));
        let writer = log.clone();
        thread::Builder::new().name("log".into()).spawn(move || writer.write_for_ever(sink))?;
        Ok(log)
    }

    /// Logs why the process ends, even if the queue is full.
    pub(crate) fn fatal(&self, message: &str) {
        let text = self.0.style.message(Level::ERROR, message);
        self.lock().waiting.append(&text);
        self.0.changed.notify_all();
    }

    /// Waits for a limited time until all lines are written or dropped.
    pub(crate) fn flush(&self, time_max: Duration) {
        let is_busy = |state: &mut State| state.is_writing || !state.waiting.is_empty();
        let _ = self.0.changed.wait_timeout_while(self.lock(), time_max, is_busy);
    }

    fn write_for_ever(&self, mut sink: impl Write) {
        loop {
            let batch = self.next();
            let text = batch.render(self.0.style);
            let is_written = sink.write_all(&text).and_then(|()| sink.flush()).is_ok();
            let mut state = self.lock();
            state.is_writing = false;
            if !is_written {
                state.waiting.missing_before += batch.total_count();
                count_dropped(batch.line_count);
            }
            self.0.changed.notify_all();
        }
    }

    /// Waits for lines and takes all of them.
    fn next(&self) -> Batch {
        let is_idle = |state: &mut State| state.waiting.is_empty();
        let waited = self.0.changed.wait_while(self.lock(), is_idle);
        let mut state = waited.unwrap_or_else(PoisonError::into_inner);
        state.is_writing = true;
        mem::take(&mut state.waiting)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> MakeWriter<'a> for Log {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> LineWriter<'a> {
        LineWriter { log: self, level: Level::INFO, is_grant: false }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> LineWriter<'a> {
        let is_grant = event.target() == log_targets::GRANTS;
        LineWriter { log: self, level: *event.level(), is_grant }
    }
}

pub(crate) struct LineWriter<'a> {
    log: &'a Log,
    level: Level,
    is_grant: bool,
}

/// Each call of `write` takes one complete line, which is queued or dropped. It never fails.
impl Write for LineWriter<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let text = self.log.0.style.with_priority(self.level, line);
        let mut state = self.log.lock();
        if self.is_grant && state.waiting.text.len() + text.len() > GRANT_LOG_SIZE_BYTES_MAX {
            count_dropped(1);
        } else {
            state.waiting.push(&text);
        }
        drop(state);

        self.log.0.changed.notify_all();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Batch {
    /// Queues a line, or drops it if it doesn't fit. Once a batch has dropped a line, it drops all
    /// later ones too, so that they form a single gap.
    fn push(&mut self, line: &[u8]) {
        if self.missing_after > 0 || self.text.len() + line.len() > LOG_SIZE_BYTES_MAX {
            self.missing_after += 1;
            count_dropped(1);
        } else {
            self.append(line);
        }
    }

    fn append(&mut self, line: &[u8]) {
        self.text.extend_from_slice(line);
        self.line_count += 1;
    }

    /// Whether there is nothing to write. Lines lost to a failed write (`missing_before`) are only
    /// reported with the next line, because writing again right away would probably fail too.
    fn is_empty(&self) -> bool {
        self.text.is_empty() && self.missing_after == 0
    }

    fn total_count(&self) -> u64 {
        self.missing_before + self.line_count + self.missing_after
    }

    fn render(&self, style: Style) -> Vec<u8> {
        let cause = "writing failed, or the reader of this log was too slow";
        let gap = |count: u64| match count {
            0 => Vec::new(),
            _ => style.message(Level::WARN, &format!("lines missing here: {count}; {cause}")),
        };
        let before = gap(self.missing_before);
        let after = gap(self.missing_after);
        [&before[..], &self.text, &after].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::log_style::LogFormat;
    use std::sync::mpsc::{Receiver, Sender, channel};

    const LINE: &[u8] = b"one line of the log\n";
    /// Time limit for a write.
    const PATIENCE: Duration = Duration::from_secs(30);

    /// Passes every write to the test and blocks until the test decides whether it succeeds.
    struct Sink {
        writes: Sender<String>,
        outcomes: Receiver<bool>,
    }

    impl Write for Sink {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let text = String::from_utf8(bytes.to_owned()).expect("text");
            self.writes.send(text).expect("the test reads");
            match self.outcomes.recv() {
                Ok(true) => Ok(bytes.len()),
                Ok(false) | Err(_) => Err(io::ErrorKind::BrokenPipe.into()),
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// Returns a log, a function that returns its next write, and a sender for the result of that
    /// write.
    fn observed_log() -> (Log, impl Fn() -> String, Sender<bool>) {
        let (writes, written) = channel();
        let (outcome, outcomes) = channel();
        let log = Log::start_to(Sink { writes, outcomes }, Style::default()).expect("a thread");
        (log, move || written.recv_timeout(PATIENCE).expect("a write"), outcome)
    }

    fn put(log: &Log, line: &[u8]) {
        let mut writer = log.make_writer();
        writer.write_all(line).expect("never fails");
    }

    #[test]
    fn a_blocked_reader_causes_dropped_lines_but_no_delay() {
        let (log, written, outcome) = observed_log();
        put(&log, b"first\n");
        assert_eq!(written(), "first\n");
        let fitting = LOG_SIZE_BYTES_MAX / LINE.len();
        for _ in 0..fitting + 7 {
            put(&log, LINE);
        }
        // This line would fit, but it comes after a dropped one.
        put(&log, b"\n");
        log.fatal("end");
        log.flush(Duration::ZERO);
        outcome.send(true).expect("the write is blocked");
        let text = written();
        let (lines, rest) = text.split_at(fitting * LINE.len());
        assert!(lines.as_bytes().chunks(LINE.len()).all(|line| line == LINE));
        assert!(
            rest.starts_with("ticketing-server: end\nticketing-server: lines missing here: 8; "),
            "{rest}"
        );
        outcome.send(true).expect("the write is blocked");
        put(&log, b"again\n");
        assert_eq!(written(), "again\n");
        outcome.send(true).expect("the write is blocked");
        log.flush(PATIENCE);
        assert!(log.lock().waiting.is_empty());
    }

    #[test]
    fn failed_writes_are_reported_with_the_next_line() {
        let (log, written, outcome) = observed_log();
        for line in ["one\n", "two\n"] {
            put(&log, line.as_bytes());
            written();
            outcome.send(false).expect("the write is blocked");
            log.flush(PATIENCE);
        }
        put(&log, b"three\n");
        let text = written();
        assert!(text.starts_with("ticketing-server: lines missing here: 2; "), "{text}");
        assert!(text.ends_with("\nthree\n"), "{text}");
        outcome.send(true).expect("the write is blocked");
        put(&log, b"four\n");
        assert_eq!(written(), "four\n");
    }

    #[test]
    fn a_gap_is_reported_in_the_style_of_the_log() {
        let batch = Batch { missing_after: 2, ..Batch::default() };
        let text = batch.render(Style { format: LogFormat::Json, is_journal: true });
        let line = text.strip_prefix(b"<4>").expect("a priority");
        let object: serde_json::Value = serde_json::from_slice(line).expect("JSON");
        assert!(object["message"].to_string().contains("lines missing here: 2;"), "{object}");
    }

    #[test]
    fn a_line_that_is_too_long_does_not_block_others() {
        let (log, written, outcome) = observed_log();
        put(&log, &[b'x'; LOG_SIZE_BYTES_MAX + 1]);
        assert!(written().starts_with("ticketing-server: lines missing here: 1; "));
        outcome.send(true).expect("the write is blocked");
        put(&log, LINE);
        assert_eq!(written().as_bytes(), LINE);
    }
}
