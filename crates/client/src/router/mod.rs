//! Chooses a connection, tracks the leader, and queues calls while no connection is usable.

pub(crate) mod directory;
pub(crate) mod pool;
