//! `ticketing-server init`: writes the first record into a single server's state directory.

use crate::commands::output::{print, print_warnings};
use crate::config::Settings;
use crate::lifecycle::plan::single::decide;
use crate::lifecycle::state_choice::StateChoice;
use crate::lifecycle::survey::{self, SavedLocks};
use crate::os::Ownership;
use crate::os::files::STATE_DIRECTORY_REFUSAL;
use crate::os::shell::shell_word;
use crate::os::system::become_owner;
use crate::storage::directory::{Origin, StateError, check_state_dir};
use crate::storage::single::StateDir;
use std::error::Error;
use std::io::ErrorKind;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use ticketing_auth::visible_path;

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
    let (path, ownership) = become_owner(shown).map_err(|error| {
        format!(
            "{}: cannot switch to the user who owns this path: {error}; run this command as the \
             server's user",
            visible_path(shown)
        )
    })?;
    check_access(&path, shown, ownership)?;

    let state = StateDir::open(&path, Origin::Setting).map_err(|error| error.located(&path))?;
    let locks = if arguments.wait { SavedLocks::Discard } else { SavedLocks::Skip };
    let facts = survey::of_single(&StateChoice::for_init(settings, path.clone()), locks);
    let facts = facts.map_err(|error| error.located(&path))?;

    // A record from before the directory became a node's stays, because a start deals with both.
    let keeps_record = (facts.record.is_some() || facts.has_marker) && !arguments.wait;
    if keeps_record && facts.cluster.is_none() {
        return Err(has_record(shown).into());
    }
    let plan = decide(facts)?;
    if !keeps_record {
        state.write_running(plan.record()).map_err(|error| error.located(&path))?;
    }

    print(&describe(shown, plan.previous.lease_time_left))?;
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

/// Checks that the server's user will be able to use every file, once the record is written.
fn check_access(path: &Path, shown: &Path, ownership: Ownership) -> Result<(), String> {
    let word = shell_word(shown).unwrap_or_else(|| "PATH".into());
    match (check_state_dir(path), ownership) {
        (Ok(()), Ownership::Unclear) if !StateDir::has_files(path) => Err(format!(
            "TICKETING_STATE_DIR: {}: other users may write here, but a server that isn't root \
             couldn't use the files that root would create; run this command as the server's user. \
             Or, if nothing else uses this directory, first run `install -d -m 700 -o USER {word}` \
             with that user, even if it is root",
            visible_path(shown)
        )),
        (Err(StateError::Io(file, error)), Ownership::Assumed { user })
            if error.kind() == ErrorKind::PermissionDenied && file != path =>
        {
            Err(format!(
                "TICKETING_STATE_DIR: the directory belongs to uid {user}, who cannot use {}; \
                 check that the right disk is mounted, run `chown -R {user} {word}`, and repeat \
                 this command",
                visible_path(&shown.join(file.file_name().unwrap_or_default()))
            ))
        }
        (checked, _) => checked.map_err(|error| error.to_string()),
    }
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
