//! The limits on the memory of this process, and how much each of them leaves.

use super::counting::allocated_bytes;
use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// A limit on the memory of this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Limit {
    pub(super) size_bytes: usize,
    source: Source,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Source {
    /// A control group, which this process may share with others.
    Group {
        directory: PathBuf,
        files: &'static GroupFiles,
    },
    Machine,
    /// A limit that `ulimit` has set.
    Process(&'static ProcessLimit),
    Setting,
}

/// A limit in `/proc/self/limits`.
#[derive(Debug, PartialEq, Eq)]
struct ProcessLimit {
    name: &'static str,
    /// The option of `ulimit`.
    option: &'static str,
    /// What counts, in `/proc/self/status`.
    usage: &'static str,
}

const PROCESS_LIMITS: [ProcessLimit; 2] = [
    ProcessLimit { name: "Max address space", option: "ulimit -v", usage: "VmSize:" },
    ProcessLimit { name: "Max data size", option: "ulimit -d", usage: "VmData:" },
];

/// The names of a control group's files.
#[derive(Debug, PartialEq, Eq)]
struct GroupFiles {
    /// The controller in `/proc/self/cgroup`, and where its groups are.
    controller: &'static str,
    root: &'static str,
    limits: &'static [&'static str],
    usage: &'static str,
    /// Memory in `memory.stat` that the kernel frees when it is needed.
    reclaimable: &'static [&'static str],
}

const GROUP_VERSIONS: [GroupFiles; 2] = [
    GroupFiles {
        controller: "",
        root: "/sys/fs/cgroup",
        limits: &["memory.max", "memory.high"],
        usage: "memory.current",
        reclaimable: &["active_file", "inactive_file", "slab_reclaimable"],
    },
    GroupFiles {
        controller: "memory",
        root: "/sys/fs/cgroup/memory",
        limits: &["memory.limit_in_bytes"],
        usage: "memory.usage_in_bytes",
        reclaimable: &["total_active_file", "total_inactive_file"],
    },
];

const MACHINE_FILE: &str = "/proc/meminfo";
const USAGE_FILE: &str = "/proc/self/status";

impl Limit {
    /// The limit that an operator has set.
    pub(super) const fn set(size_bytes: usize) -> Self {
        Self { size_bytes, source: Source::Setting }
    }

    /// All limits that the system has set.
    pub(super) fn all() -> Vec<Self> {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let mut limits: Vec<_> =
            GROUP_VERSIONS.iter().flat_map(|files| group_limits(files, &groups)).collect();
        for limit in &PROCESS_LIMITS {
            // Without a limit there is no number.
            if let Ok(size_bytes) = value_in("/proc/self/limits".as_ref(), limit.name) {
                limits.push(Self { size_bytes, source: Source::Process(limit) });
            }
        }
        if let Ok(size_bytes) = kilobytes_in(MACHINE_FILE, "MemTotal:") {
            limits.push(Self { size_bytes, source: Source::Machine });
        }
        limits
    }

    pub(super) fn is_of_system(&self) -> bool {
        self.source != Source::Setting
    }

    /// How many more bytes the process may use.
    ///
    /// # Errors
    /// If the system does not tell.
    pub(super) fn left_bytes(&self) -> io::Result<usize> {
        let used = match &self.source {
            Source::Group { directory, files } => {
                let mut used = number_in(&directory.join(files.usage))?;
                // Reading the statistics takes longer, so they are read only if they matter.
                if used > self.size_bytes / 2 {
                    let statistics = fs::read_to_string(directory.join("memory.stat"))?;
                    let sizes = files.reclaimable.iter().filter_map(|of| value(&statistics, of));
                    used = used.saturating_sub(sizes.sum());
                }
                used + unwritten_bytes()
            }
            Source::Machine => {
                let left = kilobytes_in(MACHINE_FILE, "MemAvailable:")?;
                return Ok(left.saturating_sub(unwritten_bytes()));
            }
            Source::Process(limit) => kilobytes_in(USAGE_FILE, limit.usage)?,
            Source::Setting => {
                let resident = kilobytes_in(USAGE_FILE, "VmRSS:");
                resident.map_or_else(|_| allocated_bytes(), |size| size + unwritten_bytes())
            }
        };
        Ok(self.size_bytes.saturating_sub(used))
    }
}

/// Where the limit is set.
impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            Source::Group { directory, .. } => write!(f, "control group {}", directory.display()),
            Source::Machine => f.write_str("memory of the machine"),
            Source::Process(limit) => f.write_str(limit.option),
            Source::Setting => f.write_str("TICKETING_MEMORY_LIMIT"),
        }
    }
}

/// What is allocated and was never written to. The system counts it only after that, which may be
/// at any time.
fn unwritten_bytes() -> usize {
    let written = kilobytes_in(USAGE_FILE, "RssAnon:");
    written.map_or(0, |written| allocated_bytes().saturating_sub(written))
}

/// The limits of the process's control group and of all groups around it. `groups` is the content
/// of `/proc/self/cgroup`. In a container, some or all of these directories may be invisible.
fn group_limits(files: &'static GroupFiles, groups: &str) -> Vec<Limit> {
    let find = |line: &str| {
        let (_, rest) = line.split_once(':')?;
        let (controllers, path) = rest.split_once(':')?;
        let is_it = controllers.split(',').any(|name| name == files.controller);
        is_it.then(|| path.trim_start_matches('/').to_owned())
    };
    let Some(path) = groups.lines().find_map(find) else { return Vec::new() };
    let limit_of = |group: &Path| {
        let directory = Path::new(files.root).join(group);
        let sizes = files.limits.iter().filter_map(|name| number_in(&directory.join(name)).ok());
        let size_bytes = sizes.min()?;
        // Without a limit, version 1 shows the largest number of pages.
        (size_bytes < usize::MAX / 4)
            .then_some(Limit { size_bytes, source: Source::Group { directory, files } })
    };
    Path::new(&path).ancestors().filter_map(limit_of).collect()
}

fn kilobytes_in(file: &str, name: &str) -> io::Result<usize> {
    value_in(file.as_ref(), name).map(|kilobytes| kilobytes * 1024)
}

fn number_in(file: &Path) -> io::Result<usize> {
    let text = fs::read_to_string(file)?;
    text.trim_end().parse().map_err(|_| unexpected(&text))
}

fn value_in(file: &Path, name: &str) -> io::Result<usize> {
    let text = fs::read_to_string(file)?;
    value(&text, name).ok_or_else(|| unexpected(&text))
}

/// The number after `name` at the beginning of a line.
fn value(text: &str, name: &str) -> Option<usize> {
    text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
}

fn unexpected(text: &str) -> io::Error {
    io::Error::other(format!("not a number: {text}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_has_a_limit_and_memory_left() {
        let limits = Limit::all();
        assert!(!limits.is_empty());
        for limit in &limits {
            assert!(limit.left_bytes().expect("told") <= limit.size_bytes, "{limit}");
        }
        let own = Limit::set(usize::MAX).left_bytes().expect("told");
        assert!(own < usize::MAX, "what the process uses is subtracted");
        assert_eq!(Limit::set(1).left_bytes().expect("told"), 0);
    }

    #[test]
    fn the_groups_of_a_process_are_found_in_both_versions() {
        let root = tempfile::tempdir().expect("a directory");
        let path = root.path().to_str().expect("text").to_owned();
        let write = |name: &str, text: &str| {
            let file = root.path().join(name);
            fs::create_dir_all(file.parent().expect("a directory")).expect("a directory");
            fs::write(file, text).expect("written");
        };
        for version in GROUP_VERSIONS {
            let [first, ..] = version.limits else { panic!("a limit") };
            write(first, "9000\n");
            write(&format!("a/{first}"), "max\n");
            write(&format!("a/b/{first}"), "400\n");
            write(&format!("a/b/{}", version.usage), "300\n");
            let statistics = match version.controller {
                "" => "anon 5\ninactive_file 30\nactive_file 50\nslab_reclaimable 20\nslab 25\n",
                _ => "rss 5\nactive_file 1\ntotal_inactive_file 30\ntotal_active_file 70\n",
            };
            write("a/b/memory.stat", statistics);
            let lines = format!("7:cpu,cpuacct:/x\n3:{}:/a/b\n", version.controller);
            let root = &*Box::leak(path.clone().into_boxed_str());
            let files = &*Box::leak(Box::new(GroupFiles { root, ..version }));
            let limits = group_limits(files, &lines);
            let sizes: Vec<_> = limits.iter().map(|limit| limit.size_bytes).collect();
            assert_eq!(sizes, [400, 9000]);
            assert_eq!(limits[0].left_bytes().expect("told"), 200);
            assert!(group_limits(files, "3:pids:/a/b\n").is_empty());
        }
    }
}
