//! Clocks and pauses.

pub(crate) mod backoff;
pub(crate) mod clock;
#[cfg(test)]
pub(crate) mod fake_wall;
pub(crate) mod pace;
