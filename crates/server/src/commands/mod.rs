//! The commands of `ticketing-server` other than serving.

pub(crate) mod admin_client;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod locks;
pub(crate) mod output;
pub(crate) mod release;
pub(crate) mod status;
