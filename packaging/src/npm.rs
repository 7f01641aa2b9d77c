//! Makes the npm packages of the programs. None needs an install script.
//!
//! A registry gets one package for each platform, and `ticketing-server`, which depends on all of
//! them optionally. A package manager takes the one that fits. Without a registry, npm cannot write
//! the others into its lock file, and `npm ci` refuses that file. So the `ticketing-server` that is
//! installed from a file contains the programs, and has no dependencies.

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

/// Collects the programs of all platforms for the package that is installed from a file.
#[derive(Default)]
pub(crate) struct Packages {
    platforms: Vec<String>,
    files: Tree,
    compression: Compression,
}

impl Packages {
    /// Makes the package with the programs of one platform.
    pub(crate) fn add(
        &mut self,
        release: &Release,
        target: &Target,
        programs: &Programs,
        documents: &Documents,
        folder: &Path,
    ) -> Result {
        let (system, processor) = platform(target);
        let platform = format!("{system}-{processor}");
        let mut own = Tree::default();
        for (tree, root) in
            [(&mut own, "package"), (&mut self.files, &format!("package/platforms/{platform}"))]
        {
            for (name, content) in programs.files(target) {
                tree.add(&format!("{root}/bin/{name}"), PROGRAM, content);
            }
            for (name, content) in &documents.licences {
                tree.add(&format!("{root}/{name}"), DATA, content.clone());
            }
        }
        self.platforms.push(platform);
        self.compression = programs.compression;
        let name = package_name(target);
        let fields = json!({ "name": name, "os": [system], "cpu": [processor] });
        write(release, &name, fields, own, self.compression, folder)
    }

    /// Makes both forms of the package that users install. The one for a registry is the same
    /// whichever platforms are built.
    pub(crate) fn finish(self, release: &Release, folder: &Path) -> Result {
        let version = Value::from(release.project.version.as_str());
        let all = target::ALL.iter().map(|target| (package_name(target), version.clone()));
        let fields = json!({ "optionalDependencies": all.collect::<Map<_, _>>() });
        let (fields, tree) = with_launcher(release, fields, Tree::default())?;
        write(release, &format!("{NAME}-registry"), fields, tree, Compression::best(), folder)?;
        let fields = json!({ "platforms": self.platforms });
        let (fields, tree) = with_launcher(release, fields, self.files)?;
        write(release, NAME, fields, tree, self.compression, folder)
    }
}

/// Adds the scripts that start the programs.
fn with_launcher(release: &Release, mut fields: Value, mut tree: Tree) -> Result<(Value, Tree)> {
    for name in ["index.d.ts", "index.js", "run.js"] {
        tree.add(&format!("package/{name}"), DATA, release.file(&format!("{SOURCES}/{name}"))?);
    }
    for name in ["LICENSE-APACHE", "LICENSE-MIT"] {
        tree.add(&format!("package/{name}"), DATA, release.file(name)?);
    }
    for name in NAMES {
        let path = format!("bin/{name}.js");
        tree.add(&format!("package/{path}"), PROGRAM, release.file(&format!("{SOURCES}/{path}"))?);
        fields["bin"][name] = path.into();
    }
    fields["name"] = NAME.into();
    fields["type"] = "commonjs".into();
    fields["main"] = "index.js".into();
    fields["types"] = "index.d.ts".into();
    fields["engines"] = json!({ "node": ">=26" });
    Ok((fields, tree))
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

/// Adds what all packages have, and writes the file with this name and the version.
fn write(
    release: &Release,
    name: &str,
    mut fields: Value,
    mut tree: Tree,
    compression: Compression,
    folder: &Path,
) -> Result {
    let project = &release.project;
    // Otherwise Yarn keeps a package in an archive, from which no program can start.
    fields["preferUnplugged"] = true.into();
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
