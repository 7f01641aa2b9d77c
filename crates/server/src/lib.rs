//! The Ticketing lock server: an engine without I/O and a tokio shell around it.
//!
//! [`engine`] turns request bytes into lock operations and replies. [`net`] has the sockets, timers
//! and tasks. [`config`] reads the settings.
//!
//! A server for a test, which stops at once:
//!
//! ```
//! use clap::Parser;
//! use ticketing_server::config::Settings;
//! use ticketing_server::net::{End, Server};
//!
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

mod admin_client;
mod admin_place;
mod calendar;
mod check_command;
pub mod clock;
mod cluster;
mod cluster_command;
pub mod config;
mod durable;
pub mod engine;
mod life_file;
pub mod limits;
mod lock_lines;
mod locks_command;
mod log;
mod member_file;
mod memory;
pub mod net;
mod output;
mod peer;
mod program;
mod release_command;
mod service_manager;
mod signals;
mod start_delay;
mod state;
mod status_command;
mod system;

pub use memory::{CountingAllocator, MemorySize};
pub use program::{definition, main};
pub use state::StateError;
pub use system::{is_signal_ignored, raise_file_limit};

/// Feeds arbitrary peer input to a cluster node, for the fuzz target `peer_message`.
///
/// # Panics
/// If the input breaks the node.
#[cfg(fuzzing)]
pub fn exercise_peer(bytes: &[u8]) {
    peer::exercise::exercise(bytes);
}
