//! The entries of the log, the state machine that applies them, and the protocol versions.

pub(crate) mod batch;
pub mod old_leases;
pub(crate) mod orphans;
pub(crate) mod replica;
pub(crate) mod versions;
