//! What the engine collects for the server's metrics and log.

pub(super) mod busy;
pub mod busy_keys;
pub(crate) mod counters;
pub mod expiries;
pub mod grants;
pub mod histogram;
pub(crate) mod key_log;
