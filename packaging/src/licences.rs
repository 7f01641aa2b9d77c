//! Collects the licence texts that must accompany the programs: those of the linked packages and of
//! Rust's standard library.

use crate::Result;
use crate::dependencies::Dependency;
use crate::process::output;
use crate::release::Release;
use crate::target::{System, Target};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::process::Command;

/// Names of licence files begin with one of these, in any case.
const FILE_NAMES: [&str; 6] = ["copying", "copyright", "licence", "license", "notice", "unlicense"];
/// Deeper folders contain tests and generated files.
const FOLDER_DEPTH_MAX: usize = 4;
const INTRODUCTION: &str = "\
The programs of Ticketing contain the packages below. Each licence text appears once, below the
names of its packages. The notices of Rust's standard library are in a separate file.
";
const RULE: &str =
    "\n--------------------------------------------------------------------------------\n";

/// The texts of all linked packages in one file, each text once.
pub(crate) fn third_party(
    release: &Release,
    target: &Target,
    dependencies: &[Dependency],
) -> Result<String> {
    let mut packages_by_text: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for package in dependencies.iter().filter(|package| package.checksum.is_some()) {
        let name = format!("{} {} ({})", package.name, package.version, package.licence);
        for text in texts(release, package)? {
            let packages = packages_by_text.entry(text).or_default();
            if packages.last() != Some(&name) {
                packages.push(name.clone());
            }
        }
    }
    if let Some((name, text)) = c_runtime(release, target)? {
        packages_by_text.entry(tidy(&text)).or_default().push(name.to_owned());
    }
    let mut sections: Vec<_> = packages_by_text.into_iter().collect();
    sections.sort_by(|(_, a), (_, b)| a.cmp(b));
    let mut file = INTRODUCTION.to_owned();
    for (text, packages) in sections {
        write!(file, "{RULE}{}{RULE}\n{text}", packages.join("\n")).expect("a string grows");
    }
    Ok(file)
}

/// Name and licence of what the programs contain of a C library. macOS has its own.
fn c_runtime(release: &Release, target: &Target) -> Result<Option<(&'static str, Vec<u8>)>> {
    let (name, file) = match target.system {
        System::Linux => ("musl, the C library (MIT)", "musl.txt"),
        System::Macos => return Ok(None),
        System::Windows => ("the runtime of MinGW-w64 (ZPL-2.1 and others)", "mingw-w64.txt"),
    };
    Ok(Some((name, release.file(&format!("packaging/licences/{file}"))?)))
}

/// The notices that Rust ships for its standard library.
pub(crate) fn standard_library() -> Result<Vec<u8>> {
    let root = output(Command::new("rustc").args(["--print", "sysroot"]))?;
    let path = Path::new(&root).join("share/doc/rust/COPYRIGHT-library.html");
    fs::read(&path).map_err(|error| {
        format!("{}: {error}; install Rust with rustup, which brings this file", path.display())
    })
}

fn texts(release: &Release, package: &Dependency) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    collect(&package.sources, FOLDER_DEPTH_MAX, &mut texts)
        .map_err(|error| format!("{}: {error}", package.sources.display()))?;
    if !texts.is_empty() {
        return Ok(texts);
    }
    if package.licence.contains("Apache-2.0") {
        // Some packages leave out the text, which is always the same.
        return Ok(vec![tidy(&release.file("LICENSE-APACHE")?)]);
    }
    Err(format!(
        "{} {} ({}) has no licence text; add the text to packaging/licences, and read it in \
         packaging/src/licences.rs",
        package.name, package.version, package.licence
    ))
}

fn collect(folder: &Path, depth: usize, texts: &mut Vec<String>) -> std::io::Result<()> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        paths.push(entry?.path());
    }
    paths.sort();
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        if path.is_dir() {
            if depth > 0 {
                collect(&path, depth - 1, texts)?;
            }
        } else if FILE_NAMES.iter().any(|start| name.starts_with(start)) && !name.ends_with(".rs") {
            texts.push(tidy(&fs::read(&path)?));
        }
    }
    Ok(())
}

/// Removes differences in line ends and surrounding space, so that equal texts compare equal.
fn tidy(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    let lines: Vec<_> = text.lines().map(str::trim_end).collect();
    format!("{}\n", lines.join("\n").trim_matches('\n'))
}
