//! Lets processes see a wall clock that was set back, by libfaketime. The machine's clock and their
//! monotonic clocks stay as they are.

use std::path::PathBuf;
use std::process::Command;

/// Far more than the 37 hours by which a new epoch raises the tokens.
const LAG_SECONDS: u64 = 7 * 24 * 3_600;

/// Returns the library of Debian's package, if that is installed.
pub(super) fn library() -> Option<PathBuf> {
    let architecture = std::env::consts::ARCH;
    let path = format!("/usr/lib/{architecture}-linux-gnu/faketime/libfaketimeMT.so.1");
    Some(PathBuf::from(path)).filter(|path| path.exists())
}

/// Returns the environment of such a process, which has to be linked with glibc.
pub(super) fn variables() -> Result<Vec<(&'static str, String)>, String> {
    let variables = vec![
        ("LD_PRELOAD", library().ok_or("libfaketime is not installed")?.display().to_string()),
        ("FAKETIME", format!("-{LAG_SECONDS}")),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".into()),
        // 672a9c0 takes a directory for a copy if the time of a file's creation has changed.
        ("NO_FAKE_STAT", "1".into()),
    ];
    let lag_seconds = unix_seconds(&[])?.saturating_sub(unix_seconds(&variables)?);
    if lag_seconds < LAG_SECONDS / 2 {
        return Err(format!("libfaketime sets the clock back by only {lag_seconds} s"));
    }
    Ok(variables)
}

/// The library shares memory with children, and a killed process would leave that behind.
pub(super) fn unlink_shared_memory(process_id: u32) {
    for name in ["faketime_shm", "sem.faketime_sem"] {
        let _ = std::fs::remove_file(format!("/dev/shm/{name}_{process_id}"));
    }
}

fn unix_seconds(variables: &[(&str, String)]) -> Result<u64, String> {
    let output = Command::new("date").arg("+%s").envs(variables.iter().cloned()).output();
    let output = output.map_err(|error| format!("date: {error}"))?;
    String::from_utf8_lossy(&output.stdout).trim().parse().map_err(|_| format!("date: {output:?}"))
}
