//! The clocks behind all decisions about locks. The I/O layer's own timeouts use tokio's clock.

use std::time::{Duration, SystemTime, UNIX_EPOCH};
use ticketing_lock_core::Instant;

/// A monotonic clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    origin: std::time::Instant,
}

impl Clock {
    /// Starts a clock at zero.
    #[expect(clippy::disallowed_methods, reason = "this is clock.rs")]
    pub(crate) fn start() -> Self {
        Self { origin: std::time::Instant::now() }
    }

    /// Nanoseconds since the clock was started.
    pub(crate) fn now(&self) -> Instant {
        // The cast is safe, because a `u64` holds 584 years in nanoseconds.
        Instant::from_nanos(self.origin.elapsed().as_nanos() as u64)
    }
}

/// The time since the machine was started. Unlike [`Clock`], this counts the time for which it was
/// suspended.
#[cfg(unix)]
pub(crate) fn boot_time() -> Duration {
    use rustix::time::{ClockId, clock_gettime};
    #[cfg(target_os = "linux")]
    let time = clock_gettime(ClockId::Boottime);
    // On macOS, the monotonic clock includes time spent suspended.
    #[cfg(not(target_os = "linux"))]
    let time = clock_gettime(ClockId::Monotonic);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// The time since the machine was started, including the time for which it was suspended.
#[cfg(windows)]
#[expect(unsafe_code, reason = "only this module may read a clock")]
pub(crate) fn boot_time() -> Duration {
    // SAFETY: `GetTickCount64` takes no arguments and has no preconditions.
    Duration::from_millis(unsafe {
        windows_sys::Win32::System::SystemInformation::GetTickCount64()
    })
}

/// Milliseconds since the Unix epoch, or 0 if the system clock is set before it.
#[expect(clippy::disallowed_methods, reason = "this is clock.rs")]
pub fn unix_milliseconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}

/// Returns a Unix time in milliseconds that no earlier run of the server can have returned, unless
/// the clock was set back. Sleeps for 1 ms, so that the result isn't in the future.
pub(crate) fn unique_unix_millisecond() -> u64 {
    let before = unix_milliseconds();
    std::thread::sleep(Duration::from_millis(1));
    before + 1
}
