//! The public API: a broker, how it is built, and its tickets.

pub(crate) mod broker;
pub(crate) mod builder;
pub(crate) mod ticket;
