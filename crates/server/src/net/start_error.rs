//! Why a server does not start.

use super::observe::admin::AdminError;
use super::transport::credentials::CredentialError;
use super::transport::listener::ListenError;
use super::transport::tls::TlsError;
use crate::config::ConfigError;
use crate::storage::directory::StateError;
use crate::storage::start::ClockError;
use std::{fmt, io};

/// Why the server could not start.
#[derive(Debug)]
#[non_exhaustive]
pub enum StartError {
    /// The admin socket cannot be used.
    Admin(AdminError),
    /// The system clock is wrong.
    Clock(ClockError),
    /// The settings are invalid.
    Config(ConfigError),
    /// A token or a certificate cannot be used.
    Credentials(CredentialError),
    /// An address cannot be used.
    Listen(ListenError),
    /// The operating system provides no random bytes.
    Random,
    /// The state directory cannot be used.
    State(StateError),
    /// The system refuses another thread.
    Thread(io::Error),
    /// A certificate cannot be used. No function returns it.
    #[deprecated(note = "a start fails with `StartError::Credentials`")]
    Tls(TlsError),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Admin(error) => error.fmt(f),
            Self::Clock(error) => error.fmt(f),
            Self::Config(error) => error.fmt(f),
            Self::Credentials(error) => error.fmt(f),
            Self::Listen(error) => error.fmt(f),
            Self::Random => f.write_str(
                "the operating system provides no random bytes; check that getrandom(2) is allowed",
            ),
            Self::State(error) => error.fmt(f),
            #[expect(deprecated, reason = "programs of the first release may make it")]
            Self::Tls(error) => error.fmt(f),
            Self::Thread(error) => {
                write!(f, "cannot start a thread: {error}; raise the limit of processes")
            }
        }
    }
}

impl std::error::Error for StartError {}
