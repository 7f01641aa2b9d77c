//! Conformance tests for all clients. A mock server on loopback sockets talks to each client, which
//! is controlled through its driver program (see `DRIVER.md`). The expected behaviour is that of
//! the protocol and of `clients/BEHAVIOUR.md`.

mod bench;
mod certificates;
mod client_names;
mod clock;
mod cluster_process;
mod command;
mod conn;
mod delay;
pub mod documents;
mod driver;
mod failure;
mod frame;
mod group;
mod groups;
mod inputs;
mod isolation;
mod limits;
mod live;
mod losses;
mod mock_server;
pub mod packages;
pub mod program;
mod readme;
pub mod registry;
mod report;
mod runner;
mod scenario;
mod server_process;
mod shell;
mod tls;
mod usage;
mod vectors;
mod warm_up;

pub use cluster_process::ClusterProcess;
pub use command::run_command;
pub use runner::run_all;
pub use server_process::ServerProcess;
