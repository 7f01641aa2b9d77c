//! What exists only while a node leads, and the hand-over.

pub(crate) mod clients;
pub(crate) mod hand_over;
pub(crate) mod leadership;
pub(crate) mod lease_demand;
