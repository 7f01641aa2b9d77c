//! The errors that prevent a server from starting.

use crate::admin::server::AdminError;
use crate::config::ConfigError;
use crate::credentials::{Fault, TlsError};
use crate::network::transport::listener::ListenError;
use crate::storage::directory::{Origin, StateError};
use std::io;

/// Why the server could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The admin socket cannot be used.
    #[error(transparent)]
    Admin(AdminError),
    /// The system clock shows this implausible Unix time, and no file has the earlier runs' tokens.
    #[error(
        "the system clock is wrong ({0} s since 1970), and fencing tokens are derived from it; set \
         the clock, and start the server only after time synchronisation"
    )]
    Clock(u64),
    /// The settings are invalid.
    #[error(transparent)]
    Config(ConfigError),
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
    State(#[from] StateError),
    /// A thread could not be spawned.
    #[error("cannot start a thread: {0}; raise the process limit")]
    Thread(io::Error),
    /// A certificate or its key cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A token, a token file or the rights file cannot be used.
    #[error(transparent)]
    Tokens(Fault),
}

impl StartError {
    /// Whether every further start will fail too, until someone edits the settings or their files.
    pub(crate) fn needs_other_settings(&self) -> bool {
        match self {
            Self::Config(_) | Self::State(StateError::SlotCount { .. }) => true,
            Self::Tokens(fault) => fault.is_mistake(),
            _ => false,
        }
    }
}
