//! The program `ticketing-server`: the I/O layer around the engine, built on tokio.
//!
//! This is not a library for other programs. Its few public items are for the binary, the packaging
//! tool and the integration tests.

#![deny(unsafe_code)]

mod admin;
mod clock;
mod commands;
mod config;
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

pub use clock::unix_milliseconds;
pub use config::Settings;
pub use lifecycle::serve::End;
pub use lifecycle::server::Server;
pub use network::transport::runtime::runtime;
pub use os::memory::CountingAllocator;
pub use os::open_files::raise_file_limit;
pub use program::{definition, main};

#[cfg(test)]
ticketing_test_models::reset_surroundings!();
