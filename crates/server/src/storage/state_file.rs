//! The text at the beginning of the state file.

use super::checked_file::Sector;
use crate::limits::TOKEN_LIMIT;
use std::fmt;
use std::io::{self, BufRead, Read};
use ticketing_engine::requests::{FinalState, Persisted};
use ticketing_lock_core::lease_time;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;

const FIRST_LINE: &str = "ticketing-server state 2";
const FIRST_LINE_OF_FIRST_VERSION: &str = "ticketing-server state 1";
/// The start of a version 3 state file, which means that the locks are in the log. Only the token
/// floor follows.
const IN_LOG_PREFIX: &str = "ticketing-server state 3\ntoken_floor ";
const LINE_COUNT: usize = 4;
/// The maximum number of bytes to parse as a [`Head`]. Valid text is much shorter.
const SIZE_BYTES_MAX: u64 = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Head {
    pub(crate) persisted: Persisted,
    pub(crate) run_state: RunState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunState {
    /// The run stopped gracefully. Leases that it didn't save in `locks` may run for this many more
    /// milliseconds.
    Clean(u64),
    /// The server is still running, or has crashed.
    Running,
}

impl fmt::Display for Head {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Persisted { lease_seconds_max, token_ceiling } = self.persisted;
        writeln!(f, "{FIRST_LINE}\nlease_seconds_max {lease_seconds_max}")?;
        writeln!(f, "token_ceiling {token_ceiling}")?;
        match self.run_state {
            RunState::Clean(milliseconds) => writeln!(f, "clean {milliseconds}"),
            RunState::Running => writeln!(f, "running"),
        }
    }
}

impl Head {
    pub(crate) fn of(stopped: &FinalState) -> Self {
        let milliseconds = stopped.lease_time_left.as_nanos().div_ceil(1_000_000) as u64;
        Self { persisted: stopped.persisted, run_state: RunState::Clean(milliseconds) }
    }

    /// The state file's text, padded with newlines to fill a sector.
    pub(crate) fn sector(&self) -> Sector {
        filled(&self.to_string())
    }

    /// Parses the text at the start of `sector`, ignoring the padding. `None` if it is invalid.
    pub(crate) fn read(mut sector: &[u8]) -> Option<Self> {
        read(&mut sector, FIRST_LINE).ok().flatten()
    }

    /// Like [`Self::read`], for version 1 of the format.
    pub(crate) fn read_first_version(reader: &mut impl BufRead) -> io::Result<Option<Self>> {
        read(reader, FIRST_LINE_OF_FIRST_VERSION)
    }
}

/// Builds the content of a version 3 state file, which says that the locks are in the log and that
/// tokens have reached `token_floor`.
pub(crate) fn in_log(token_floor: u64) -> Sector {
    filled(&format!("{IN_LOG_PREFIX}{token_floor}"))
}

/// Reads the token floor from a version 3 state file. `None` for any other content.
pub(crate) fn read_in_log(sector: &Sector) -> Option<u64> {
    str::from_utf8(sector).ok()?.strip_prefix(IN_LOG_PREFIX)?.trim_end().parse().ok()
}

fn filled(text: &str) -> Sector {
    let mut sector = [b'\n'; size_of::<Sector>()];
    sector[..text.len()].copy_from_slice(text.as_bytes());
    sector
}

fn read(reader: &mut impl BufRead, first_line: &str) -> io::Result<Option<Head>> {
    let mut text = Vec::new();
    let mut reader = reader.take(SIZE_BYTES_MAX);
    for _ in 0..LINE_COUNT {
        reader.read_until(b'\n', &mut text)?;
    }
    Ok(std::str::from_utf8(&text).ok().and_then(|text| parse(text, first_line)))
}

fn parse(text: &str, first_line: &str) -> Option<Head> {
    let mut lines = text.strip_suffix('\n')?.split('\n');
    if lines.next()? != first_line {
        return None;
    }
    let lease_seconds_max = lines.next()?.strip_prefix("lease_seconds_max ")?.parse().ok()?;
    let token_ceiling = lines.next()?.strip_prefix("token_ceiling ")?.parse().ok()?;
    let run_state = match lines.next()? {
        "running" => RunState::Running,
        clean => RunState::Clean(clean.strip_prefix("clean ")?.parse().ok()?),
    };

    let lease_time_max = lease_time(LEASE_SECONDS_MAX).as_millis() as u64;
    let is_possible = lease_seconds_max <= LEASE_SECONDS_MAX
        && token_ceiling < TOKEN_LIMIT
        && !matches!(run_state, RunState::Clean(milliseconds) if milliseconds > lease_time_max);
    let persisted = Persisted { lease_seconds_max, token_ceiling };
    (is_possible && lines.next().is_none()).then_some(Head { persisted, run_state })
}
