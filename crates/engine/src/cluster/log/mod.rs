//! The entries of the log, the state machine that applies them, and the protocol versions.

pub(crate) mod batch;
pub(crate) mod orphans;
pub(crate) mod replica;
pub(crate) mod versions;
