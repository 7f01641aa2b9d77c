//! The operating system: system calls, signals, systemd, the log and memory.

pub(crate) mod calendar;
pub(crate) mod log;
pub(crate) mod memory;
pub(crate) mod parent;
pub(crate) mod private_files;
pub(crate) mod service_manager;
pub(crate) mod signals;
pub(crate) mod start_delay;
pub(crate) mod system;
