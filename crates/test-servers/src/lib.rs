//! Real server processes for tests and benchmarks: free addresses, single servers, and clusters.
//! Everything here blocks and uses none of the code under test.

mod address;
mod cluster;
mod http;
mod identity;
mod process;
mod status;
mod storage;

pub use address::free_address;
pub use cluster::{Cluster, Settings};
pub use http::{Http, Response};
pub use identity::{Identity, Slot, free_slots};
pub use process::{Process, wait_until};
pub use status::Status;
pub use storage::{Storage, Syncs};
