//! A limit on the memory of a process, which the kernel enforces.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

const MEGABYTE: u64 = 1_000_000;

/// A control group, or `ulimit` if this user may not make one. It has to outlive its process.
pub(crate) struct MemoryLimit {
    megabytes: u64,
    group: Option<PathBuf>,
}

impl MemoryLimit {
    pub(crate) fn new(megabytes: u64) -> Self {
        Self { megabytes, group: make_group(megabytes * MEGABYTE) }
    }

    /// A script for `sh -c` that runs its first argument with this limit.
    pub(crate) fn script(&self) -> String {
        match &self.group {
            Some(group) => format!("echo $$ > {}/cgroup.procs && exec \"$0\"", group.display()),
            None => format!("ulimit -v {} && exec \"$0\"", self.megabytes * MEGABYTE / 1024),
        }
    }

    /// The most memory that was in use, if the kernel tells.
    pub(crate) fn peak_megabytes(&self) -> Option<u64> {
        let text = fs::read_to_string(self.group.as_ref()?.join("memory.max_usage_in_bytes"));
        text.ok()?.trim().parse().ok().map(|bytes: u64| bytes / MEGABYTE)
    }
}

fn make_group(size_bytes: u64) -> Option<PathBuf> {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    let name = format!("ticketing-{}-{number}", std::process::id());
    let group = Path::new("/sys/fs/cgroup/memory").join(name);
    fs::create_dir(&group).ok()?;
    if fs::write(group.join("memory.limit_in_bytes"), size_bytes.to_string()).is_err() {
        let _ = fs::remove_dir(group);
        return None;
    }
    Some(group)
}

impl fmt::Display for MemoryLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.group.is_some() { "control group" } else { "ulimit" };
        write!(f, "{} MB ({kind})", self.megabytes)
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        if let Some(group) = &self.group {
            let _ = fs::remove_dir(group);
        }
    }
}
