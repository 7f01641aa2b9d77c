//! `ticketing-benches`: measures the server, and compares it with other lock servers.
//!
//! `cargo xtask bench` runs it. [`plan`] decides what is measured, [`load`] generates the requests,
//! [`driver`] has the protocol of each system, and [`report`] prints the results.

mod buffer;
mod cell;
mod cli;
mod clock;
mod cluster;
mod driver;
mod echo;
mod histogram;
mod load;
mod measure;
mod plan;
mod proc;
mod process;
mod program;
mod ratio;
mod report;
mod scheduling;
mod stream;
mod subject;
mod system;

fn main() -> std::process::ExitCode {
    cli::main()
}
