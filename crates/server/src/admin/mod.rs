//! The operators' protocol: its server, its client, and the reply types and default socket path
//! that both use. The lines are the same on the admin socket and on the client port.

pub(crate) mod change_lines;
pub(crate) mod client;
pub(crate) mod key_order;
pub(crate) mod lock_lines;
pub(crate) mod place;
pub(crate) mod server;

/// A server's answer to a request that it doesn't know.
pub(crate) const UNSUPPORTED: &str = "the server does not support this request; use the same \
    version of ticketing-server as the running server";
