//! The platforms of published binaries.

use crate::process::output;
use crate::{Result, step};
use std::path::Path;
use std::process::Command;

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
}

/// The platforms whose Rust target is installed. The first is required.
pub(crate) fn installed() -> Result<Vec<Target>> {
    let mut found = Vec::new();
    for target in ALL {
        let remedy = format!("`rustup target add {}` installs it", target.triple);
        if target.is_installed()? {
            found.push(target);
        } else if found.is_empty() {
            return Err(format!("the Rust target {} is missing; {remedy}", target.triple));
        } else {
            step(&format!("left out: {}, whose Rust target is missing; {remedy}", target.triple));
        }
    }
    Ok(found)
}
