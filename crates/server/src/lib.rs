//! The Ticketing lock server: an engine without I/O, and a tokio-based I/O layer around it.
//!
//! [`engine`] turns request bytes into lock operations and replies. [`net`] has the sockets, timers
//! and tasks. [`config`] reads the settings.
//!
//! This example starts a server, as a test might, and stops it immediately:
//!
//! ```
//! use clap::Parser;
//! use ticketing_server::config::Settings;
//! use ticketing_server::net::{End, Server};
//!
//! # ticketing_test_models::reset_surroundings!();
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let settings = Settings::parse_from(["ticketing-server", "--listen", "127.0.0.1:0"]);
//! let server = Server::bind(&settings)?;
//! println!("listening on {}", server.addresses()[0]);
//! let stop = std::future::ready(());
//! assert_eq!(server.serve(stop).await, End::Stopped);
//! # Ok(())
//! # }
//! ```

#![deny(unsafe_code)]

mod admin;
pub mod clock;
mod commands;
pub mod config;
mod credentials;
mod driver;
mod lifecycle;
pub mod limits;
mod log_targets;
mod monitoring;
mod network;
#[expect(unsafe_code, reason = "it makes the system calls")]
mod os;
mod program;
mod storage;

/// The state machine that turns request bytes into lock operations and replies, without I/O.
pub mod engine {
    pub use ticketing_engine::requests::{Counters, Engine, EngineSettings, Persisted, Turn};
}

/// The I/O layer around the engine: sockets, tasks and timers.
pub mod net {
    pub use crate::admin::server::AdminError;
    pub use crate::credentials::{CredentialError, RightsError, TlsError};
    pub use crate::lifecycle::role::End;
    pub use crate::lifecycle::server::Server;
    pub use crate::lifecycle::start_error::StartError;
    pub use crate::network::transport::listener::ListenError;
    pub use crate::network::transport::runtime::runtime;
}

pub use os::memory::{CountingAllocator, MemorySize};
pub use os::open_files::raise_file_limit;
pub use os::system::is_signal_ignored;
pub use program::{definition, main};
pub use storage::directory::StateError;
#[cfg(fuzzing)]
pub use ticketing_engine::exercise_peer;

#[cfg(test)]
ticketing_test_models::reset_surroundings!();
