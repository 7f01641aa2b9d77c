//! The commits of the releases, from `conformance/compatibility/releases.txt`.
//!
//! A release has a constant here only if tests must treat it differently from the one before.

const TABLE: &str = include_str!("../../../conformance/compatibility/releases.txt");

/// The oldest release. It stores no locks, and knows only version 1 of the cluster protocol.
pub const STORES_NOTHING: &str = "37c7201";
/// It stores its locks only when it is stopped in order. Its nodes know version 4.
pub const STORES_AT_STOP: &str = "672a9c0";
/// From here on, nodes know version 5 and long holds, and write every change to their directories.
pub const DURABLE_LOG: &str = "8ddc834";
/// From here on, a single server can be durable too. It is the last release that cannot drain.
pub const DURABLE_SINGLE: &str = "c947ddb";

/// Returns all releases, the oldest first.
pub fn all() -> impl Iterator<Item = &'static str> {
    TABLE.lines().map(|row| row.split_once(' ').expect("a commit and a version").0)
}

/// Returns this release and all later ones.
pub fn since(first: &'static str) -> impl Iterator<Item = &'static str> {
    all().skip(all().position(|commit| commit == first).expect("a release of the table"))
}

/// Returns the newest release.
pub fn newest() -> &'static str {
    all().last().expect("a release")
}

/// Whether a release has the cluster protocol and the log files of this version.
pub fn has_durable_log(release: &str) -> bool {
    since(DURABLE_LOG).any(|commit| commit == release)
}

/// Whether a release's single server can be durable.
pub fn has_durable_single(release: &str) -> bool {
    since(DURABLE_SINGLE).any(|commit| commit == release)
}
