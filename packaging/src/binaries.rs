//! Builds the two programs.

use crate::process::run;
use crate::release::Release;
use crate::target::{COMPILERS, System, Target};
use crate::{Result, step};
use flate2::Compression;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The server and the command line.
pub(crate) const NAMES: [&str; 2] = ["ticketing-server", "ticketing"];
/// Cargo profile of published programs.
pub(crate) const PUBLISHED_PROFILE: &str = "release";
/// A larger server probably has an unwanted dependency. It includes the symbols for backtraces.
const SERVER_SIZE_BYTES_MAX: usize = 15_000_000;
/// The tags of the wheels name the same version.
const OLDEST_MACOS: &str = "11.0";
/// Since glibc 2.38, the headers add the prefix `__isoc23_` to these functions, which AWS-LC calls.
/// The versions with the prefix only differ in accepting binary numbers.
const RENAMED_BY_GLIBC: [&str; 2] = ["sscanf", "strtol"];
/// Separates the words in `CARGO_ENCODED_RUSTFLAGS`.
const FLAG_SEPARATOR: &str = "\x1f";

/// The contents of both binaries.
pub(crate) struct Programs {
    pub(crate) server: Vec<u8>,
    pub(crate) command_line: Vec<u8>,
    /// For the archives that contain them. Those for tests are large, and nothing downloads them.
    pub(crate) compression: Compression,
}

impl Programs {
    pub(crate) fn build(
        release: &Release,
        target: &Target,
        profile: &str,
        target_directory: &Path,
    ) -> Result<Self> {
        run(cargo(release, target, profile)?.arg("--target-dir").arg(target_directory))
            .map_err(|error| format!("{error}; {COMPILERS}"))?;
        // Cargo puts the `dev` profile into the folder `debug`.
        let folder = if profile == "dev" { "debug" } else { profile };
        let programs =
            Self::read(target, &target_directory.join(target.triple).join(folder), profile)?;
        let size = programs.server.len();
        step(&format!(
            "ticketing-server: {size} bytes, ticketing: {} bytes",
            programs.command_line.len()
        ));
        if profile == PUBLISHED_PROFILE && size > SERVER_SIZE_BYTES_MAX {
            return Err(format!(
                "ticketing-server has {size} bytes, the limit is {SERVER_SIZE_BYTES_MAX}; \
                 `cargo bloat` shows which dependency takes the room"
            ));
        }
        Ok(programs)
    }

    /// Reads programs that are built already.
    pub(crate) fn read(target: &Target, folder: &Path, profile: &str) -> Result<Self> {
        let [server, command_line] = NAMES.map(|name| {
            let path = folder.join(target.system.program_file(name));
            fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))
        });
        let compression =
            if profile == PUBLISHED_PROFILE { Compression::best() } else { Compression::fast() };
        Ok(Self { server: server?, command_line: command_line?, compression })
    }

    /// Both programs, with the names of their files.
    pub(crate) fn files(&self, target: &Target) -> impl Iterator<Item = (String, &[u8])> {
        let names = NAMES.map(|name| target.system.program_file(name));
        names.into_iter().zip([self.server.as_slice(), &self.command_line])
    }
}

fn cargo(release: &Release, target: &Target, profile: &str) -> Result<Command> {
    // Panic messages contain source paths. Replace those of the build machine.
    let mut flags = vec![
        format!("--remap-path-prefix={}=/cargo", cargo_home()?.display()),
        format!("--remap-path-prefix={}=/source", release.root.display()),
    ];
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["build", "--locked", "--profile", profile, "--target", target.triple]);
    command.args(["--package", "ticketing-server", "--package", "ticketing-cli"]);
    command.current_dir(&release.root).env("SOURCE_COMMIT", &release.commit);
    // Cargo sets these for the running package. Build scripts that read them would run again.
    for (name, _) in std::env::vars_os() {
        let name = name.to_string_lossy();
        if name.starts_with("CARGO_MANIFEST_") || name.starts_with("CARGO_PKG_") {
            command.env_remove(&*name);
        }
    }
    match target.system {
        System::Linux => use_gcc(&mut command, &mut flags, target),
        System::Macos => {
            if cfg!(target_os = "linux") {
                command.args(["--config", "packaging/cross.toml"]);
            }
            command.env("MACOSX_DEPLOYMENT_TARGET", OLDEST_MACOS);
        }
        // The linker would write the time into the program.
        System::Windows => flags.push("-Clink-arg=-Wl,--no-insert-timestamp".to_owned()),
    }
    command.env("CARGO_ENCODED_RUSTFLAGS", flags.join(FLAG_SEPARATOR));
    Ok(command)
}

/// Chooses the C compiler, which also links. `ring` and AWS-LC contain C code.
///
/// Rust comes with musl but not with its headers, so that code is compiled with those of glibc.
/// They must not make it call functions that musl does not have.
fn use_gcc(command: &mut Command, flags: &mut Vec<String>, target: &Target) {
    let compiler = target.compiler().expect("Linux has one");
    let name = target.triple.replace('-', "_");
    command.env(format!("CARGO_TARGET_{}_LINKER", name.to_uppercase()), &compiler);
    command.env(format!("CC_{name}"), &compiler);

    command.env(format!("CFLAGS_{name}"), "-U_FORTIFY_SOURCE");
    flags.extend(RENAMED_BY_GLIBC.map(|function| {
        format!("-Clink-arg=-Wl,--undefined={function},--defsym=__isoc23_{function}={function}")
    }));
}

fn cargo_home() -> Result<PathBuf> {
    let home = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let path = home("CARGO_HOME").or_else(|| home("HOME").map(|home| home.join(".cargo")));
    path.ok_or_else(|| "neither CARGO_HOME nor HOME is set; set one of them".to_owned())
}
