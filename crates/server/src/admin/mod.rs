//! The admin socket's default path and reply types, shared by the server and the commands.

pub(crate) mod change_lines;
pub(crate) mod client;
pub(crate) mod lock_lines;
pub(crate) mod place;
pub(crate) mod server;
