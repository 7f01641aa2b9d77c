//! `cargo xtask dist`: makes everything that a release publishes, in one folder.

mod archive;
mod binaries;
mod checksums;
mod clients;
mod debian;
mod dependencies;
mod documents;
mod image;
mod licences;
mod npm;
mod process;
mod release;
mod sbom;
mod tarball;
mod target;
mod wheel;

use binaries::Programs;
use clap::Parser;
use documents::Documents;
use image::Image;
use release::Release;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use target::{System, Target};

/// Makes everything that a release publishes, in target/packages.
///
/// These are Linux binaries with manual pages and completions, a Debian package, container images,
/// wheels and npm packages with the programs for Linux, macOS and Windows, every client's package,
/// bills of materials (SBOM), and checksums. The same commit gives the same files.
#[derive(Parser)]
#[command(name = "cargo xtask dist", max_term_width = 100)]
struct Arguments {
    /// Skip clients whose toolchain is not installed, instead of failing.
    #[arg(long)]
    allow_missing: bool,

    /// Skip the clients' packages.
    #[arg(long)]
    no_clients: bool,

    /// Cargo profile of the programs. Use another one than `release` for tests only.
    #[arg(long, value_name = "NAME", default_value = binaries::PUBLISHED_PROFILE)]
    profile: String,

    /// Only this platform; repeat it for several. The default is x86-64 Linux, and each whose
    /// Rust target is installed. rustup installs a target that is missing.
    #[arg(long = "target", value_name = "TRIPLE", value_parser = Target::named)]
    targets: Vec<Target>,

    /// Build the programs in this folder of the repository, so that other builds need not wait.
    #[arg(long, value_name = "FOLDER", default_value = "target")]
    target_dir: PathBuf,

    /// Pack the programs in FOLDER/TRIPLE instead of building them, such as signed ones.
    #[arg(long, value_name = "FOLDER", requires = "targets")]
    programs: Option<PathBuf>,
}

/// An error says what failed and how to fix it.
type Result<T = ()> = std::result::Result<T, String>;

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("dist: {message}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Result {
    let release = Release::read()?;
    if !release.is_clean()? {
        step("the work tree has uncommitted changes: use these packages for tests only");
    }
    let targets = targets(&arguments.targets)?;
    if arguments.programs.is_none() {
        targets.iter().try_for_each(Target::prepare)?;
    }
    let folder = release.root.join("target/packages");
    empty(&folder)?;
    let programs = |target: &Target| match &arguments.programs {
        Some(built) => Programs::read(target, &built.join(target.triple), &arguments.profile),
        None => {
            step(&format!("programs for {} (profile {})", target.triple, arguments.profile));
            let built = release.root.join(&arguments.target_dir);
            Programs::build(&release, target, &arguments.profile, &built)
        }
    };
    pack(&release, &targets, programs, &folder)?;
    if !arguments.no_clients {
        clients::pack(&release, &folder, arguments.allow_missing)?;
    }
    checksums::write(&folder)?;
    step(&format!("{} contains:", folder.display()));
    for (name, size) in checksums::files(&folder)? {
        println!("{size:>10}  {name}");
    }
    Ok(())
}

/// The platforms to pack, each once and in a fixed order.
fn targets(chosen: &[Target]) -> Result<Vec<Target>> {
    if chosen.is_empty() {
        return target::default();
    }
    let is_chosen = |target: &Target| chosen.iter().any(|one| one.triple == target.triple);
    Ok(target::ALL.into_iter().filter(is_chosen).collect())
}

/// Makes every package that contains the programs, and their bills of materials.
fn pack(
    release: &Release,
    targets: &[Target],
    programs: impl Fn(&Target) -> Result<Programs>,
    folder: &Path,
) -> Result {
    let (mut images, mut npm) = (Vec::new(), npm::Packages::default());
    for target in targets {
        let programs = programs(target)?;
        step(&format!("packages for {}", target.triple));
        let dependencies = dependencies::linked(release, target)?;
        let documents = Documents::make(release, target, &dependencies)?;
        wheel::make(release, target, &programs, &documents, folder)?;
        npm.add(release, target, &programs, &documents, folder)?;
        sbom::make(release, target, &dependencies, folder)?;
        if target.system == System::Linux {
            tarball::make(release, target, &programs, &documents, folder)?;
            debian::make(release, target, &programs, &documents, folder)?;
            let image = Image::make(release, target, &programs, &documents)?;
            image.write(release, folder)?;
            images.push(image);
        }
    }
    if !images.is_empty() {
        image::write_index(release, &images, folder)?;
    }
    npm.finish(release, folder)
}

/// Creates the folder, without the files of an earlier run.
fn empty(folder: &PathBuf) -> Result {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    }
    fs::create_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display()))
}

/// Prints a line of progress.
fn step(text: &str) {
    println!("dist: {text}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_commit_gives_the_same_files() {
        let release = Release::read().expect("a commit");
        let programs = |_: &Target| {
            Ok(Programs {
                server: b"server".to_vec(),
                command_line: b"ticketing".to_vec(),
                compression: flate2::Compression::best(),
            })
        };
        let made = || {
            let folder = tempfile::tempdir().expect("a folder");
            pack(&release, &target::ALL, programs, folder.path()).expect("packed");
            checksums::write(folder.path()).expect("written");
            fs::read_to_string(folder.path().join("SHA256SUMS")).expect("text")
        };
        let first = made();
        // A zip stores only even seconds.
        std::thread::sleep(std::time::Duration::from_millis(2100));
        assert_eq!(first, made());
        let count = |end: &str| first.lines().filter(|line| line.ends_with(end)).count();
        let kinds = [".whl", ".tgz", ".cdx.json", ".tar.gz", ".deb", ".tar", "-oci-index.tar"];
        assert_eq!(kinds.map(count), [5, 7, 5, 2, 2, 3, 1], "{first}");
    }
}
