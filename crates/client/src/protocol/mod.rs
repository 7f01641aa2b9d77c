//! Requests: their state, their encoding and their queue position hints.

pub(crate) mod call;
pub(crate) mod frame;
pub(crate) mod note;
pub(crate) mod outage;
