//! The state directory of a node: its formats, and the order in which it is written.
//!
//! - The *marker* is the metadata file. It records whether the node is a member, has promised a
//!   bootstrap round, has retired or has a permit.
//! - Two *log files* are used in turn. Each begins with a record that names a snapshot, and has one
//!   further record for each sync.
//! - Two *snapshot files*, one for each log file.
//!
//! The `Journal` is part of the node and decides on the next [`Job`]. A
//! [`Store`] carries it out, outside the node's lock, on whatever [`Files`] it is given.
//!
//! **Invariant:** A write begins only after the previous write's sync has returned. So only the
//! last record can be torn, and an invalid record means damage if a newer one is valid.
//!
//! **Invariant:** A log is valid only while the marker contains its id.
//!
//! **Invariant:** A record never extends beyond the file size recorded in the marker. So a
//! truncated file is detected even if it ends with a complete record.
//!
//! **Invariant:** Nothing in a log file is acknowledged until the marker contains the number of
//! that file's first record. So the older file is never mistaken for the whole log.

mod files;
pub mod foreign;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
mod job;
pub(crate) mod journal;
mod log_file;
mod log_space;
mod marker;
mod new_log;
mod old_formats;
mod open;
mod permit;
mod record;
mod recovery;
#[cfg(any(test, fuzzing))]
pub(crate) mod simulated;
mod store;
pub(crate) mod sync_times;
#[cfg(test)]
mod tests;

pub use files::{FileId, Files, Side};
pub use job::{Job, Outcome};
pub(crate) use marker::{MarkerState, SavedMember};
pub use new_log::{Inheritance, write_new_log};
pub use open::{Finding, OpenSettings, StartupState, is_newer_marker, open};
pub use permit::{newest_token, permit};
pub use recovery::OpenError;
pub use store::{Sizes, Store};
