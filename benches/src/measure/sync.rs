//! The time of a sync on the disk that has the directories of the clusters.

use std::io::{self, Error};
use std::os::unix::fs::FileExt;

use crate::clock::now_nanos;
use crate::histogram::Histogram;
use crate::measure::throughput::Percentiles;

/// A node writes records of this size into a file that it has filled before.
const RECORD_SIZE_BYTES: usize = 4_096;
const RECORD_COUNT: usize = 300;

pub(crate) fn run() -> io::Result<Percentiles> {
    let file = tempfile::tempfile()?;
    file.write_all_at(&vec![0; RECORD_COUNT * RECORD_SIZE_BYTES], 0)?;
    file.sync_all()?;
    let mut times = Histogram::default();
    for record in 0..RECORD_COUNT {
        let start = now_nanos();
        file.write_all_at(&[1; RECORD_SIZE_BYTES], (record * RECORD_SIZE_BYTES) as u64)?;
        file.sync_data()?;
        times.record(now_nanos() - start);
    }
    Percentiles::of(&times).ok_or_else(|| Error::other("no sync was measured"))
}
