//! Tests of the `ticketing` command line as a process. One program builds faster than many.
#![cfg(unix)]
#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "some helpers serve only Linux"))]

mod client_name;
mod command;
mod commands;
#[cfg(target_os = "linux")]
mod descendants;
mod holds;
mod inputs;
mod keys;
#[cfg(target_os = "linux")]
mod killed_keeper;
mod long_waits;
#[cfg(target_os = "linux")]
mod messages;
mod ping;
mod releases;
#[cfg(target_os = "linux")]
mod signals;
mod supervision;
mod system_roots;
#[cfg(target_os = "linux")]
mod terminal;
mod urls;
#[cfg(target_os = "linux")]
mod waiting;

ticketing_test_models::reset_surroundings!();
