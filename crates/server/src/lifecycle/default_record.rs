//! Outdates the records that earlier servers on the same port have left in their default
//! directories. A later start without settings would trust such a record, although it lacks this
//! server's leases.

use super::state_choice::StateChoice;
use crate::config::{OnMissingState, Settings};
use crate::network::transport::listener::overlap;
use crate::storage::default_place;
use crate::storage::directory::{Origin, check_state_dir};
use crate::storage::foreign::ForeignLocks;
use crate::storage::single::{Predecessor, RunEnd, StateDir, read_record};
use std::error::Error;
use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

/// Must be called before the server's first grant. Nodes and servers for tests leave the records
/// alone.
pub(super) fn outdate(settings: &Settings, choice: &StateChoice) {
    let is_for_tests = choice.directory.is_none() && choice.on_missing == OnMissingState::Grant;
    if is_for_tests || settings.cluster_id.is_some() {
        return;
    }

    // A record is named after its server's first address, and that server may have had both.
    let addresses = settings.listen.iter().flat_map(|&own| {
        let both = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        let both = both.map(|ip| SocketAddr::new(ip, own.port()));
        if both.iter().any(|it| overlap(*it, own)) { both.to_vec() } else { vec![own] }
    });
    let paths = addresses.filter_map(|address| default_place::state_directory(&address));
    let others = paths.filter(|path| choice.default_directory() != Some(path));
    for path in others.filter(|path| !StateDir::is_new(path)) {
        // That fails if the directory is in use, not private or unreadable, which stops no start.
        let _ = outdate_record(&path);
    }
}

/// Removes a record without leases, so that the next start probes its port. That start must wait
/// if the record has any, because saved leases don't age.
fn outdate_record(path: &Path) -> Result<(), Box<dyn Error>> {
    check_state_dir(path)?;
    let state = StateDir::open(path, Origin::Default)?;
    let is_in_log = read_record(path, None)?.is_some_and(|run| run.end == RunEnd::InLog);

    match ForeignLocks::of_single_server(path) {
        // Only a durable server starts from this record, and it needs the log's locks.
        _ if is_in_log => Ok(()),
        Some(left) if !left.time_left.is_zero() => {
            Ok(state.begin(Predecessor::without_locks(left.token).persisted)?)
        }
        _ => Ok(fs::remove_dir_all(path)?),
    }
}
