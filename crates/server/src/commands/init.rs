//! `ticketing-server init`: writes the first record into a single server's state directory.

use crate::clock::{Clock, unique_unix_millisecond};
use crate::commands::output::{print, print_warnings};
use crate::config::Settings;
use crate::os::files::STATE_DIRECTORY_REFUSAL;
use crate::os::system::become_owner;
use crate::storage::directory::{Origin, StateError};
use crate::storage::durable::without_log;
use crate::storage::foreign::{ForeignLocks, later_cluster_token};
use crate::storage::node_files::Names;
use crate::storage::single::{Predecessor, RunEnd, StateDir};
use crate::storage::start::Start;
use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use ticketing_auth::visible_path;
use ticketing_engine::requests::Persisted;

/// The hash seed for loading saved locks. A fixed seed is enough, because that table is read once.
const HASH_SEED: [u8; 16] = [0; 16];

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Make the next start grant nothing for 282 s, until all old leases have expired. Use this if
    /// the directory replaces a lost one or was restored from a copy. It also works on a directory
    /// that has been used, and discards the locks saved there.
    #[arg(long)]
    wait: bool,
}

pub(crate) fn run(arguments: &Arguments, settings: &Settings) -> Result<ExitCode, Box<dyn Error>> {
    print_warnings(&settings.warnings());
    let shown = directory(settings)?;
    let path = become_owner(shown).map_err(|error| {
        format!(
            "{}: cannot switch to the user who owns this path: {error}; run this command as the \
             server's user",
            visible_path(shown)
        )
    })?;

    let opened = StateDir::open(&path, Origin::Setting, HASH_SEED, Clock::start().now());
    let (state, own) = opened.map_err(|error| error.located(&path))?;
    let wait = if arguments.wait {
        write_record(&state, Some(unknown_locks(&state, own)?))?
    } else if StateDir::is_new(&path) {
        write_record(&state, None)?
    } else if later_cluster_token(&path).is_some() {
        // The record is from before the directory became a node's, and a start deals with both.
        let foreign = ForeignLocks::of_single(&path).map(|(foreign, _)| foreign.time_left);
        foreign.max(own.map(|run| run.lease_time_left)).unwrap_or_default()
    } else {
        return Err(has_record(shown).into());
    };

    print(&describe(shown, wait))?;
    Ok(ExitCode::SUCCESS)
}

fn directory(settings: &Settings) -> Result<&Path, &'static str> {
    if settings.cluster_id.is_some() {
        return Err(
            "TICKETING_CLUSTER_ID: a cluster node needs no `init`; just start it. To prepare \
             a single server's directory, leave out the cluster's settings",
        );
    }
    let unset = "TICKETING_STATE_DIR: not set; pass the server's directory with --state-dir";
    settings.state_dir.as_deref().ok_or(STATE_DIRECTORY_REFUSAL.unwrap_or(unset))
}

/// Keeps only the fencing tokens of the directory's `own` last run, and assumes that any key may be
/// held for the longest lease.
fn unknown_locks(state: &StateDir, own: Option<Predecessor>) -> Result<Predecessor, StateError> {
    let token_ceiling = own.as_ref().map_or(0, |run| run.persisted.token_ceiling);
    let is_in_log = own.is_some_and(|run| run.end == RunEnd::InLog);
    if is_in_log || token_ceiling == 0 && Names::single(state.path()).has_marker() {
        return without_log(state, token_ceiling);
    }
    Ok(Predecessor::without_locks(token_ceiling))
}

/// Records a run that has ended without saving its locks, with the leases and tokens of `own` and
/// of any cluster that has used the directory since. Returns how long the next start will wait.
fn write_record(state: &StateDir, own: Option<Predecessor>) -> Result<Duration, Box<dyn Error>> {
    let path = state.path();
    let foreign = ForeignLocks::of_single(path).map(|(foreign, _)| foreign.time_left);
    let token_last = later_cluster_token(path).unwrap_or(0);
    let run = Predecessor::after_cluster(own, foreign.unwrap_or_default(), token_last);

    let token_ceiling = Start::after(Some(&run), unique_unix_millisecond())?.token_floor;
    let written = state.write_running(Persisted { token_ceiling, ..run.persisted });
    written.map_err(|error| error.located(path))?;
    Ok(run.lease_time_left)
}

fn has_record(path: &Path) -> String {
    format!(
        "TICKETING_STATE_DIR: {} already has a record of an earlier run, and was left unchanged; \
         start the server without `init`. If the directory was restored from a copy, or the server \
         has run without it since, use `init --wait`",
        visible_path(path)
    )
}

fn describe(path: &Path, wait: Duration) -> String {
    let path = visible_path(path);
    if wait.is_zero() {
        return format!("{path} is ready. The server will grant locks as soon as it starts.\n");
    }
    format!(
        "{path} is ready. Make sure that all old servers have stopped before you start the new \
         one, which will wait {:.0} s for their leases to expire.\n",
        wait.as_secs_f64().ceil()
    )
}
