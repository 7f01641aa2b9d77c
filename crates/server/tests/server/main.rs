//! Tests of the server through its sockets and its command line.

// The process tests need Linux, and only they use some of the helpers.
#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "see above"))]

mod certificate;
#[cfg(target_os = "linux")]
mod process;
mod sockets;
mod support;

ticketing_test_models::reset_surroundings!();
