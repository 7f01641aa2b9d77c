//! What operators see: the status, metrics, probes, the live page and the log's reports.

pub(crate) mod busy_keys;
pub(crate) mod change_log;
pub(crate) mod client_fields;
mod cut_off;
pub(crate) mod drains;
pub(crate) mod expiries;
pub(crate) mod frozen;
pub(crate) mod grants;
pub(crate) mod http;
mod io_threads;
pub(crate) mod node_log;
pub(crate) mod status;
