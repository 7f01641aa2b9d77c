//! The errors that prevent a server from starting.

use crate::admin::server::AdminError;
use crate::config::ConfigError;
use crate::credentials::CredentialError;
use crate::network::transport::listener::ListenError;
use crate::storage::directory::{Origin, StateError};
use crate::storage::start::ClockError;
use std::io;

/// Why the server could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The admin socket cannot be used.
    #[error(transparent)]
    Admin(AdminError),
    /// The system clock is wrong.
    #[error(transparent)]
    Clock(ClockError),
    /// The settings are invalid.
    #[error(transparent)]
    Config(ConfigError),
    /// A token or a certificate cannot be used.
    #[error(transparent)]
    Credentials(CredentialError),
    /// Another server is using the default state directory, or its content cannot be loaded.
    #[error("{}", .0.describe(Origin::Default))]
    DefaultState(StateError),
    /// An address cannot be used.
    #[error(transparent)]
    Listen(ListenError),
    /// The operating system provides no random bytes.
    #[error(
        "cannot get random bytes from the operating system; check that getrandom(2) is allowed"
    )]
    Random,
    /// The state directory cannot be used.
    #[error(transparent)]
    State(StateError),
    /// A thread could not be spawned.
    #[error("cannot start a thread: {0}; raise the process limit")]
    Thread(io::Error),
}
