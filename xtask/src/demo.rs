//! `cargo xtask demo`: runs the Rust client's example `demo` with a server of its own.

use crate::TaskResult;
use crate::process::{self, command, read_cargo};
use serde_json::Value;

const SERVER: &str = "ticketing-server";
const EXAMPLE: &str = "demo";

pub(crate) fn run() -> TaskResult {
    let format = "--message-format=json-render-diagnostics";
    let built = read_cargo(&["build", "--locked", format, "--bin", SERVER, "--example", EXAMPLE])?;
    let path = |name: &str| {
        let artifacts = built.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let mut named = artifacts.filter(|artifact| artifact["target"]["name"] == name);
        let path = named.find_map(|artifact| artifact["executable"].as_str().map(str::to_owned));
        path.ok_or_else(|| format!("cargo has built no program `{name}`"))
    };
    process::run(command(path(SERVER)?).args(["dev", "--", &path(EXAMPLE)?]))
}
