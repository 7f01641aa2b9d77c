//! Makes the npm packages of the programs: one for each platform, and `ticketing-server`, which
//! depends on all of them optionally. A package manager takes the one that fits, so no install
//! script is needed.

use crate::Result;
use crate::archive::{DATA, PROGRAM, Tree, gzip_with};
use crate::binaries::{NAMES, Programs};
use crate::checksums::write_file;
use crate::documents::Documents;
use crate::release::{DESCRIPTION, LICENCE, Release, SUMMARY};
use crate::target::{self, System, Target};
use flate2::Compression;
use serde_json::{Map, Value, json};
use std::path::Path;

const NAME: &str = "ticketing-server";
/// The sources of the package that users install.
const SOURCES: &str = "packaging/npm/server";

/// Makes the package with the programs of one platform.
pub(crate) fn make(
    release: &Release,
    target: &Target,
    programs: &Programs,
    documents: &Documents,
    folder: &Path,
) -> Result {
    let mut tree = Tree::default();
    for (name, content) in programs.files(target) {
        tree.add(&format!("package/bin/{name}"), PROGRAM, content);
    }
    for (name, content) in &documents.licences {
        tree.add(&format!("package/{name}"), DATA, content.clone());
    }
    let (system, processor) = platform(target);
    // Yarn keeps other packages in archives, from which no program can start.
    let fields = json!({ "os": [system], "cpu": [processor], "preferUnplugged": true });
    write(release, &package_name(target), fields, tree, programs.compression, folder)
}

/// Makes the package that users install. It is the same whichever platforms are built.
pub(crate) fn make_launcher(release: &Release, folder: &Path) -> Result {
    let mut tree = Tree::default();
    for name in ["index.d.ts", "index.js", "run.js"] {
        tree.add(&format!("package/{name}"), DATA, release.file(&format!("{SOURCES}/{name}"))?);
    }
    for name in ["LICENSE-APACHE", "LICENSE-MIT"] {
        tree.add(&format!("package/{name}"), DATA, release.file(name)?);
    }
    let mut commands = Map::new();
    for name in NAMES {
        let path = format!("bin/{name}.js");
        tree.add(&format!("package/{path}"), PROGRAM, release.file(&format!("{SOURCES}/{path}"))?);
        commands.insert(name.to_owned(), path.into());
    }
    let version = Value::from(release.project.version.as_str());
    let platforms = target::ALL.iter().map(|target| (package_name(target), version.clone()));
    let fields = json!({
        "type": "commonjs",
        "main": "index.js",
        "types": "index.d.ts",
        "bin": commands,
        "engines": { "node": ">=18" },
        "optionalDependencies": platforms.collect::<Map<_, _>>(),
    });
    write(release, NAME, fields, tree, Compression::best(), folder)
}

/// `process.platform` and `process.arch` of Node.js.
fn platform(target: &Target) -> (&'static str, &'static str) {
    let system = match target.system {
        System::Linux => "linux",
        System::Macos => "darwin",
        System::Windows => "win32",
    };
    (system, if target.architecture == "amd64" { "x64" } else { target.architecture })
}

fn package_name(target: &Target) -> String {
    let (system, processor) = platform(target);
    format!("{NAME}-{system}-{processor}")
}

/// Adds what all packages have, and writes the file.
fn write(
    release: &Release,
    name: &str,
    mut fields: Value,
    mut tree: Tree,
    compression: Compression,
    folder: &Path,
) -> Result {
    let project = &release.project;
    fields["name"] = name.into();
    fields["version"] = project.version.as_str().into();
    fields["description"] = SUMMARY.into();
    fields["license"] = LICENCE.into();
    fields["author"] = project.authors.as_str().into();
    fields["homepage"] = project.repository.as_str().into();
    fields["repository"] =
        json!({ "type": "git", "url": format!("git+{}.git", project.repository) });
    tree.add("package/package.json", DATA, format!("{fields:#}\n"));
    tree.add("package/README.md", DATA, release.file(DESCRIPTION)?);
    // npm's own archives have no entries for folders.
    let archive = gzip_with(&tree.without_folders().pack(release.time_seconds)?, compression)?;
    write_file(folder, &format!("{name}-{}.tgz", project.version), &archive)
}
