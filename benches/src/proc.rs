//! Processor time and memory of processes, from `/proc`.

use std::fs;
use std::io::{self, Error, ErrorKind};

/// The unit of `/proc/stat`: 1/100 s.
const TICK_NANOS: u64 = 10_000_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Memory {
    pub(crate) resident_bytes: u64,
    pub(crate) peak_bytes: u64,
}

/// Processor time of all threads of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) cpu_nanos: u64,
    /// Time in which threads were ready but had no processor. Includes the time in which threads of
    /// the same process waited for each other on one core.
    pub(crate) queued_nanos: u64,
}

/// Returns the processor time of all live threads. Needs `schedstat` in the kernel.
pub(crate) fn usage(pid: u32) -> io::Result<Usage> {
    let mut sum = Usage::default();
    for task in fs::read_dir(format!("/proc/{pid}/task"))? {
        // The thread may have ended since it was listed.
        let Ok(text) = fs::read_to_string(task?.path().join("schedstat")) else { continue };
        let one = parse_schedstat(&text).ok_or_else(|| malformed("schedstat", &text))?;
        sum.cpu_nanos += one.cpu_nanos;
        sum.queued_nanos += one.queued_nanos;
    }
    Ok(sum)
}

/// Returns how long a core was busy since the machine started, for any process, in steps of 10 ms.
/// Includes time that the hypervisor gave to other machines.
pub(crate) fn core_busy_nanos(core: usize) -> io::Result<u64> {
    let text = fs::read_to_string("/proc/stat")?;
    parse_core(&text, core).ok_or_else(|| malformed("stat", &text))
}

/// Returns the resident memory of a process.
pub(crate) fn memory(pid: u32) -> io::Result<Memory> {
    let text = fs::read_to_string(format!("/proc/{pid}/status"))?;
    parse_status(&text).ok_or_else(|| malformed("status", &text))
}

fn malformed(file: &str, text: &str) -> Error {
    Error::new(ErrorKind::InvalidData, format!("/proc {file} has an unknown form: {text:?}"))
}

/// Fields: time on a processor, time waiting for one, number of time slices.
fn parse_schedstat(text: &str) -> Option<Usage> {
    let mut numbers = text.split_ascii_whitespace().map(str::parse);
    let cpu_nanos = numbers.next()?.ok()?;
    let queued_nanos = numbers.next()?.ok()?;
    Some(Usage { cpu_nanos, queued_nanos })
}

/// Fields: user, nice, system, idle, iowait, irq, softirq, steal. The other ones are part of user.
fn parse_core(text: &str, core: usize) -> Option<u64> {
    let name = format!("cpu{core} ");
    let line = text.lines().find_map(|line| line.strip_prefix(&name))?;
    let ticks: Vec<u64> = line.split_ascii_whitespace().filter_map(|n| n.parse().ok()).collect();
    let [user, nice, system, _idle, _iowait, irq, softirq, steal] = *ticks.first_chunk()?;
    Some((user + nice + system + irq + softirq + steal) * TICK_NANOS)
}

fn parse_status(text: &str) -> Option<Memory> {
    let kibibytes = |name: &str| -> Option<u64> {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        line.trim().strip_suffix(" kB")?.parse().ok()
    };
    Some(Memory {
        resident_bytes: kibibytes("VmRSS")? * 1024,
        peak_bytes: kibibytes("VmHWM")? * 1024,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedstat_has_the_run_time_and_the_wait_time() {
        let usage = Usage { cpu_nanos: 176_812_436, queued_nanos: 35_137_752 };
        assert_eq!(parse_schedstat("176812436 35137752 477\n"), Some(usage));
        assert_eq!(parse_schedstat(""), None);
        assert_eq!(parse_schedstat("12"), None);
    }

    #[test]
    fn a_core_is_busy_when_it_is_not_idle() {
        let text =
            "cpu  9 9 9 9 9 9 9 9 0 0\ncpu0 1 2 3 400 500 4 5 6 0 0\ncpu10 0 0 0 0 0 0 0 1\n";
        assert_eq!(parse_core(text, 0), Some(21 * TICK_NANOS));
        assert_eq!(parse_core(text, 10), Some(TICK_NANOS));
        assert_eq!(parse_core(text, 1), None);
    }

    #[test]
    fn status_is_in_kibibytes() {
        let text = "Name:\tx\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\nThreads:\t1\n";
        let memory = Memory { resident_bytes: 1 << 20, peak_bytes: 2 << 20 };
        assert_eq!(parse_status(text), Some(memory));
        assert_eq!(parse_status("VmRSS:\t1024 kB\n"), None);
    }

    #[test]
    fn the_own_process_is_readable() {
        let pid = std::process::id();
        assert!(usage(pid).expect("usage").cpu_nanos > 0);
        let memory = memory(pid).expect("memory");
        assert!(memory.resident_bytes > 0 && memory.peak_bytes >= memory.resident_bytes);
    }
}
