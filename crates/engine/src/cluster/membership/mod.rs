//! How a process becomes a member: bootstrap, joining and later lives.

pub mod bootstrap;
pub mod lives;
pub(crate) mod outlook;
pub mod slots;
pub(crate) mod speakers;
pub mod waiting;
