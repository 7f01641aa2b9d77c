//! `cargo xtask fuzz-smoke`: builds every fuzz target and runs it for some time.
//!
//! This task starts libFuzzer itself, with the flags that `cargo fuzz` uses. A short run needs only
//! stable Rust. A long one is optimised and has AddressSanitizer, which needs nightly Rust.

use crate::process::{command, output, target_directory};
use crate::root::repository;
use crate::{TaskResult, vectors};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Seconds per target. From 60 on, the build is optimised and needs nightly Rust.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=3600))]
    pub(crate) seconds: u32,
}

/// For a shorter run, the optimised build takes longer than it saves.
const LONG_RUN_SECONDS_MIN: u32 = 60;
/// Several times the largest frame.
const INPUT_SIZE_BYTES_MAX: u32 = 8_192;
const MEMORY_MEBIBYTES_MAX: u32 = 2_048;

const FLAGS: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
    -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares \
    --cfg fuzzing";

/// How the targets are built.
struct Build {
    /// Rustup's argument that chooses another toolchain.
    toolchain: Option<&'static str>,
    profile: &'static str,
    /// Cargo's folder for the profile.
    folder: &'static str,
    more_flags: &'static str,
}

const SHORT: Build = Build { toolchain: None, profile: "dev", folder: "debug", more_flags: "" };
const LONG: Build = Build {
    toolchain: Some("+nightly"),
    profile: "release",
    folder: "release",
    more_flags: "-Zsanitizer=address -Ccodegen-units=1",
};

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let build = if arguments.seconds < LONG_RUN_SECONDS_MIN { SHORT } else { LONG };
    let folder = build.run()?;
    let targets = targets()?;
    if targets.is_empty() {
        return Err("fuzz/fuzz_targets has no target".into());
    }
    targets.iter().try_for_each(|target| fuzz(target, &folder.join(target), arguments.seconds))
}

impl Build {
    /// Builds all targets, and returns their folder.
    fn run(&self) -> Result<PathBuf, String> {
        let host = self.host().ok_or(
            "the Rust toolchain is missing; `rustup toolchain install nightly` installs that of \
             long runs",
        )?;
        let directory = target_directory().join("fuzz");
        println!("$ cargo build --profile {} --manifest-path fuzz/Cargo.toml", self.profile);
        let status = command("cargo")
            .args(self.toolchain)
            .args(["build", "--quiet", "--locked", "--profile", self.profile])
            // With `--target`, build scripts and macros are built without the flags.
            .args(["--manifest-path", "fuzz/Cargo.toml", "--target", &host])
            .arg("--target-dir")
            .arg(&directory)
            .env("RUSTFLAGS", format!("{FLAGS} {}", self.more_flags))
            .env_remove("CARGO")
            .status()
            .map_err(|error| format!("cargo build: {error}"))?;
        if status.success() {
            Ok(directory.join(host).join(self.folder))
        } else {
            Err(format!("the fuzz targets do not build ({status})"))
        }
    }

    /// Returns the host triple of the toolchain, if it is installed.
    fn host(&self) -> Option<String> {
        let arguments: Vec<_> = self.toolchain.into_iter().chain(["-vV"]).collect();
        let text = String::from_utf8(output("rustc", &arguments)?).ok()?;
        text.lines().find_map(|line| line.strip_prefix("host: ")).map(str::to_owned)
    }
}

/// Returns the names of the fuzz targets, one for each file in `fuzz/fuzz_targets`.
fn targets() -> Result<Vec<String>, String> {
    let directory = repository().join("fuzz/fuzz_targets");
    let entries = fs::read_dir(&directory).map_err(|e| format!("{}: {e}", directory.display()))?;
    let mut names: Vec<String> = entries
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .filter_map(|name| name.strip_suffix(".rs").map(str::to_owned))
        .collect();
    names.sort();
    Ok(names)
}

fn fuzz(target: &str, binary: &Path, seconds: u32) -> TaskResult {
    let corpus = target_directory().join("fuzz/corpus").join(target);
    let artifacts = repository().join("fuzz/artifacts").join(target);
    for directory in [&corpus, &artifacts] {
        fs::create_dir_all(directory).map_err(|e| format!("{}: {e}", directory.display()))?;
    }
    for (name, bytes) in seeds(target) {
        let path = corpus.join(name);
        fs::write(&path, bytes).map_err(|e| format!("{}: {e}", path.display()))?;
    }
    println!("$ {target} for {seconds} s");
    let result = Command::new(binary)
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-max_len={INPUT_SIZE_BYTES_MAX}"))
        .arg(format!("-rss_limit_mb={MEMORY_MEBIBYTES_MAX}"))
        .arg(format!("-artifact_prefix={}/", artifacts.display()))
        .arg(&corpus)
        .output()
        .map_err(|error| format!("{}: {error}", binary.display()))?;
    let log = String::from_utf8_lossy(&result.stderr);
    if !result.status.success() {
        return Err(format!("fuzz target {target} failed ({}):\n{log}", result.status));
    }
    println!("{target}: {}", log.lines().last().unwrap_or("no output"));
    Ok(())
}

/// Returns the initial inputs of a target, made from the golden vectors.
fn seeds(target: &str) -> Vec<(String, Vec<u8>)> {
    match target {
        "decode" => vectors::all_bytes(),
        "peer_message" => peer_seeds(),
        _ => Vec::new(),
    }
}

/// Returns inputs for each kind of node: one for each vector, and one with all of them. The byte
/// before a frame selects slot 1 as the sender and a delay of some milliseconds.
fn peer_seeds() -> Vec<(String, Vec<u8>)> {
    const SENDER_AND_DELAY: u8 = 3;
    let cases = vectors::all_peer_bytes();
    let mut seeds = Vec::new();
    for node_kind in 0..3 {
        let mut all = vec![node_kind];
        for (id, bytes) in &cases {
            seeds.push((
                format!("{id}-{node_kind}"),
                [&[node_kind, SENDER_AND_DELAY], &bytes[..]].concat(),
            ));
            // The list also has two hellos, which are not frames.
            if !id.ends_with("-hello") {
                all.push(SENDER_AND_DELAY);
                all.extend_from_slice(bytes);
            }
        }
        seeds.push((format!("all-{node_kind}"), all));
    }
    seeds
}
