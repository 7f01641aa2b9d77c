//! Messages on standard error. A thread writes them, so that a blocked or broken standard error
//! does not keep the program from watching the deadline.

use crate::sys;
use std::fmt::Display;
use std::io::{self, Write};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;
use ticketing_auth::{visible, without_url_tokens};

/// How long to wait at exit for the remaining messages to be written.
const FLUSH_LIMIT: Duration = Duration::from_secs(2);

/// A handle to the thread that writes messages to standard error.
pub(crate) struct Messages {
    queue: Sender<String>,
    /// Disconnects when the writer thread exits.
    written: Receiver<()>,
}

impl Messages {
    pub(crate) fn start() -> io::Result<Self> {
        let (queue, texts) = channel::<String>();
        let (is_writing, written) = channel::<()>();
        thread::Builder::new().name("messages".to_owned()).spawn(move || {
            // The command may take the terminal's foreground. Writing a message must not suspend
            // this process then.
            sys::block_terminal_output_stops();
            for text in texts {
                write_now(&text);
            }
            drop(is_writing);
        })?;
        Ok(Self { queue, written })
    }

    /// Queues a one-line message, prefixed with the program's name.
    pub(crate) fn say(&self, problem: impl Display) {
        self.write(line(problem));
    }

    /// Queues `text` to be written unchanged.
    pub(crate) fn write(&self, text: String) {
        let _ = self.queue.send(text);
    }

    /// Waits up to [`FLUSH_LIMIT`] for the queued messages to be written.
    pub(crate) fn finish(self) {
        drop(self.queue);
        let _ = self.written.recv_timeout(FLUSH_LIMIT);
    }
}

/// Writes a message directly, for use when the writer thread isn't running.
pub(crate) fn say_now(problem: impl Display) {
    write_now(&line(problem));
}

fn line(problem: impl Display) -> String {
    // Escape and redact the message, because keys, paths and command names can contain anything.
    format!("ticketing: {}\n", visible(without_url_tokens(&problem.to_string())))
}

fn write_now(text: &str) {
    // If standard error is broken, only the exit code tells what happened.
    let _ = io::stderr().write_all(text.as_bytes());
}
