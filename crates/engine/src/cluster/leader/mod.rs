//! What exists only while a node leads, the hand-over, and the policy that asks for one.

pub(crate) mod admissions;
mod entry_memory;
pub(crate) mod hand_over;
pub(crate) mod leadership;
pub(crate) mod lease_demand;
pub(crate) mod policy;
pub(crate) mod proposals;
pub(crate) mod unanswered;
