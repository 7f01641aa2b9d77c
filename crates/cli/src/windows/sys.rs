//! Windows has no masks of signals, and a console stops no process.

use std::process::ExitStatus;

pub(crate) fn expect_children() {}

pub(crate) fn block_terminal_output_stops() {}

/// Every process ends with a code.
pub(crate) fn ending_signal(_: ExitStatus) -> Option<i32> {
    None
}
