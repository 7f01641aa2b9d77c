//! Authenticates and serves client connections.

pub(crate) mod connection;
pub(crate) mod handshake;
pub(crate) mod logins;
pub(crate) mod lost;
mod mismatch;
