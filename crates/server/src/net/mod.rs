//! The shell around the engine: sockets, tasks and timers.

mod admin;
mod background;
mod check;
mod connection;
mod credentials;
mod disk;
mod engines;
mod fair_queue;
mod handshake;
mod http;
mod linger;
mod link_faults;
mod listener;
mod outcomes;
mod peers;
mod runtime;
mod server;
mod shared;
mod single;
mod socket;
mod source;
mod status;
mod stop;
mod tls;
mod transport;
mod turns;
mod unauthenticated;
mod warning_limit;

pub use admin::AdminError;
pub(crate) use check::{Findings, check};
pub use credentials::CredentialError;
pub use listener::ListenError;
pub use runtime::runtime;
pub use server::{End, Server, StartError};
pub use tls::TlsError;
