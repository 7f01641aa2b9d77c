//! What has to hold in every run, whatever its faults.

pub(super) mod grant_log;
pub(super) mod invariants;
pub(super) mod places;
pub(super) mod promises;
mod recovery;
