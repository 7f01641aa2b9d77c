//! Recognises a single server's files in a newer format, which must not be overwritten.
//!
//! | file | begins with | current version |
//! |---|---|---|
//! | `state` | the line `ticketing-server state VERSION` | 2, or 3 if the locks are in a log |
//! | `locks` | its version, u32 | 1, or 2 with long holds |
//! | `clients` | a record; from version 2 on, the line `ticketing-server clients VERSION` | 1 |
//!
//! Every future format must begin in the same way, and keep the checksum of the whole file or of
//! its first sector. A file that claims a newer version but has no valid checksum is damaged.

use super::{FILE_NAME, FILE_NAME_CLIENTS, FILE_NAME_LOCKS};
use crate::storage::checked_file::{self, ReadError};
use crate::storage::directory::StateError;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

const STATE_VERSION: u32 = 3;
const LOCKS_VERSION: u32 = 2;
const CLIENTS_VERSION: u32 = 1;
/// How many bytes to read from the start of a file to find its format version.
const BEGINNING_SIZE_BYTES: u64 = 64;

/// Checks that none of `state`, `locks` and `clients` has a newer format. Changes nothing.
///
/// # Errors
/// If a file has a newer format, or `state` or `locks` cannot be read. The error names the file.
pub(super) fn check_versions(directory: &Path) -> Result<(), StateError> {
    check(&directory.join(FILE_NAME), |bytes| line(bytes, FILE_NAME) > Some(STATE_VERSION))?;
    check(&directory.join(FILE_NAME_LOCKS), |bytes| number(bytes) > Some(LOCKS_VERSION))?;
    let clients = directory.join(FILE_NAME_CLIENTS);
    match check(&clients, |bytes| line(bytes, FILE_NAME_CLIENTS) > Some(CLIENTS_VERSION)) {
        // Ignore an unreadable `clients` file, because the server can run without the addresses.
        Err(StateError::Io(..)) => Ok(()),
        result => result,
    }
}

fn check(file: &Path, is_newer: impl Fn(&[u8]) -> bool) -> Result<(), StateError> {
    let state_error = |error| StateError::Io(file.to_owned(), error);
    if is_newer(&beginning(file).map_err(state_error)?)
        && has_checksum(file).map_err(state_error)?
    {
        return Err(StateError::Content(file.to_owned()));
    }
    Ok(())
}

fn beginning(file: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    // Only open regular files, because opening a FIFO would block.
    if file.is_file() {
        File::open(file)?.take(BEGINNING_SIZE_BYTES).read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}

fn has_checksum(file: &Path) -> io::Result<bool> {
    let read = match checked_file::read_sector(file) {
        Err(ReadError::Damaged(_)) => checked_file::read_with(file, |_| Ok(())),
        sector => sector.map(|sector| sector.map(drop)),
    };
    match read {
        Ok(content) => Ok(content.is_some()),
        Err(ReadError::Damaged(_)) => Ok(false),
        Err(ReadError::Io(_, error)) => Err(error),
    }
}

fn line(bytes: &[u8], name: &str) -> Option<u32> {
    let line = str::from_utf8(bytes.split(|byte| *byte == b'\n').next()?).ok()?;
    line.strip_prefix(&format!("ticketing-server {name} "))?.parse().ok()
}

fn number(bytes: &[u8]) -> Option<u32> {
    bytes.first_chunk().copied().map(u32::from_be_bytes)
}
