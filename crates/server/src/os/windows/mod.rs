//! Windows counterparts of the Unix-only modules.
//! On Windows, the server is meant for development and tests.
//!
//! Two constants here say why Windows has no state directory and no admin socket.
//! `Settings::unsupported` refuses both before anything is opened, so all other code is the same on
//! every system.

pub(crate) mod admin_socket;
pub(crate) mod child;
pub(crate) mod files;
pub(crate) mod service_manager;
pub(crate) mod signals;
pub(crate) mod system;
pub(crate) mod tcp;
