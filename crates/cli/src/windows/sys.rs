//! Stubs for the Unix calls. Windows has no signal masks, and a console never suspends a process.

use std::process::ExitStatus;

pub(crate) fn expect_children() {}

pub(crate) fn block_terminal_output_stops() {}

/// Always `None`, because Windows processes end with an exit code, never a signal.
pub(crate) fn ending_signal(_: ExitStatus) -> Option<i32> {
    None
}
