//! The connections of clients and of other nodes, and the sockets that carry them.

pub(crate) mod clients;
pub(crate) mod peers;
pub(crate) mod transport;
