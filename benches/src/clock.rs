//! Clocks.

use std::io::{self, Error};

use rustix::time::{ClockId, Timespec, clock_gettime};

pub(crate) const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// Monotonic time in nanoseconds, from an arbitrary origin.
pub(crate) fn now_nanos() -> u64 {
    nanos(clock_gettime(ClockId::Monotonic))
}

/// Wall-clock time in seconds since 1970.
pub(crate) fn unix_seconds() -> u64 {
    nanos(clock_gettime(ClockId::Realtime)) / NANOS_PER_SECOND
}

/// The processor time of all threads of a process. For a thread that is running, the kernel
/// updates it only at each tick of the scheduler.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProcessClock(libc::clockid_t);

impl ProcessClock {
    pub(crate) fn of(pid: u32) -> io::Result<Self> {
        let mut id = 0;
        // SAFETY: the pointer is to a live value of the right type.
        match unsafe { libc::clock_getcpuclockid(pid as libc::pid_t, &raw mut id) } {
            0 => Ok(Self(id)),
            error => Err(Error::from_raw_os_error(error)),
        }
    }

    pub(crate) fn nanos(self) -> io::Result<u64> {
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: the pointer is to a live value of the right type.
        if unsafe { libc::clock_gettime(self.0, &raw mut time) } < 0 {
            return Err(Error::last_os_error());
        }
        Ok(time.tv_sec as u64 * NANOS_PER_SECOND + time.tv_nsec as u64)
    }
}

fn nanos(time: Timespec) -> u64 {
    // Neither clock returns a negative time.
    time.tv_sec as u64 * NANOS_PER_SECOND + time.tv_nsec as u64
}
