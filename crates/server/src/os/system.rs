//! Resource limits and signal settings of the operating system.

use crate::limits::{DESCRIPTOR_RESERVE_COUNT, LINGER_COUNT_MAX, UNAUTHENTICATED_COUNT_MAX};
use std::ffi::CString;
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
#[cfg(target_os = "linux")]
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr;
use tracing::warn;

/// Blocks from this size on are mapped on their own. This is the allocator's initial value.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
const LARGE_BLOCK_SIZE_BYTES: libc::c_int = 128 * 1024;

/// Most connections of each kind. Within the limit on open files, they leave descriptors for
/// everything else, above all for the links of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ConnectionLimits {
    pub(crate) authenticated: u32,
    pub(crate) unauthenticated: usize,
    pub(crate) lingering: usize,
}

impl ConnectionLimits {
    /// The limits that the number of open files allows.
    pub(crate) fn new(max_connections: u32) -> Self {
        Self::within(file_limit().map_or(u64::MAX, |limit| limit.rlim_cur), max_connections)
    }

    fn within(limit: u64, max_connections: u32) -> Self {
        let (unauthenticated, lingering) = (UNAUTHENTICATED_COUNT_MAX, LINGER_COUNT_MAX);
        if limit >= needed(max_connections) {
            return Self { authenticated: max_connections, unauthenticated, lingering };
        }
        let rest = limit.saturating_sub(DESCRIPTOR_RESERVE_COUNT);
        let part = (rest / 8).max(1) as usize;
        let (unauthenticated, lingering) = (unauthenticated.min(part), lingering.min(part));
        let room = rest.saturating_sub((unauthenticated + lingering) as u64).max(1);
        let authenticated = max_connections.min(u32::try_from(room).unwrap_or(u32::MAX));
        Self { authenticated, unauthenticated, lingering }
    }
}

fn needed(max_connections: u32) -> u64 {
    let on_the_way = (UNAUTHENTICATED_COUNT_MAX + LINGER_COUNT_MAX) as u64;
    u64::from(max_connections) + on_the_way + DESCRIPTOR_RESERVE_COUNT
}

/// Raises the limit on open files to what `max_connections` needs, or logs that it is too low.
pub fn raise_file_limit(max_connections: u32) {
    let needed = needed(max_connections);
    let authenticated = |limit| ConnectionLimits::within(limit, max_connections).authenticated;
    match raise_to(needed) {
        Ok(limit) if authenticated(limit) == max_connections => {}
        Ok(limit) => warn!(
            limit,
            needed,
            connections = authenticated(limit),
            "TICKETING_MAX_CONNECTIONS needs more open files than the system allows, so fewer \
             connections are accepted; raise the hard limit (ulimit -Hn, LimitNOFILE=), or lower \
             the setting"
        ),
        Err(error) => warn!(
            %error,
            needed,
            "cannot read or raise the limit on open files; raise it before the start (ulimit -n, \
             LimitNOFILE=)"
        ),
    }
}

/// Returns the new limit. Without privileges it cannot exceed the hard limit.
fn raise_to(needed: u64) -> io::Result<u64> {
    let mut limit = file_limit()?;
    if limit.rlim_cur >= needed {
        return Ok(limit.rlim_cur);
    }
    let hard = limit.rlim_max;
    limit.rlim_max = hard.max(needed);
    limit.rlim_cur = needed;
    // SAFETY: the pointer is to a live rlimit that the call reads.
    if unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limit) } == 0 {
        return Ok(needed);
    }
    limit.rlim_max = hard;
    limit.rlim_cur = hard.min(needed);
    // SAFETY: as above.
    if unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limit) } == 0 {
        return Ok(limit.rlim_cur);
    }
    Err(io::Error::last_os_error())
}

fn file_limit() -> io::Result<libc::rlimit> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the pointer is to a live rlimit that the call fills.
    match unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit) } {
        0 => Ok(limit),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Checks that this process may write to a file or directory.
///
/// # Errors
/// If it may not, or if there is none.
pub(crate) fn check_writable(path: &Path) -> io::Result<()> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: the path is live and ends with a zero.
    match unsafe { libc::access(path.as_ptr(), libc::W_OK) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Allocates disk space for the first bytes of a file. Does nothing on a file system that cannot.
///
/// # Errors
/// If there is not enough space.
#[cfg(target_os = "linux")]
pub(crate) fn allocate(file: &File, size_bytes: u64) -> io::Result<()> {
    let size = libc::off_t::try_from(size_bytes).map_err(io::Error::other)?;
    loop {
        // SAFETY: the descriptor is open, and all arguments are numbers.
        if unsafe { libc::fallocate(file.as_raw_fd(), 0, 0, size) } == 0 {
            return Ok(());
        }
        let error = io::Error::last_os_error();
        match error.kind() {
            io::ErrorKind::Interrupted => {}
            io::ErrorKind::Unsupported => return Ok(()),
            _ => return Err(error),
        }
    }
}

/// Other systems allocate space only when they write.
#[cfg(not(target_os = "linux"))]
pub(crate) fn allocate(_: &File, _: u64) -> io::Result<()> {
    Ok(())
}

/// Whether this process has a controlling terminal, which sends SIGHUP when it closes.
pub(crate) fn has_terminal() -> bool {
    File::open("/dev/tty").is_ok()
}

/// Makes the allocator use little memory. By default, glibc keeps freed blocks of up to 32 MB, and
/// reserves 64 MB of address space for each thread, which `ulimit -v` counts. Call this before the
/// first thread is started.
pub(crate) fn save_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: only changes parameters of the allocator.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BLOCK_SIZE_BYTES);
        libc::mallopt(libc::M_ARENA_MAX, 1);
    }
}

/// Gives freed memory back, which the system otherwise counts as used. By itself, glibc does that
/// only at the end of its heap.
pub(crate) fn return_freed_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: gives back only pages without allocated blocks.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Whether this process was started with the signal ignored, as `nohup` does for SIGHUP.
pub fn is_signal_ignored(signal: i32) -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::uninit();
    // SAFETY: without a new action the call only fills `action`, which is as large as it expects.
    let result = unsafe { libc::sigaction(signal, ptr::null(), action.as_mut_ptr()) };
    // SAFETY: filled by the call that succeeded.
    result == 0 && unsafe { action.assume_init() }.sa_sigaction == libc::SIG_IGN
}

/// Ignores a signal until it is handled.
pub(crate) fn ignore_signal(signal: i32) {
    // SAFETY: sets no handler.
    unsafe { libc::signal(signal, libc::SIG_IGN) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_file_limit_is_divided_and_keeps_the_reserve() {
        for limit in [DESCRIPTOR_RESERVE_COUNT + 3, 256, 1_024, 4_096, needed(16_384) - 1] {
            let ConnectionLimits { authenticated, unauthenticated, lingering } =
                ConnectionLimits::within(limit, 16_384);
            assert!(authenticated > 0 && unauthenticated > 0 && lingering > 0, "{limit}");
            let sum = u64::from(authenticated) + (unauthenticated + lingering) as u64;
            assert!(sum + DESCRIPTOR_RESERVE_COUNT <= limit, "{limit}: {sum}");
        }
    }

    #[test]
    fn a_sufficient_file_limit_changes_nothing() {
        for count in [1, 100, 16_384] {
            let (unauthenticated, lingering) = (UNAUTHENTICATED_COUNT_MAX, LINGER_COUNT_MAX);
            let all = ConnectionLimits { authenticated: count, unauthenticated, lingering };
            assert_eq!(ConnectionLimits::within(needed(count), count), all);
            assert_eq!(ConnectionLimits::within(u64::MAX, count), all);
        }
    }
}
