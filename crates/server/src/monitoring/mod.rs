//! What operators see: the status, metrics, probes, the live page and periodic log lines.

pub(crate) mod busy_keys;
pub(crate) mod client_fields;
pub(crate) mod drains;
pub(crate) mod expiries;
pub(crate) mod frozen;
pub(crate) mod http;
mod io_threads;
pub(crate) mod status;
