//! Windows support for `ticketing lock`: job objects, and counterparts of the Unix-only modules.

pub(crate) mod front;
mod job;
pub(crate) mod processes;
pub(crate) mod signals;
pub(crate) mod sys;
