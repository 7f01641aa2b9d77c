//! Manages the foreground process group of the controlling terminal.

use crate::sys;
use std::fs::File;
use std::os::fd::AsFd;

/// The controlling terminal of a process that started in the foreground.
pub(crate) struct Terminal(File);

impl Terminal {
    pub(crate) fn if_in_foreground() -> Option<Self> {
        let file = File::open("/dev/tty").ok()?;
        (sys::foreground(file.as_fd()) == sys::own_group()).then_some(Self(file))
    }

    /// Puts a group into the foreground. Returns whether that worked.
    pub(crate) fn give_to(&self, group: i32) -> bool {
        sys::set_foreground(self.0.as_fd(), group).is_ok()
    }

    /// Takes the terminal back if its foreground process group is gone, for example because the
    /// command was an interactive shell and was killed. Otherwise, a script that called this
    /// program couldn't read from the terminal.
    pub(crate) fn take_back_if_abandoned(&self) {
        if !sys::has_group(sys::foreground(self.0.as_fd())) {
            self.give_to(sys::own_group());
        }
    }
}
