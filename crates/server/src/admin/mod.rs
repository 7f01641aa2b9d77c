//! The operators' protocol: its server, its client, and the reply types and default socket path
//! that both use. The lines are the same on the admin socket and on the client port.

pub(crate) mod change_lines;
pub(crate) mod client;
pub(crate) mod lock_lines;
pub(crate) mod place;
pub(crate) mod server;
