//! Reads the facts from which a [plan](super::plan) is made, and changes no state file.

use super::plan::{node, single};
use super::state_choice::StateChoice;
use crate::clock::{unique_unix_millisecond, unix_milliseconds};
use crate::config::{ClusterConfig, Settings};
use crate::network::transport::listener;
use crate::storage::directory::StateError;
use crate::storage::durable::{check_log_version, without_log};
use crate::storage::foreign::{ForeignLocks, logged_token, was_member};
use crate::storage::grant_file::GrantFile;
use crate::storage::node_files::Names;
use crate::storage::single::{Predecessor, RunEnd, StateDir, read_record};
use std::path::Path;
use ticketing_engine::cluster::log::old_leases::lease_seconds_for;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_lock_core::{Instant, Loader};

/// What to do with the locks that the last single server has saved.
pub(crate) enum SavedLocks {
    /// Restore them, with leases that resume at `now`.
    Load { hash_seed: [u8; 16], now: Instant },
    /// Don't read them, and assume that they are intact.
    Skip,
    /// Keep only the run's tokens, and assume that any key may be held for the longest lease.
    Discard,
}

/// Chooses the state directory. If that is a default directory without a record, also probes the
/// addresses, so this must be called before they are bound.
pub(super) fn choose(settings: &Settings) -> StateChoice {
    let choice = StateChoice::of(settings);
    let has_unrecorded_run = choice.default_directory().is_some_and(StateDir::is_new)
        && settings.listen.iter().any(|address| listener::was_in_use(*address));
    StateChoice { has_unrecorded_run, ..choice }
}

/// # Errors
/// If the directory can't be read, or was written by a newer version.
pub(crate) fn of_single(
    choice: &StateChoice,
    locks: SavedLocks,
) -> Result<single::Facts, StateError> {
    let mut own = None;
    let mut cluster = None;
    if let Some(path) = &choice.directory {
        cluster = ForeignLocks::of_later_clusters(path);
        own = own_record(path, locks, cluster.is_some())?;
        if choice.is_durable {
            check_log_version(path)?;
        }
    }

    let unix_milliseconds = unique_unix_millisecond();
    Ok(single::Facts { choice: choice.clone(), own, cluster, unix_milliseconds })
}

/// Reads the last single server's record. Its log `is_outdated` if a cluster came after it.
fn own_record(
    path: &Path,
    locks: SavedLocks,
    is_outdated: bool,
) -> Result<Option<Predecessor>, StateError> {
    let is_discarded = matches!(locks, SavedLocks::Discard);
    let loader = match locks {
        SavedLocks::Load { hash_seed, now } => Some(Loader::new(hash_seed, now)),
        SavedLocks::Skip | SavedLocks::Discard => None,
    };
    let own = read_record(path, loader)?;

    let token = own.as_ref().map_or(0, |run| run.persisted.token_ceiling);
    let is_in_log = own.as_ref().is_some_and(|run| run.end == RunEnd::InLog);
    // Without a valid `state` file, a log may be outdated too.
    if is_in_log && is_discarded || token == 0 && Names::single(path).has_marker() {
        return without_log(path, token).map(Some);
    }
    if is_in_log && is_outdated {
        // Only a new log can begin with the cluster's tokens, or wait for its leases.
        let logged = ForeignLocks::of_single_server(path).map(|it| lease_seconds_for(it.time_left));
        let mut run = Predecessor::crashed(logged.unwrap_or(u8::MAX).min(LEASE_SECONDS_MAX));
        run.persisted.token_ceiling = without_log(path, token)?.persisted.token_ceiling;
        return Ok(Some(run));
    }
    Ok(if is_discarded { Some(Predecessor::without_locks(token)) } else { own })
}

/// # Errors
/// If the directory belongs to the same id with another number of slots.
pub(super) fn of_node(
    settings: &Settings,
    config: &ClusterConfig,
) -> Result<node::Facts, StateError> {
    let file = GrantFile::of(settings, config);
    let is_in_window = config.id.may_bootstrap(unix_milliseconds() / 1_000);
    let mut facts = node::Facts {
        directory: settings.state_dir.clone(),
        may_bootstrap_again: is_in_window && !settings.is_dev,
        has_granted: file.exists(),
        ..node::Facts::default()
    };

    let Some(path) = &settings.state_dir else {
        facts.grant_file_error =
            facts.may_bootstrap_again.then(|| file.try_creating().err()).flatten();
        return Ok(facts);
    };
    facts.was_member = was_member(path, config)?;
    facts.single = ForeignLocks::of_single_server(path);
    if !facts.was_member {
        facts.cluster = ForeignLocks::of_clusters(path);
    } else if facts.single.is_some() {
        facts.logged_token = logged_token(path, config);
    }
    Ok(facts)
}
