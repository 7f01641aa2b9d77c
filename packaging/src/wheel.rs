//! Makes the wheel `ticketing-server`, from which pip puts both programs into an environment's
//! scripts directory. It has no Python code.

use crate::Result;
use crate::archive::{DATA, PROGRAM, Tree};
use crate::binaries::Programs;
use crate::checksums::write_file;
use crate::documents::Documents;
use crate::release::{DESCRIPTION, LICENCE, Release, SUMMARY};
use crate::target::Target;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use std::fmt::Write;
use std::path::Path;

/// The tags for any Python.
const INTERPRETER: &str = "py3-none";
/// The kinds of pre-release, as Cargo and as Python write them.
const STAGES: [(&str, &str); 3] = [("alpha.", "a"), ("beta.", "b"), ("rc.", "rc")];

pub(crate) fn make(
    release: &Release,
    target: &Target,
    programs: &Programs,
    documents: &Documents,
    folder: &Path,
) -> Result {
    let version = python_version(&release.project.version)?;
    let stem = format!("ticketing_server-{version}");
    // It sorts last, where the format recommends it.
    let information = format!("{stem}.dist-info");
    let mut tree = Tree::default();
    for (name, content) in programs.files(target) {
        tree.add(&format!("{stem}.data/scripts/{name}"), PROGRAM, content);
    }
    for (name, content) in &documents.licences {
        tree.add(&format!("{information}/licenses/{name}"), DATA, content.clone());
    }
    tree.add(&format!("{information}/METADATA"), DATA, metadata(release, &version, documents)?);
    tree.add(&format!("{information}/WHEEL"), DATA, format_of(target));
    let path = format!("{information}/RECORD");
    tree.add(&path, DATA, record(&tree, &path));
    let name = format!("{stem}-{INTERPRETER}-{}.whl", target.wheel_tags.join("."));
    write_file(folder, &name, &tree.zip(&release.time, programs.compression)?)
}

fn python_version(version: &str) -> Result<String> {
    let Some((numbers, stage)) = version.split_once('-') else { return Ok(version.to_owned()) };
    let written = STAGES.iter().find_map(|(cargo, python)| {
        let count: u32 = stage.strip_prefix(cargo)?.parse().ok()?;
        Some(format!("{numbers}{python}{count}"))
    });
    written.ok_or_else(|| {
        format!("Python has no version {version}; end it with -alpha.N, -beta.N or -rc.N")
    })
}

fn metadata(release: &Release, version: &str, documents: &Documents) -> Result<Vec<u8>> {
    let mut text = format!(
        "Metadata-Version: 2.4\n\
         Name: ticketing-server\n\
         Version: {version}\n\
         Summary: {SUMMARY}\n\
         Author: {}\n\
         Project-URL: Repository, {}\n\
         Classifier: Topic :: System :: Distributed Computing\n\
         Description-Content-Type: text/markdown\n\
         License-Expression: {LICENCE}\n",
        release.project.authors, release.project.repository
    );
    for (name, _) in &documents.licences {
        writeln!(text, "License-File: {name}").expect("a string grows");
    }
    Ok([text.as_bytes(), b"\n", &release.file(DESCRIPTION)?].concat())
}

fn format_of(target: &Target) -> String {
    let mut text =
        "Wheel-Version: 1.0\nGenerator: ticketing-dist\nRoot-Is-Purelib: false\n".to_owned();
    for tag in target.wheel_tags {
        writeln!(text, "Tag: {INTERPRETER}-{tag}").expect("a string grows");
    }
    text
}

/// The list of all files with checksums and sizes. It names itself without them.
fn record(tree: &Tree, own_path: &str) -> String {
    let mut text = String::new();
    for (path, content) in tree.files() {
        let checksum = URL_SAFE_NO_PAD.encode(Sha256::digest(content));
        writeln!(text, "{path},sha256={checksum},{}", content.len()).expect("a string grows");
    }
    format!("{text}{own_path},,\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_written_as_python_does() {
        for (cargo, python) in
            [("1.2.3", "1.2.3"), ("1.0.0-rc.2", "1.0.0rc2"), ("1.0.0-alpha.10", "1.0.0a10")]
        {
            assert_eq!(python_version(cargo).as_deref(), Ok(python));
        }
        for version in ["1.0.0-nightly", "1.0.0-rc", "1.0.0-rc.x"] {
            assert!(python_version(version).is_err(), "{version}");
        }
    }

    #[test]
    fn the_record_has_checksums_in_the_alphabet_of_urls() {
        let mut tree = Tree::default();
        tree.add("a/empty", DATA, "");
        assert_eq!(
            record(&tree, "a/RECORD"),
            "a/empty,sha256=47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU,0\na/RECORD,,\n"
        );
    }
}
