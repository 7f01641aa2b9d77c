//! Liveness, divergence, capacity, round trips and the status of a node.

pub(crate) mod capacity;
pub(crate) mod catch_up;
pub(crate) mod divergence;
pub(crate) mod liveness;
pub(crate) mod peers;
pub mod redirects;
pub(crate) mod round_trips;
pub mod settings;
pub mod status;
pub mod step_downs;
pub(crate) mod traffic;
