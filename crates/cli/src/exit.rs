//! Exit codes. This program's own codes from 64 to 78 are borrowed from `sysexits.h`.

use crate::sys::ending_signal;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fmt::Display;
use std::io;
use std::path::{Path, is_separator};
use std::process::{ExitCode, ExitStatus};
use ticketing_client::{Error, KEY_FOR_NAME_ADVICE};

/// An exit code. [`HELP`] lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Code(u8);

pub(crate) const SUCCESS: Code = Code(0);
/// A flag, a variable or a value is wrong.
pub(crate) const USAGE: Code = Code(64);
/// The server rejected the request.
const REJECTED: Code = Code(65);
/// No server could be reached, or none grants locks.
pub(crate) const UNREACHABLE: Code = Code(69);
/// An error on this machine.
pub(crate) const INTERNAL: Code = Code(70);
/// The lock was not granted, or was granted with too little of its lease left.
pub(crate) const NOT_ACQUIRED: Code = Code(75);
/// The acquire got no definite answer, so the lock may or may not be held.
pub(crate) const INDETERMINATE: Code = Code(76);
/// The server refused the token, or its cluster has another fingerprint.
pub(crate) const UNAUTHORIZED: Code = Code(77);
/// Several independent servers answer at one address.
pub(crate) const SEVERAL_SERVERS: Code = Code(78);
/// The server does not allow long holds. This shares its code with [`SEVERAL_SERVERS`], because
/// both are server configuration errors.
const HOLD_REFUSED: Code = Code(78);
/// The command exited with 0, but its work was cut short or its lock was lost. `timeout(1)` uses
/// the same code.
pub(crate) const CUT_OFF: Code = Code(124);
/// The command could not be started.
pub(crate) const CANNOT_START: Code = Code(126);
/// The command was not found.
pub(crate) const NOT_FOUND: Code = Code(127);
/// Added to the number of the signal that ended the command.
const SIGNAL_BASE: i32 = 128;

pub(crate) const HELP: &str = "\
Exit codes:
  0-255  exit code of the command; 128 + n if signal n ended it
  64     usage error: a flag, a variable or a value is wrong
  65     the server rejected the request's values
  69     no server could be reached, or none is granting locks: the cluster has
         no leader, the service is waiting for old leases to expire after a
         crash or a start without saved state, or an operator has started a
         drain
  70     a local error, such as reaching the process or open file limit
  75     the lock was not granted within --wait or --wait-max, or too little of
         its lease was left, or the server was at capacity, or the run was
         skipped because of --hold-min; see --skip-exit-code
  76     indeterminate: the acquire got no definite answer, so the command was not
         run; the lock may be held until its lease expires
  77     the server refused the token, or the cluster fingerprint does not match
  78     ping: several independent servers answer at the same address
         lock: the server does not allow long holds, which --hold-max needs
  124    the command exited with 0, but it was stopped because the lease was
         expiring, or it left processes behind that had to be stopped, or the
         lock turned out to be lost; see --stop-leftovers
  126    the command could not be started
  127    the command was not found
Messages from ticketing itself go to standard error and begin with \"ticketing:\".";

/// An error that ends the program.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) code: Code,
    pub(crate) problem: String,
}

impl Failure {
    pub(crate) fn new(code: Code, problem: impl Display) -> Self {
        Self { code, problem: problem.to_string() }
    }

    /// The failure for a wait that timed out. Adds the key names, which the client's error lacks.
    pub(crate) fn of_timeout(code: Code, keys: &[String]) -> Self {
        Self::naming(code, Error::Timeout, keys)
    }

    /// The failure for an acquire that the server refused because it was at capacity.
    pub(crate) fn of_busy(keys: &[String]) -> Self {
        Self::naming(NOT_ACQUIRED, format_args!("{}; it refused the key", Error::Busy), keys)
    }

    /// Appends the key names to `problem`, which must end with the words "the key".
    pub(crate) fn naming(code: Code, problem: impl Display, keys: &[String]) -> Self {
        let keys = quoted(keys);
        let plural = if keys.len() == 1 { "" } else { "s" };
        Self::new(code, format_args!("{problem}{plural} {}", keys.join(", ")))
    }

    /// The failure for well-formed keys that the server refused: the token has no rights to them.
    pub(crate) fn of_rights(keys: &[String]) -> Self {
        let keys = quoted(keys);
        let (noun, part) = if keys.len() == 1 { ("key", "it") } else { ("keys", "all of them") };
        let problem = format!(
            "the server refused the {noun} {}: the rights of this client token do not cover \
             {part}; check the application's prefixes in the server's rights file",
            keys.join(", ")
        );
        Self::new(REJECTED, problem)
    }

    /// The failure for a command that could not be started. `search_advice` is the remedy if
    /// `program` looks like a program, but wasn't found.
    pub(crate) fn of_start(program: &OsStr, error: &io::Error, search_advice: &str) -> Self {
        let is_missing = error.kind() == io::ErrorKind::NotFound;
        let program = program.to_string_lossy();
        let first_word = program.split_whitespace().next().unwrap_or_default();

        let remedy = if first_word.starts_with('-') {
            "the first word after -- must be a program, so put ticketing's options before the --"
        } else if is_assignment(first_word) && first_word.contains(is_separator) {
            "if this is a path, check it and the working directory; to set a variable, write -- \
             env NAME=VALUE COMMAND as separate words"
        } else if is_assignment(first_word) {
            "to set a variable, set it before you run ticketing, or write -- env NAME=VALUE \
             COMMAND as separate words"
        } else if is_missing {
            search_advice
        } else {
            "check that it is executable"
        };

        // A value may be a password, and a quoted command line may have one in any of its words.
        let shown = match program.split_once('=') {
            Some((start, _)) if program.split_whitespace().any(is_assignment) => {
                &format!("{start}=...")
            }
            _ => &*program,
        };

        let code = if is_missing { NOT_FOUND } else { CANNOT_START };
        Self::new(code, format_args!("cannot run {shown}: {error}; {remedy}"))
    }
}

/// Whether `word` looks like `NAME=VALUE` or `--name=VALUE`, rather than a path with a `=` in it.
/// Only the directory tells a path such as `env=prod/job.sh` from a password with a slash.
fn is_assignment(word: &str) -> bool {
    let first_part = word.split(is_separator).next().unwrap_or_default();
    first_part.contains('=') && !Path::new(first_part).is_dir()
}

/// Returns the keys sorted, deduplicated and quoted.
fn quoted(keys: &[String]) -> Vec<String> {
    BTreeSet::from_iter(keys).iter().map(|key| format!("\"{key}\"")).collect()
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let code = match &error {
            Error::InvalidInput { .. } => USAGE,
            Error::Rejected(_) => REJECTED,
            Error::NotConnected { .. } | Error::NoLeader => UNREACHABLE,
            Error::Timeout | Error::Busy | Error::InsufficientLease => NOT_ACQUIRED,
            Error::Indeterminate => INDETERMINATE,
            Error::Unauthorized => UNAUTHORIZED,
            Error::HoldRefused => {
                let text =
                    error.to_string().replace("drain it", "let `ticketing-server drain` finish");
                return Self::new(HOLD_REFUSED, text);
            }
            _ => INTERNAL,
        };
        // Drop the client's advice to use `key_for_name`, which a shell script can't call.
        let text = error.to_string();
        Self::new(code, text.strip_suffix(KEY_FOR_NAME_ADVICE).unwrap_or(&text))
    }
}

impl From<u8> for Code {
    fn from(number: u8) -> Self {
        Self(number)
    }
}

impl From<Code> for ExitCode {
    fn from(code: Code) -> Self {
        Self::from(code.0)
    }
}

/// Returns the exit code that a shell uses for a command ended by this signal.
pub(crate) fn of_signal(signal: i32) -> Code {
    Code(u8::try_from(SIGNAL_BASE + signal).unwrap_or(u8::MAX))
}

/// Returns the exit code that a shell uses for this status.
pub(crate) fn of_status(status: ExitStatus) -> Code {
    match (status.code(), ending_signal(status)) {
        (Some(code), _) => Code(u8::try_from(code).unwrap_or(u8::MAX)),
        (None, Some(signal)) => of_signal(signal),
        (None, None) => INTERNAL,
    }
}
