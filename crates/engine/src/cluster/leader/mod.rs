//! Leader-only state, leadership hand-overs, and the policy that decides when to step down.

pub(crate) mod admissions;
mod entry_memory;
pub(crate) mod hand_over;
pub(crate) mod leadership;
pub(crate) mod policy;
pub(crate) mod proposals;
pub(crate) mod unanswered;
