//! Output of commands.

use crate::os::log_style::{LogFormat, Style};
use std::fmt::Display;
use std::io::{self, Write};
use std::thread;
use tracing::Level;

/// Writes `text` to standard output and flushes it.
///
/// # Errors
/// If it cannot be written, for example to a full disk or a closed pipe.
pub(crate) fn print(text: &str) -> Result<(), String> {
    write(text).map_err(|error| explain(&error))
}

/// Prints a list. Ignores a broken pipe, because a reader such as `head` may exit early.
///
/// # Errors
/// If writing fails for any other reason.
pub(crate) fn print_list(text: &str) -> Result<(), String> {
    match write(text) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(explain(&error)),
        _ => Ok(()),
    }
}

/// Prints a running server's output on a separate thread, because writing blocks if nobody reads
/// standard output. Write errors are ignored.
///
/// # Errors
/// If the thread can't be spawned.
pub(crate) fn print_in_background(text: String) -> Result<(), String> {
    match thread::Builder::new().name("start line".into()).spawn(move || write(&text)) {
        Ok(_) => Ok(()),
        Err(error) => Err(format!("cannot start a thread: {error}; raise the process limit")),
    }
}

fn explain(error: &io::Error) -> String {
    format!(
        "cannot write to standard output: {error}; check the file or pipe that it is redirected \
         to, then try again"
    )
}

fn write(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush())
}

/// Prints warnings to standard error. Write errors are ignored, so warnings never affect the exit
/// code.
pub(crate) fn print_warnings(warnings: &[String]) {
    for warning in warnings {
        report_as(LogFormat::Text, Level::WARN, &format_args!("warning: {warning}"));
    }
}

/// Prints an error message to standard error. Write errors are ignored, because the exit code
/// reports the failure anyway.
pub(crate) fn report(message: &dyn Display) {
    report_as(LogFormat::Text, Level::ERROR, message);
}

/// Prints a message to standard error, with the given log format and level.
pub(crate) fn report_as(format: LogFormat, level: Level, message: &dyn Display) {
    let _ = io::stderr().write_all(&Style::of_stderr(format).message(level, &message.to_string()));
}
