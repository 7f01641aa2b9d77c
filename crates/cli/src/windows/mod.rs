//! `ticketing lock` on Windows: `job`, and the counterparts of the modules for Unix.

pub(crate) mod front;
mod job;
pub(crate) mod processes;
pub(crate) mod signals;
pub(crate) mod sys;
