//! Defines what a scenario is, runs the scenarios, and reports their results.

mod drivers;
pub(crate) mod group;
pub(crate) mod report;
pub(crate) mod runner;
pub(crate) mod scenario;
pub(crate) mod warm_up;
