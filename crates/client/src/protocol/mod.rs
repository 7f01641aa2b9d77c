//! A request: its state, its frame and its note.

pub(crate) mod call;
pub(crate) mod frame;
pub(crate) mod note;
pub(crate) mod outage;
