//! One address: it is dialled, authenticated, and reconnected with back-off.

pub(crate) mod connect;
pub(crate) mod dial;
#[cfg(test)]
pub(crate) mod memory;
pub(crate) mod worker;
