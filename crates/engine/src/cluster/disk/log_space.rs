//! What the marker says about the two log files: their sizes, and which one is in use.

use super::files::{FileId, Files, Side};
use super::marker::Marker;
use std::io;

/// Manages the sizes of the two log files, and keeps the marker in step with them.
#[derive(Debug)]
pub(super) struct LogSpace {
    marker: Marker,
    /// Whether this process has written the marker to the directory. Until then, updates to it are
    /// only made in memory.
    is_marker_written: bool,
}

impl LogSpace {
    pub(super) const fn new(marker: Marker) -> Self {
        Self { marker, is_marker_written: false }
    }

    pub(super) const fn marker(&self) -> Marker {
        self.marker
    }

    /// Records that [`Self::marker`] is on disk, so later updates must be written too.
    pub(super) const fn set_marker_written(&mut self) {
        self.is_marker_written = true;
    }

    /// The log file's size according to the marker. No record may extend beyond it.
    pub(super) const fn size_bytes(&self, side: Side) -> u64 {
        self.marker.log_sizes[side as usize]
    }

    /// Whether either log file is shorter than the size recorded in the marker.
    pub(super) fn is_truncated(&self, files: &mut impl Files) -> io::Result<bool> {
        for side in Side::BOTH {
            if files.size(FileId::Log(side))?.unwrap_or(0) < self.size_bytes(side) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Tries to extend a log file to `size` bytes, and records the size that it reached in the
    /// marker.
    pub(super) fn grow(&mut self, files: &mut impl Files, side: Side, size: u64) -> io::Result<()> {
        // Extending a truncated file would replace its lost records with zeros and hide the damage.
        if self.is_truncated(files)? {
            return Err(io::Error::other("a log file was cut"));
        }
        let file = FileId::Log(side);
        // Ignore a full disk here. It is reported when a record doesn't fit.
        let _ = files.reserve(file, size);
        let size = files.size(file)?.unwrap_or(0);
        if size > self.size_bytes(side) {
            files.sync(file)?;
            self.set_size(files, side, size)?;
        }
        Ok(())
    }

    /// Shortens a file whose records are not needed.
    pub(super) fn truncate(
        &mut self,
        files: &mut impl Files,
        side: Side,
        size: u64,
    ) -> io::Result<()> {
        self.set_size(files, side, size.min(self.size_bytes(side)))?;
        files.truncate(FileId::Log(side), size)
    }

    fn set_size(&mut self, files: &mut impl Files, side: Side, size_bytes: u64) -> io::Result<()> {
        let mut marker = self.marker;
        marker.log_sizes[side as usize] = size_bytes;
        self.change(files, marker)
    }

    /// Stores the sequence number of the current log file's first record in the marker. That record
    /// must already be durable, or a power cut would look like damage.
    pub(super) fn set_first_sequence(
        &mut self,
        files: &mut impl Files,
        sequence: u64,
    ) -> io::Result<()> {
        self.change(files, Marker { first_sequence: sequence, ..self.marker })
    }

    fn change(&mut self, files: &mut impl Files, marker: Marker) -> io::Result<()> {
        if self.is_marker_written {
            marker.write(files)?;
        }
        self.marker = marker;
        Ok(())
    }
}
