//! Development tasks: `cargo xtask COMMAND`.

mod bench;
mod book;
mod chaos;
mod ci;
mod conformance;
mod demo;
mod dist;
mod docs;
mod fuzz_smoke;
mod manifests;
mod mutants;
mod process;
mod root;
mod sim;
mod test;
mod tidy;
mod vectors;

use clap::{Parser, Subcommand};
use std::process::ExitCode;

/// Development tasks of Ticketing.
#[derive(Parser)]
#[command(name = "cargo xtask", disable_help_subcommand = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Measure the server, a bare echo server and other lock servers found on this machine.
    Bench(bench::Arguments),
    /// Turn the clients' READMEs into pages of the handbook. `mdbook build docs` runs this.
    Book(book::Arguments),
    /// Test real cluster processes that are killed, stopped, disconnected and replaced under load.
    Chaos(chaos::Arguments),
    /// Run the checks that a change must pass, in the work tree.
    Ci(ci::Arguments),
    /// Test the clients over real sockets.
    Conformance(conformance::Arguments),
    /// Show a real server at work: processes queue for one seat, and a holder is killed.
    Demo,
    /// Build the packages of a release.
    Dist(dist::Arguments),
    /// Update the generated parts of documents and clients, and compare the protocol page with the
    /// code.
    Docs(docs::Arguments),
    /// Build every fuzz target and run it for some time.
    FuzzSmoke(fuzz_smoke::Arguments),
    /// Update all manifests from project.toml.
    Manifests(manifests::Arguments),
    /// Check that the simulations catch deliberately wrong versions of the code.
    Mutants(mutants::Arguments),
    /// Simulate clusters with random faults in virtual time.
    Sim(sim::Arguments),
    /// Test the product, or the tools. This needs only the Rust toolchain.
    Test(test::Arguments),
    /// Check rules of this repository that other tools do not know.
    Tidy,
    /// Update or check the golden vectors.
    Vectors(vectors::Arguments),
}

/// The error is a message for the user.
type TaskResult = Result<(), String>;

fn main() -> ExitCode {
    let result = match Arguments::parse().command {
        Command::Bench(arguments) => bench::run(&arguments),
        Command::Book(arguments) => book::run(&arguments),
        Command::Chaos(arguments) => chaos::run(&arguments),
        Command::Ci(arguments) => ci::run(&arguments),
        Command::Conformance(arguments) => conformance::run(&arguments),
        Command::Demo => demo::run(),
        Command::Dist(arguments) => dist::run(&arguments),
        Command::Docs(arguments) => docs::run(&arguments),
        Command::FuzzSmoke(arguments) => fuzz_smoke::run(&arguments),
        Command::Manifests(arguments) => manifests::run(&arguments),
        Command::Mutants(arguments) => mutants::run(&arguments),
        Command::Sim(arguments) => sim::run(&arguments),
        Command::Test(arguments) => test::run(&arguments),
        Command::Tidy => tidy::run(),
        Command::Vectors(arguments) => vectors::run(&arguments),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("xtask: {message}");
            ExitCode::FAILURE
        }
    }
}
