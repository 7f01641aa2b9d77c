//! Runs the examples of the Rust client with a real server.

use std::path::PathBuf;
use ticketing_conformance::ServerProcess;
use ticketing_conformance::program::program;
use tokio::process::Command;

/// Builds all examples and returns the path of one.
async fn example(name: &str) -> PathBuf {
    let arguments = ["--package", "ticketing-client", "--examples"];
    // Cargo puts all examples in one directory.
    let any = program("CONFORMANCE_RUST_DRIVER", &arguments).await.expect("the examples build");
    any.with_file_name(name)
}

/// Runs an example and returns its output.
async fn run(name: &str, arguments: &[&str]) -> String {
    let output = Command::new(example(name).await).args(arguments).output().await;
    let output = output.expect("the example starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

#[tokio::test]
async fn a_nightly_job_runs_on_one_machine() {
    let server = ServerProcess::start(&[]).await.expect("the server starts");
    let directory = tempfile::tempdir().expect("a directory");
    let record = directory.path().join("last-night");
    let address = server.address.to_string();
    let arguments = [&address, record.to_str().expect("text"), "2026-12-17"];
    let machine = || run("nightly-job", &arguments);
    let outputs = <[String; 3]>::from(tokio::join!(machine(), machine(), machine()));
    let count = |text| outputs.iter().filter(|output| output.contains(text)).count();
    assert_eq!((count("done under token"), count("already done")), (1, 2), "{outputs:?}");
}

#[tokio::test]
async fn a_late_write_is_refused() {
    let server = ServerProcess::start(&[]).await.expect("the server starts");
    let output = run("fenced-worker", &[&server.address.to_string()]).await;
    assert!(output.ends_with("first worker: sold: false\nsecond worker: sold: true\n"));
}

#[tokio::test]
async fn transfers_lose_no_money() {
    let server = ServerProcess::start(&[]).await.expect("the server starts");
    let output = run("transfer", &[&server.address.to_string()]).await;
    assert_eq!(output, "balances: [120, 80, 100]\n");
}
