//! Resource limits and signal settings of the operating system.

use crate::limits::{DESCRIPTOR_RESERVE_COUNT, LINGER_COUNT_MAX, UNAUTHENTICATED_COUNT_MAX};
use rustix::fs::{Access, access};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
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
        Self::within(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX), max_connections)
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
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let (current, hard) = (current.unwrap_or(u64::MAX), maximum.unwrap_or(u64::MAX));
    if current >= needed {
        return Ok(current);
    }
    let set = |limit: u64| {
        let maximum = maximum.map(|hard| hard.max(limit));
        setrlimit(Resource::Nofile, Rlimit { current: Some(limit), maximum }).map(|()| limit)
    };
    Ok(set(needed).or_else(|_| set(hard.min(needed)))?)
}

/// Checks that this process may write to a file or directory.
///
/// # Errors
/// If it may not, or if there is none.
pub(crate) fn check_writable(path: &Path) -> io::Result<()> {
    Ok(access(path, Access::WRITE_OK)?)
}

/// Allocates disk space for the first bytes of a file. Does nothing on a file system that cannot.
///
/// # Errors
/// If there is not enough space.
#[cfg(target_os = "linux")]
pub(crate) fn allocate(file: &File, size_bytes: u64) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};
    let result =
        rustix::io::retry_on_intr(|| fallocate(file, FallocateFlags::empty(), 0, size_bytes));
    match result.map_err(io::Error::from) {
        Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(()),
        result => result,
    }
}

/// Other systems allocate space only when they write.
#[cfg(not(target_os = "linux"))]
pub(crate) fn allocate(_: &File, _: u64) -> io::Result<()> {
    Ok(())
}

/// Lowers the priority of this thread. Other systems have one priority for the whole process.
pub(crate) fn lower_priority() {
    // Lowering it is always allowed.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(crate::limits::BACKGROUND_NICENESS);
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
