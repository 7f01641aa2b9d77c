//! The measurements.

pub(crate) mod hold;
pub(crate) mod idle;
pub(crate) mod join;
pub(crate) mod lateness;
pub(crate) mod lost;
pub(crate) mod meter;
pub(crate) mod pauses;
pub(crate) mod start;
pub(crate) mod sync;
pub(crate) mod throughput;
pub(crate) mod turns;
