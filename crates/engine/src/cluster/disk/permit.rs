//! The permit for a forced recovery: an operator's permission to abandon the log and bootstrap a
//! new epoch.

use super::files::Files;
use super::log_file::Reader;
use super::marker::{Marker, MarkerState};
use super::old_formats::life_file_floor;
use super::open::Content;
use super::record::Record;
use super::recovery::OpenError;
use crate::cluster::membership::slot_history::{Permit, clock_floor};

/// Replaces a stopped node's marker with a permit, which abandons its log, and returns the permit's
/// token floor. No entry is applied, so this works even if replaying the log crashes every node.
///
/// # Errors
/// If the directory cannot be used, was written by a newer version, or belongs to another slot.
pub fn permit(files: &mut impl Files, slot: u8, unix_milliseconds: u64) -> Result<u64, OpenError> {
    let content = Content::read(files, usize::MAX)?;
    if let Some(other) = content.other_slot(slot) {
        return Err(OpenError::Slot(other));
    }
    let known = token_of(content, files)?.max(life_file_floor(files, slot)?.unwrap_or(0));
    let Permit { token_floor, until_milliseconds } =
        Permit::new(known.max(clock_floor(unix_milliseconds)), unix_milliseconds);
    Marker::new(slot, token_floor, MarkerState::Permit { until_milliseconds }).write(files)?;
    Ok(token_floor)
}

/// The marker's token floor, or the token in the newest valid log record if that is higher. This
/// works on a damaged log too, but returns 0 without a valid marker.
///
/// # Errors
/// If the directory cannot be read, or a newer version has written it.
pub fn newest_token(files: &mut impl Files) -> Result<u64, OpenError> {
    token_of(Content::read(files, usize::MAX)?, files)
}

fn token_of(content: Content, files: &mut impl Files) -> Result<u64, OpenError> {
    Ok(match content {
        Content::Marker(Marker { token_floor, state: MarkerState::Member(_, id), .. }) => {
            let newest = Reader::new(files, id)?.newest_from(files, 0)?;
            let record = newest.and_then(|found| Record::decode(&found.bytes));
            record.map_or(token_floor, |(record, _)| record.token_last.max(token_floor))
        }
        Content::Marker(marker) => marker.token_floor,
        Content::Stopped(stopped) => stopped.record.token_last,
        Content::Damaged | Content::Empty | Content::Missing => 0,
    })
}
