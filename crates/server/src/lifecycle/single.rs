//! The engine of a single server, and what it takes over from its predecessor.

use super::engine_settings::engine_settings;
use super::plan::single::{Plan, Remark, decide};
use super::start_error::StartError;
use super::state_choice::StateChoice;
use super::survey::{self, SavedLocks};
use crate::clock::Clock;
use crate::config::Settings;
use crate::driver::Shared;
use crate::driver::disk::single::Disk;
use crate::driver::engines::Engines;
use crate::limits::TOKEN_BLOCK_SIZE;
use crate::log_targets;
use crate::storage::directory::{Origin, StateError, check_state_dir};
use crate::storage::single::{RunEnd, StateDir};
use std::path::Path;
use std::sync::Arc;
use ticketing_engine::requests::{Engine, Persisted};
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
pub(super) fn single_server(
    settings: &Settings,
    choice: &StateChoice,
    clock: Clock,
) -> Result<SingleServer, StartError> {
    match (start_with(settings, choice, clock), choice.origin) {
        (Err(StartError::State(StateError::Io(_, error))), Origin::Default) => {
            start_with(settings, &choice.without_directory(&error), clock)
        }
        (Err(StartError::State(error)), Origin::Default) => Err(StartError::DefaultState(error)),
        (started, _) => started,
    }
}

fn start_with(
    settings: &Settings,
    choice: &StateChoice,
    clock: Clock,
) -> Result<SingleServer, StartError> {
    let mut engine_settings = engine_settings(settings, clock.now())?;
    let state = choice.directory.as_deref().map(|path| open_state(choice, path)).transpose()?;
    let locks = SavedLocks::Load { hash_seed: engine_settings.hash_seed, now: clock.now() };
    let plan = decide(survey::of_single(choice, locks)?)?;
    report(&plan);

    engine_settings.token_floor = plan.token_floor;
    engine_settings.active_from = clock.now().after(plan.wait);
    if state.is_some() {
        // Start with no tokens to hand out, so that nothing is granted until the limits are on
        // disk.
        engine_settings.persisted = plan.record();
    }
    let first = Persisted { token_ceiling: plan.token_floor + TOKEN_BLOCK_SIZE, ..plan.record() };
    let mut engine = match plan.previous.table.zip(state.as_ref()) {
        Some((table, state)) => Engine::continuing(&engine_settings, table, state.clients()),
        None => Engine::new(&engine_settings),
    };
    engine.allow_long_holds(settings.long_holds);

    let disk = state.map(|state| state.begin(first).and_then(|()| Disk::start(state, first)));
    let disk = disk.transpose()?;
    let mut shared = Shared::new(Engines::Single(Box::new(engine)), clock);
    shared.directory = choice.origin;
    Ok(SingleServer { shared: Arc::new(shared), disk, forgets_locks: plan.forgets_locks })
}

/// Locks the state directory at `path`, unless the server would refuse to start in it.
pub(super) fn open_state(choice: &StateChoice, path: &Path) -> Result<StateDir, StartError> {
    // Opening would create the directory and its `lock` file, perhaps below a mount point.
    if choice.origin == Origin::Setting && StateDir::is_new(path) {
        // A directory that we may not read looks new too.
        check_state_dir(path)?;
        decide(survey::of_single(choice, SavedLocks::Skip)?)?;
    }
    Ok(StateDir::open(path, choice.origin)?)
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

/// Logs the plan and its reasons.
pub(super) fn report(plan: &Plan) {
    let Plan { previous, origin: directory, remarks, .. } = plan;
    for remark in remarks {
        match remark {
            Remark::Warning(text) | Remark::NoRecord(text) => {
                warn!(target: log_targets::SINGLE_START, "{text}");
            }
            Remark::Note(text) => info!(target: log_targets::SINGLE_START, "{text}"),
        }
    }
    if previous.end == RunEnd::InLog {
        return;
    }

    let seconds = previous.lease_time_left.as_secs_f64();
    let hint = match directory {
        Origin::Default => "; for tests, use `ticketing-server dev`, which never waits",
        Origin::Setting => "",
    };
    if previous.end == RunEnd::Unknown {
        error!(
            target: log_targets::SINGLE_START,
            seconds,
            "the state file in {directory} is missing, damaged or from another version; \
             not active until the longest possible lease has expired{hint}"
        );
    } else if seconds > 0.0 {
        info!(
            target: log_targets::SINGLE_START,
            seconds,
            "not granting locks until leases from the previous run have expired{hint}"
        );
    } else if plan.forgets_locks {
        info!(
            target: log_targets::SINGLE_START,
            "running without a state directory, so all keys are free"
        );
    }

    if let Some(table) = &previous.table {
        info!(
            target: log_targets::SINGLE_START,
            locks = table.grant_count(),
            "locks restored from the previous run"
        );
    }
    if !plan.lead.is_zero() {
        warn!(
            target: log_targets::SINGLE_START,
            seconds = plan.lead.as_secs_f64(),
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
        let state = StateDir::open(root.path(), Origin::Setting).expect("a directory of our own");
        let persisted = Persisted { lease_seconds_max: 250, token_ceiling: 1 << 60 };
        state.write_running(persisted).expect("written");
        drop(state);

        let path = root.path().to_str().expect("text");
        let settings = Settings::parse_from(["ticketing-server", "--state-dir", path]);
        let SingleServer { shared, disk: _disk, .. } =
            single_server(&settings, &StateChoice::of(&settings), Clock::start())
                .expect("it starts");
        shared.shut_down();
        let stopped = shared.take_final_state().expect("a single server");
        assert_eq!(stopped.persisted.lease_seconds_max, 250);
    }
}
