//! The locks of a single server that isn't durable, and the limits that it records on disk.

pub(crate) mod local;
pub(crate) mod persisted_limits;
