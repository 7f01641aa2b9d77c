//! Records what clients have seen, and has Porcupine check it (`tests/histories`).

use super::needs;
use super::programs::target_directory;
use crate::clock::now;
use crate::tools;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Instant;

/// The calls of all clients of a cluster, in the checker's format.
#[derive(Clone)]
pub(crate) struct History {
    start: Instant,
    lines: Arc<Mutex<String>>,
}

/// A request that has or may have changed a lock, or has shown that one is not held.
pub(crate) struct Call<'a> {
    pub(crate) client: usize,
    pub(crate) sent: Instant,
    pub(crate) outcome: &'static str,
    pub(crate) key: &'a str,
    pub(crate) token: u64,
    pub(crate) lease_seconds: u8,
}

/// The checker's program, or `None` without Go.
static CHECKER: LazyLock<Option<Result<PathBuf, String>>> =
    LazyLock::new(|| tools::is_installed("go", "version").then(build_checker));

fn build_checker() -> Result<PathBuf, String> {
    let program = target_directory()?.join("histories");
    tools::run("go", &["-C", "tests/histories", "build", "-o", &program.to_string_lossy()])?;
    Ok(program)
}

impl History {
    pub(crate) fn new() -> Self {
        Self { start: now(), lines: Arc::default() }
    }

    /// Adds a call that has just ended.
    pub(crate) fn add(&self, Call { client, sent, outcome, key, token, lease_seconds }: Call<'_>) {
        let [sent, answered] = [sent, now()].map(|at| (at - self.start).as_nanos());
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        let _ =
            writeln!(lines, "{client} {sent} {answered} {outcome} {key} {token} {lease_seconds}");
    }

    /// Checks all calls so far. A history that fails stays in the directory for temporary files.
    pub(crate) fn check(&self) -> Result<String, String> {
        let Some(checker) = CHECKER.clone().transpose()? else {
            return needs::without("Go", needs::is_ci()).map(|text| format!("history {text}"));
        };
        let lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let failed = |error| format!("checking the history: {error}");
        let mut file = tempfile::NamedTempFile::with_prefix("history-").map_err(failed)?;
        file.write_all(lines.as_bytes()).map_err(failed)?;
        let verdict = Command::new(checker).arg(file.path()).output().map_err(failed)?;
        if verdict.status.success() {
            return Ok(format!("{} calls linearizable", lines.lines().count()));
        }
        file.disable_cleanup(true);
        let reason = String::from_utf8_lossy(&verdict.stderr);
        Err(format!("{} ({})", reason.trim(), verdict.status))
    }
}
