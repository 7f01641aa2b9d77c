//! The threads that write the state directory while the server runs.

pub(crate) mod node;
pub(crate) mod single;
