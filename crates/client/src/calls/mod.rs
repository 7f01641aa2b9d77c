//! Runs acquires, releases, renewals and withdrawals, including their retries.

pub(crate) mod acquire;
mod attempts;
pub(crate) mod release;
pub(crate) mod renewal;
pub(crate) mod renewal_thread;
pub(crate) mod withdrawal;
