//! Real server processes for tests and benchmarks: free addresses, single servers, clusters, and a
//! client for them. Everything here blocks. Of the product, only the codec and the proofs are used.

mod address;
mod client;
mod closing;
#[cfg(unix)]
mod cluster;
pub mod frames;
mod http;
mod identity;
mod keys;
mod login;
mod output;
mod process;
mod provenance;
pub mod releases;
#[cfg(unix)]
mod status;
mod storage;
#[cfg(unix)]
mod tearing;
mod wait;

pub use address::free_address;
pub use client::{Client, connect};
pub use closing::{closed_pipe, reset};
#[cfg(unix)]
pub use cluster::{Cluster, Settings};
pub use http::{Http, Response};
pub use identity::{Identity, Slot, free_slots};
pub use keys::{self_signed, server_key};
pub use login::{Login, read_hello};
pub use output::{next_line_of, output_of};
pub use process::Process;
pub use provenance::{commit, processor_name};
#[cfg(unix)]
pub use status::Status;
pub use storage::{Storage, Syncs};
#[cfg(unix)]
pub use tearing::Sectors;
pub use wait::wait_until;
