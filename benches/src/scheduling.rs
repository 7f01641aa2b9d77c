//! The scheduling class of the load generator and of the servers that it starts.

use std::fmt;
use std::io::{self, Error};

use serde::Serialize;

use crate::measure::meter::Cores;
use crate::process::run_on;

/// A scheduling class with its priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Scheduling {
    policy: libc::c_int,
    priority: libc::c_int,
}

impl Scheduling {
    /// The default class.
    pub(crate) const DEFAULT: Self = Self { policy: libc::SCHED_OTHER, priority: 0 };

    /// Returns the class of the calling thread.
    pub(crate) fn current() -> io::Result<Self> {
        let mut parameters = libc::sched_param { sched_priority: 0 };
        // SAFETY: 0 is the calling thread, and the pointer is to a live value of the right type.
        let (policy, result) =
            unsafe { (libc::sched_getscheduler(0), libc::sched_getparam(0, &raw mut parameters)) };
        if policy < 0 || result < 0 {
            return Err(Error::last_os_error());
        }
        // The flag only tells what children inherit.
        let policy = policy & !libc::SCHED_RESET_ON_FORK;
        Ok(Self { policy, priority: parameters.sched_priority })
    }

    /// Sets the class of the calling thread. Processes that it starts inherit it.
    pub(crate) fn apply(self) -> io::Result<()> {
        let parameters = libc::sched_param { sched_priority: self.priority };
        // SAFETY: 0 is the calling thread, and the pointer is to a live value of the right type.
        let result = unsafe { libc::sched_setscheduler(0, self.policy, &raw const parameters) };
        if result < 0 {
            let error = Error::last_os_error();
            return Err(Error::new(error.kind(), format!("cannot use the {self}: {error}")));
        }
        Ok(())
    }

    /// Returns the name in `sched(7)`.
    fn class(self) -> &'static str {
        match self.policy {
            libc::SCHED_OTHER => "SCHED_OTHER",
            libc::SCHED_FIFO => "SCHED_FIFO",
            libc::SCHED_RR => "SCHED_RR",
            libc::SCHED_BATCH => "SCHED_BATCH",
            libc::SCHED_IDLE => "SCHED_IDLE",
            libc::SCHED_DEADLINE => "SCHED_DEADLINE",
            _ => "unknown to this tool",
        }
    }
}

impl fmt::Display for Scheduling {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let class = self.class();
        match self.priority {
            0 => write!(formatter, "scheduling class {class}"),
            priority => {
                write!(formatter, "real-time scheduling class {class}, priority {priority}")
            }
        }
    }
}

impl Serialize for Scheduling {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Runs on both cores with the default scheduling class. If the cores are shared, a real-time
/// process that spins, as etcd does, would starve the others.
pub(crate) fn sharing_cores<T>(
    cores: Cores,
    run: impl FnOnce(&[usize]) -> io::Result<T>,
) -> io::Result<T> {
    let both = [cores.server, cores.generator];
    let scheduling = Scheduling::current()?;
    Scheduling::DEFAULT.apply()?;
    run_on(&both)?;
    let result = run(&both);
    run_on(&[cores.generator])?;
    scheduling.apply()?;
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_displayed_by_name() {
        assert_eq!(Scheduling::DEFAULT.to_string(), "scheduling class SCHED_OTHER");
        let first = Scheduling { policy: libc::SCHED_FIFO, priority: 1 };
        assert_eq!(first.to_string(), "real-time scheduling class SCHED_FIFO, priority 1");
    }

    #[test]
    fn the_class_can_be_read_and_set() {
        let before = Scheduling::current().expect("told");
        Scheduling::DEFAULT.apply().expect("every user may use this class");
        assert_eq!(Scheduling::current().expect("told"), Scheduling::DEFAULT);
        // Without the privilege to go back, the thread keeps the default class.
        let _ = before.apply();
    }
}
