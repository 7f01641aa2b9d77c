//! The platforms of published binaries.

use crate::process::{output, run};
use crate::{Result, step};
use std::path::Path;
use std::process::Command;

/// The remedy for a missing compiler.
pub(crate) const COMPILERS: &str =
    ".ci/install/packages.sh installs all compilers, and --target chooses other platforms";

/// An operating system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum System {
    Linux,
    Macos,
    Windows,
}

/// A platform. Each tool has its own name for it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Target {
    /// Name in Rust. Programs for musl are linked statically.
    pub(crate) triple: &'static str,
    pub(crate) system: System,
    /// Name of the processor in Linux and in compilers.
    pub(crate) processor: &'static str,
    /// Name of the processor in Debian and in container images.
    pub(crate) architecture: &'static str,
    /// The platform tags of its wheel, sorted. A static program runs with any C library.
    pub(crate) wheel_tags: &'static [&'static str],
}

/// All platforms of a release.
pub(crate) const ALL: [Target; 5] = [
    Target {
        triple: "x86_64-unknown-linux-musl",
        system: System::Linux,
        processor: "x86_64",
        architecture: "amd64",
        wheel_tags: &["manylinux2014_x86_64", "manylinux_2_17_x86_64", "musllinux_1_1_x86_64"],
    },
    Target {
        triple: "aarch64-unknown-linux-musl",
        system: System::Linux,
        processor: "aarch64",
        architecture: "arm64",
        wheel_tags: &["manylinux2014_aarch64", "manylinux_2_17_aarch64", "musllinux_1_1_aarch64"],
    },
    Target {
        triple: "aarch64-apple-darwin",
        system: System::Macos,
        processor: "aarch64",
        architecture: "arm64",
        wheel_tags: &["macosx_11_0_arm64"],
    },
    Target {
        triple: "x86_64-apple-darwin",
        system: System::Macos,
        processor: "x86_64",
        architecture: "amd64",
        wheel_tags: &["macosx_11_0_x86_64"],
    },
    Target {
        triple: "x86_64-pc-windows-gnu",
        system: System::Windows,
        processor: "x86_64",
        architecture: "amd64",
        wheel_tags: &["win_amd64"],
    },
];

impl System {
    /// Its name in the names of files.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Linux => "linux",
            Self::Macos => "macos",
            Self::Windows => "windows",
        }
    }

    /// The name of a program's file.
    pub(crate) fn program_file(self, name: &str) -> String {
        if self == Self::Windows { format!("{name}.exe") } else { name.to_owned() }
    }
}

impl Target {
    /// The platform with this name in Rust.
    pub(crate) fn named(triple: &str) -> Result<Self> {
        ALL.into_iter().find(|target| target.triple == triple).ok_or_else(|| {
            format!("the platforms are {}", ALL.map(|target| target.triple).join(", "))
        })
    }

    fn is_installed(&self) -> Result<bool> {
        let arguments = ["--print", "target-libdir", "--target", self.triple];
        Ok(Path::new(&output(Command::new("rustc").args(arguments))?).exists())
    }

    /// The C compiler, which also links. That for macOS is in `packaging/cross.toml`.
    pub(crate) fn compiler(&self) -> Option<String> {
        match self.system {
            System::Linux if self.processor == std::env::consts::ARCH => Some("cc".to_owned()),
            System::Linux => Some(format!("{}-linux-gnu-gcc", self.processor)),
            System::Macos => None,
            System::Windows => Some(format!("{}-w64-mingw32-gcc", self.processor)),
        }
    }

    /// Installs the Rust target if it is missing, and fails if the C compiler is.
    pub(crate) fn prepare(&self) -> Result {
        let triple = self.triple;
        if let Some(compiler) = self.compiler() {
            output(Command::new(compiler).arg("--version"))
                .map_err(|error| format!("{triple} needs a C compiler: {error}; {COMPILERS}"))?;
        }
        if !self.is_installed()? {
            step(&format!("installing the Rust target {triple}"));
            run(Command::new("rustup").args(["target", "add", triple]))
                .map_err(|error| format!("the Rust target {triple} is missing: {error}"))?;
        }
        Ok(())
    }
}

/// The first platform, and the others whose Rust target is installed.
pub(crate) fn default() -> Result<Vec<Target>> {
    let [first, others @ ..] = ALL;
    let mut found = vec![first];
    for target in others {
        if target.is_installed()? {
            found.push(target);
        } else {
            step(&format!("left out: {0}; `rustup target add {0}` adds it", target.triple));
        }
    }
    Ok(found)
}
