//! Acquire, release, renewal and withdrawal: one call each, with its retries.

pub(crate) mod acquire;
mod attempts;
pub(crate) mod release;
pub(crate) mod renewal;
pub(crate) mod renewal_thread;
pub(crate) mod withdrawal;
