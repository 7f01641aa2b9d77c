//! Reads the locks that another cluster identity has left in a state directory. Its clients may
//! still hold them when a new server or cluster starts there. Nothing here modifies a file.

use super::files::Files;
use super::log_space::LogSpace;
use super::marker::{Marker, MarkerState};
use super::old_formats::Stopped;
use super::open::Content;
use super::recovery::{Recovered, Recovery};
use crate::cluster::log::replica::Replica;
use crate::peer::version::Version;
use std::time::Duration;
use ticketing_lock_core::{Instant, LockTable, TableLimits};
use ticketing_raft_log::{Applied, Entry, Payload};

/// Placeholder limits for an empty table. Loading a snapshot replaces them.
const NO_LOCKS: TableLimits = TableLimits { key_count_max: 1, waiters_per_key_max: 1 };

/// Whether these files may belong to a former member of their cluster. Returns `false` only if the
/// marker is missing, or merely records a promise to take part in the first bootstrap.
pub fn may_have_been_member(files: &mut impl Files, memory_left: usize) -> bool {
    !Content::read(files, memory_left).is_ok_and(|content| is_unused(&content))
}

/// Whether a node would try to resume a member's log from these files.
pub fn has_log(files: &mut impl Files, memory_left: usize) -> bool {
    matches!(
        Content::read(files, memory_left),
        Ok(Content::Marker(Marker { state: MarkerState::Member(..), .. }) | Content::Stopped(_))
    )
}

/// The slot that these files belong to, if it is known and differs from `own`.
pub fn other_slot(files: &mut impl Files, own: u8, memory_left: usize) -> Option<u8> {
    Content::read(files, memory_left).ok()?.other_slot(own)
}

const fn is_unused(content: &Content) -> bool {
    match content {
        Content::Marker(Marker { state: MarkerState::Promised { epoch_start, .. }, .. }) => {
            epoch_start.is_first()
        }
        other => matches!(other, Content::Missing),
    }
}

/// How long the leases recorded in these files may still run, and the last token once all entries
/// are applied. `None` if a former member's locks are missing or unreadable.
pub fn logged_locks(
    files: &mut impl Files,
    hash_seed: [u8; 16],
    memory_left: &dyn Fn() -> usize,
) -> Option<(Duration, u64)> {
    let mut replica = Replica::new(hash_seed, NO_LOCKS);
    let content = Content::read(files, memory_left()).ok()?;
    if is_unused(&content) {
        return Some((Duration::ZERO, 0));
    }
    let end = restore(content, files, &mut replica, memory_left)?;
    Some((lease_time_left(replica.table(), end), replica.table().token_last()))
}

/// Rebuilds the locks in `replica`, and returns the time of the last record. Entries beyond the
/// recorded commit index are applied too, because the leader may already have answered them.
fn restore(
    content: Content,
    files: &mut impl Files,
    replica: &mut Replica,
    memory_left: &dyn Fn() -> usize,
) -> Option<Instant> {
    let (entries, applied, end) = match content {
        Content::Marker(marker @ Marker { state: MarkerState::Member(member, id), .. }) => {
            let recovery = Recovery { replica, version: Version::NEWEST, memory_left };
            let Recovered { log, record, .. } =
                recovery.run(files, member.node, id, &LogSpace::new(marker)).ok()?;
            (log.entries, log.applied, record.time)
        }
        Content::Stopped(stopped) => {
            let Stopped { record, snapshot, data, .. } = *stopped;
            replica.load(&data, snapshot.form, memory_left).ok()?;
            (record.write.entries, snapshot.meta.index, record.time)
        }
        _ => return None,
    };

    let mut later = entries.iter().filter(|entry| entry.index > applied);
    let fits = later.all(|&Entry { index, term, ref payload }| match payload {
        Payload::Data(data) => {
            let entry = Applied { index, term, proposal: None, is_late: true, data };
            replica.at(end).replay(entry, memory_left())
        }
        Payload::Membership(_) => true,
    });
    fits.then_some(end)
}

/// The time until the last lease of a table ends.
pub fn lease_time_left(table: &LockTable, now: Instant) -> Duration {
    let mut left = Duration::ZERO;
    let mut next = Some(0);
    while let Some(place) = next {
        next = table.visit_keys(&[], place, u32::MAX, now, |key| {
            left = key.holder.map_or(left, |holder| left.max(holder.lease_left));
        });
    }
    left
}
