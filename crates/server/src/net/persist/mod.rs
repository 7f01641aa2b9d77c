//! Writes the state directory while the server runs, and takes it over at the start.

pub(crate) mod disk;
pub(crate) mod durable;
pub(crate) mod node;
pub(crate) mod single;
