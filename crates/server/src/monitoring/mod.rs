//! What operators see: the status, the admin socket and HTTP.

pub(crate) mod busy_keys;
pub(crate) mod drains;
pub(crate) mod expiries;
pub(crate) mod frozen;
pub(crate) mod http;
mod io_threads;
pub(crate) mod status;
