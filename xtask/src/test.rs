//! `cargo xtask test`: calls `cargo test`. The tests need only Rust.
//!
//! `--tools` skips `benches/table`, because its dependencies are slow to build.

use crate::TaskResult;
use crate::process::run_cargo;

/// The packages that build, test, measure and pack the product, and the web example.
/// `ticketing-table-bench` has no tests.
const TOOLS: [&str; 10] = [
    "--package=axum-sale",
    "--package=protobuf-build",
    "--package=ticketing-benches",
    "--package=ticketing-chaos",
    "--package=ticketing-conformance",
    "--package=ticketing-dist",
    "--package=ticketing-documents",
    "--package=ticketing-test-models",
    "--package=ticketing-test-servers",
    "--package=xtask",
];

const WINDOWS_ADVICE: &str = "many of the tests don't compile on Windows; run this command in WSL, \
    or test only the server's protocol with `cargo test --package ticketing-server --test server`";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Test the tools instead of the product. That includes the Rust client's conformance tests.
    #[arg(long)]
    tools: bool,
    /// Run only the tests whose names contain this text.
    name: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    if cfg!(windows) {
        return Err(WINDOWS_ADVICE.to_owned());
    }

    let mut words = vec!["test", "--locked", "--no-fail-fast"];
    if arguments.tools {
        words.extend(TOOLS);
    }
    words.extend(arguments.name.as_deref());
    run_cargo(&words)
}
