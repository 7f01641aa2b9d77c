//! What the marker says about the two log files: their sizes, and which one is in use.

use super::files::{FileId, Files, Side};
use super::marker::Marker;
use std::io;

/// The space for the records of one log.
#[derive(Debug)]
pub(super) struct LogSpace {
    marker: Marker,
    /// Whether the directory has this marker. Until then, it changes only in memory.
    is_marker_written: bool,
}

impl LogSpace {
    pub(super) const fn new(marker: Marker) -> Self {
        Self { marker, is_marker_written: false }
    }

    pub(super) const fn marker(&self) -> Marker {
        self.marker
    }

    /// Notes that [`Self::marker`] was written.
    pub(super) const fn set_marker_written(&mut self) {
        self.is_marker_written = true;
    }

    /// Up to where records may be written.
    pub(super) const fn size_bytes(&self, side: Side) -> u64 {
        self.marker.log_sizes[side as usize]
    }

    /// Whether a file is shorter than it was.
    pub(super) fn is_truncated(&self, files: &mut impl Files) -> io::Result<bool> {
        for side in Side::BOTH {
            if files.size(FileId::Log(side))?.unwrap_or(0) < self.size_bytes(side) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Gives a file at least this size and the space for it, as far as the disk has it.
    pub(super) fn grow(&mut self, files: &mut impl Files, side: Side, size: u64) -> io::Result<()> {
        // Zeros in place of the lost records would hide the damage.
        if self.is_truncated(files)? {
            return Err(io::Error::other("a log file was cut"));
        }
        let file = FileId::Log(side);
        // The record that needs the space reports its lack.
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

    /// Notes the number of the first record of the file in use. That record has to be durable, or
    /// a power cut would look like damage.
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
