//! Chooses a connection, tracks the leader, and queues acquires while no connection is usable.

pub(crate) mod directory;
pub(crate) mod pool;
