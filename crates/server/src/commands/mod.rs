//! The commands of `ticketing-server` other than serving.

pub(crate) mod admin_client;
mod authority;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod dev;
pub(crate) mod locks;
pub(crate) mod output;
mod random;
pub(crate) mod release;
pub(crate) mod status;
mod url;
