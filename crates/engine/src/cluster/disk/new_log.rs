//! Creates the log of a durable single server from the state that its previous run left. Such a
//! server is a Raft group with one voter, so it needs no bootstrap.

use super::files::Files;
use super::marker::SavedMember;
use super::open::OpenSettings;
use super::record::{Record, Snapshot};
use super::store::Store;
use crate::cluster::log::old_leases::begin_wait;
use crate::cluster::log::replica::snapshot_prefix;
use crate::peer::ids::GroupId;
use crate::peer::message::EpochStart;
use crate::requests::Clients;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use ticketing_lock_core::{Command, Instant, LockTable, Stored};
use ticketing_raft_log::{Membership, NodeId, SnapshotMeta, Write};
use ticketing_wire_codec::limits::TOKEN_MIN;

/// The state that a new log takes over from the previous run.
#[derive(Debug)]
pub struct Inheritance {
    /// The locks that are held.
    pub table: LockTable,
    pub clients: Clients,
    /// All new fencing tokens will be greater than this.
    pub token_floor: u64,
    /// How much longer clients may hold old locks that are missing from `table`.
    pub lease_time_left: Duration,
}

/// Replaces the log in `files` with a new one, which [`super::open()`] can then resume. `now` must
/// be on the same clock as the inherited table.
///
/// # Errors
/// Returns the error of the file system. The former log may be damaged then.
pub fn write_new_log<F: Files>(
    files: F,
    settings: &OpenSettings<'_>,
    inheritance: Inheritance,
    now: Instant,
) -> io::Result<F> {
    let Inheritance { mut table, clients, token_floor, lease_time_left } = inheritance;
    table.apply(Command::RaiseTokenFloor { floor: token_floor.max(TOKEN_MIN) }, now, &mut |_| {});
    begin_wait(&mut table, lease_time_left, now);

    let mut data = snapshot_prefix(settings.version, || clients.encode());
    data.reserve_exact(table.saved_size_max());
    let Ok(()) = table.save(now, |piece| {
        data.extend_from_slice(piece);
        Ok::<_, Infallible>(())
    });

    let node = NodeId::new(1, settings.slot).expect("a valid slot");
    let time = Instant::from_nanos(0);
    let token_last = table.token_last();
    let meta = SnapshotMeta { index: 1, term: 1, membership: Membership::of_voters(&[node]) };
    let write = Write { term: meta.term, commit: meta.index, ..Write::default() };
    let record = Record { write, time, token_last, restart_count: 0, version: settings.version };
    let snapshot = Snapshot { meta, form: Stored::Timed, time };
    let epoch_start = EpochStart { token_floor: token_last, ..EpochStart::default() };
    // A single server has no peers to send its group id to, so any number will do.
    let member = SavedMember { group: GroupId(settings.seed), node, epoch_start };

    let mut store = Store::new(files, settings.slot, settings.sizes, settings.log_id);
    store.write_piece(0, &data)?;
    let (marker, log) = store.create_log(&record, &snapshot, &data, member)?;
    store.write_marker(marker, Some(log))?;
    Ok(store.into_files())
}
