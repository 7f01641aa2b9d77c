//! Requests: their state, their encoding and their queue position hints.

pub(crate) mod call;
pub(crate) mod frame;
pub(crate) mod outage;
pub(crate) mod queue_hint;
