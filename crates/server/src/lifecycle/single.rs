//! The engine of a single server, and what it takes over from its predecessor.

use super::engine_settings::engine_settings;
use super::start_error::StartError;
use super::state_choice::{StateChoice, describe_unusable, describe_wait};
use crate::clock::{Clock, unique_unix_millisecond};
use crate::config::{OnMissingState, Settings};
use crate::driver::Shared;
use crate::driver::disk::single::Disk;
use crate::driver::engines::Engines;
use crate::log_targets;
use crate::storage::directory::{Origin, StateError, check_state_dir};
use crate::storage::durable::without_log;
use crate::storage::foreign::ForeignLocks;
use crate::storage::node_files::Names;
use crate::storage::single::{Predecessor, RunEnd, StateDir};
use crate::storage::start::Start;
use std::path::Path;
use std::sync::Arc;
use ticketing_engine::requests::{Clients, Engine, Persisted};
use ticketing_lock_core::Instant;
use tokio::time;
use tracing::{error, info, warn};

/// A single server that isn't durable, before it serves.
pub(super) struct SingleServer {
    pub(super) shared: Arc<Shared>,
    /// `None` without a state directory.
    pub(super) disk: Option<Disk>,
    /// Whether the next start with the same settings may treat all keys as free.
    pub(super) forgets_locks: bool,
}

/// Creates the engine, and opens the state directory if the server has one. This consumes the
/// previous run's saved locks, so no later process can take them over again.
pub(super) fn single_server(settings: &Settings, clock: Clock) -> Result<SingleServer, StartError> {
    let choice = StateChoice::of(settings);
    if let Some(warning) = choice.warning(settings) {
        warn!(target: log_targets::SINGLE_START, "{warning}");
    }
    if choice.forgets_locks() {
        info!(
            target: log_targets::SINGLE_START,
            "running without a state directory, so all keys are free"
        );
    }

    match (start_with(settings, &choice, clock), choice.default_directory()) {
        (Err(StartError::State(StateError::Io(_, error))), Some(directory)) => {
            warn!(target: log_targets::SINGLE_START, "{}", describe_unusable(directory, &error));
            // The next start may find the directory usable, and take it for a first start.
            let started = start_with(settings, &StateChoice::WAIT, clock)?;
            Ok(SingleServer { forgets_locks: true, ..started })
        }
        (Err(StartError::State(error)), Some(_)) => Err(StartError::DefaultState(error)),
        (started, _) => started,
    }
}

fn start_with(
    settings: &Settings,
    choice: &StateChoice,
    clock: Clock,
) -> Result<SingleServer, StartError> {
    let mut engine_settings = engine_settings(settings, clock.now())?;
    let (state, mut predecessor) = match &choice.directory {
        None => (None, assumed_predecessor(settings, choice)),
        Some(path) => {
            let (state, predecessor) =
                open_state(settings, path, engine_settings.hash_seed, clock.now())?;
            (Some(state), predecessor)
        }
    };

    let start =
        Start::after(predecessor.as_ref(), unique_unix_millisecond()).map_err(StartError::Clock)?;
    report(&start, predecessor.as_ref(), choice.origin);
    engine_settings.token_floor = start.token_floor;
    engine_settings.active_from = clock.now().after(start.wait);

    let has_locks = predecessor.as_ref().is_some_and(|predecessor| predecessor.table.is_some());
    let clients = match &state {
        Some(state) if has_locks => state.clients(),
        _ => Clients::default(),
    };
    let disk = match state {
        None => None,
        Some(state) => {
            let persisted = start.persisted(predecessor.as_ref());
            state.begin(persisted).map_err(StartError::State)?;
            // Start with no tokens to hand out, so that nothing is granted until the limits are on
            // disk.
            engine_settings.persisted = Persisted { token_ceiling: start.token_floor, ..persisted };
            Some(Disk::start(state, persisted).map_err(StartError::State)?)
        }
    };

    let mut engine = match predecessor.as_mut().and_then(|predecessor| predecessor.table.take()) {
        Some(table) => Engine::continuing(&engine_settings, table, clients),
        None => Engine::new(&engine_settings),
    };
    engine.allow_long_holds(settings.long_holds);
    let mut shared = Shared::new(Engines::Single(Box::new(engine)), clock);
    shared.directory = choice.origin;
    Ok(SingleServer { shared: Arc::new(shared), disk, forgets_locks: choice.forgets_locks() })
}

/// Opens and locks the state directory, and reads the previous run's state without modifying it.
pub(super) fn open_state(
    settings: &Settings,
    path: &Path,
    hash_seed: [u8; 16],
    now: Instant,
) -> Result<(StateDir, Option<Predecessor>), StartError> {
    let choice = StateChoice::of(settings);
    // Opening would create the directory and its `lock` file, perhaps below a mount point.
    if choice.on_missing == OnMissingState::Refuse && StateDir::is_new(path) {
        // A directory that we may not read looks new too.
        check_state_dir(path).map_err(StartError::State)?;
        return Err(StartError::State(StateError::no_record(path)));
    }

    let (state, mut predecessor) =
        StateDir::open(path, choice.origin, hash_seed, now).map_err(StartError::State)?;

    let knows_tokens = predecessor.as_ref().is_some_and(|known| known.persisted.token_ceiling > 0);
    if !knows_tokens && Names::single(path).has_marker() {
        // Without a valid `state` file, the log may be outdated, so use only its tokens.
        predecessor = Some(without_log(&state, 0).map_err(StartError::State)?);
    }
    if predecessor.is_some() && choice.on_missing == OnMissingState::Wait {
        info!(target: log_targets::SINGLE_START, "{}", StateDir::describe_unused_wait(path));
    }
    predecessor = predecessor.or_else(|| assumed_predecessor(settings, &choice));
    if predecessor.is_none() && choice.origin == Origin::Setting {
        warn!(target: log_targets::SINGLE_START, "{}", StateDir::describe_new(path));
    }

    let is_in_log = predecessor.as_ref().is_some_and(|known| known.end == RunEnd::InLog);
    if is_in_log && !settings.durable {
        return Err(StartError::State(StateError::InLog(path.to_owned())));
    }

    if let Some((foreign, token_last)) = ForeignLocks::of_single(path) {
        if is_in_log {
            // Our log is outdated, because a cluster has used the directory after it was written.
            // Besides, only a new log can begin with a wait for that cluster's leases.
            predecessor = Some(without_log(&state, 0).map_err(StartError::State)?);
        }
        warn!(target: log_targets::SINGLE_START, "{foreign}");
        predecessor = Some(Predecessor::after_cluster(predecessor, foreign.time_left, token_last));
    }
    Ok((state, predecessor))
}

/// The previous run that a server without a record assumes. `None` if it treats all keys as free.
fn assumed_predecessor(settings: &Settings, choice: &StateChoice) -> Option<Predecessor> {
    (choice.on_missing != OnMissingState::Grant).then(|| {
        warn!(target: log_targets::SINGLE_START, "{}", describe_wait(settings));
        Predecessor::assumed()
    })
}

/// Logs the end of the wait at startup, which is usually for the predecessor's leases.
pub(crate) async fn report_active(shared: Arc<Shared>) {
    let wait = shared.time_to_active();
    if !wait.is_zero() {
        time::sleep(wait).await;
        info!(
            target: log_targets::SINGLE_START,
            "active: leases from the previous run have expired"
        );
    }
}

pub(super) fn report(start: &Start, predecessor: Option<&Predecessor>, directory: Origin) {
    let Some(predecessor) = predecessor else { return };
    let seconds = predecessor.lease_time_left.as_secs_f64();
    if predecessor.end == RunEnd::Unknown {
        error!(
            target: log_targets::SINGLE_START,
            seconds,
            "the state file in {directory} is missing, damaged or from another version; \
             not active until the longest possible lease has expired"
        );
    } else if seconds > 0.0 {
        info!(
            target: log_targets::SINGLE_START,
            seconds,
            "not granting locks until leases from the previous run have expired"
        );
    }

    if let Some(table) = &predecessor.table {
        info!(
            target: log_targets::SINGLE_START,
            locks = table.grant_count(),
            "locks restored from the previous run"
        );
    }
    if !start.lead.is_zero() {
        warn!(
            target: log_targets::SINGLE_START,
            seconds = start.lead.as_secs_f64(),
            "fencing tokens are ahead of the system clock, because it was set back or an earlier \
             version crashed; keep {directory}, at least until the clock has caught up"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[test]
    fn a_run_that_ends_before_its_first_write_still_leaves_the_longest_lease() {
        let root = tempfile::tempdir().expect("a directory");
        let opened = StateDir::open(root.path(), Origin::Setting, [7; 16], Clock::start().now());
        let (state, _) = opened.expect("a directory of our own");
        let persisted = Persisted { lease_seconds_max: 250, token_ceiling: 1 << 60 };
        state.write_running(persisted).expect("written");
        drop(state);

        let path = root.path().to_str().expect("text");
        let settings = Settings::parse_from(["ticketing-server", "--state-dir", path]);
        let SingleServer { shared, disk: _disk, .. } =
            single_server(&settings, Clock::start()).expect("it starts");
        shared.shut_down();
        let stopped = shared.take_final_state().expect("a single server");
        assert_eq!(stopped.persisted.lease_seconds_max, 250);
    }
}
