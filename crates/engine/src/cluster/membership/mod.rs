//! How a process becomes a member: bootstrap, joining and further epochs.

pub(crate) mod bootstrap;
pub(crate) mod epoch;
pub(crate) mod lineage;
pub(crate) mod member;
pub(crate) mod outlook;
pub mod slot_history;
pub mod slots;
pub mod waiting;
