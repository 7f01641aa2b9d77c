//! The node: events go in, effects come out.

pub(crate) mod engine;
pub mod replicated;
pub(crate) mod reports;
pub(crate) mod routing;
pub(crate) mod withdrawals;
