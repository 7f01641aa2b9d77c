//! The operating system: system calls, signals, systemd, the log and memory.
//!
//! A module that is only for Unix has a counterpart in `windows/`, with the items that portable
//! code needs.

#[cfg(unix)]
pub(crate) mod admin_socket;
pub(crate) mod calendar;
#[cfg(unix)]
pub(crate) mod child;
pub(crate) mod container;
#[cfg(unix)]
pub(crate) mod files;
pub(crate) mod log;
pub(crate) mod log_style;
pub(crate) mod memory;
pub(crate) mod open_files;
pub(crate) mod parent;
pub(crate) mod private_files;
#[cfg(unix)]
pub(crate) mod service_manager;
pub(crate) mod shell;
#[cfg(unix)]
pub(crate) mod signals;
pub(crate) mod start_delay;
#[cfg(unix)]
pub(crate) mod system;
#[cfg(unix)]
pub(crate) mod tcp;
#[cfg(windows)]
mod windows;

#[cfg(windows)]
pub(crate) use windows::{admin_socket, child, files, service_manager, signals, system, tcp};

/// Whose files a process creates after [`system::become_owner`].
#[cfg_attr(windows, expect(dead_code, reason = "Windows has no root user"))]
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ownership {
    /// Those of the user who has started it.
    Own,
    /// Those of the directory's owner, although root has started it.
    Assumed { user: u32 },
    /// Root's, in a directory of root that was opened for some other user.
    Unclear,
}
