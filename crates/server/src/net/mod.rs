//! The I/O layer around the engine: sockets, tasks and timers.

mod check;
mod clients;
mod engine_settings;
mod observe;
mod peers;
mod persist;
mod role;
mod server;
mod shared;
mod start_error;
mod stop;
mod transport;

pub(crate) use check::{Findings, check, check_admin_socket};
pub use observe::admin::AdminError;
pub use role::End;
pub use server::Server;
pub use start_error::StartError;
pub(crate) use transport::credentials::Certificate;
pub use transport::credentials::{CredentialError, RightsError, TlsError};
pub use transport::listener::ListenError;
pub(crate) use transport::occupant::Occupant;
pub(crate) use transport::reserved::ReservedPorts;
pub use transport::runtime::runtime;
