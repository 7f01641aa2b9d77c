//! The Debian package: both programs, the service, and its settings.

use crate::Result;
use crate::archive::{DATA, PROGRAM, Tree, gzip, gzip_with};
use crate::binaries::Programs;
use crate::checksums::write_file;
use crate::documents::Documents;
use crate::release::Release;
use crate::target::Target;
use base16ct::lower::encode_string as hex;
use clap_complete::Shell;
use md5::{Digest, Md5};
use std::fmt::Write;
use std::path::Path;

const NAME: &str = "ticketing-server";
/// A configuration file: an upgrade keeps the administrator's changes.
const SETTINGS: &str = "etc/ticketing/server.env";
/// The file may contain tokens. `postinst` gives it to the server's group.
const SETTINGS_MODE: u32 = 0o640;
const SCRIPTS: [&str; 3] = ["postinst", "postrm", "prerm"];
const DOCUMENTS: &str = "usr/share/doc/ticketing-server";

pub(crate) fn make(
    release: &Release,
    target: &Target,
    programs: &Programs,
    documents: &Documents,
    folder: &Path,
) -> Result {
    let files = files(release, programs, documents)?;
    let control = control(release, target, &files)?;
    let mut package = ar::Builder::new(Vec::new());
    for (name, content) in [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", gzip(&control.pack(release.time_seconds)?)?),
        ("data.tar.gz", gzip_with(&files.pack(release.time_seconds)?, programs.compression)?),
    ] {
        let mut header = ar::Header::new(name.into(), content.len() as u64);
        header.set_mode(0o100_644);
        header.set_mtime(release.time_seconds);
        package
            .append(&header, content.as_slice())
            .map_err(|error| format!("Debian package: {name}: {error}"))?;
    }
    let bytes = package.into_inner().map_err(|error| format!("Debian package: {error}"))?;
    let version = version(release);
    write_file(folder, &format!("{NAME}_{version}_{}.deb", target.architecture), &bytes)
}

fn files(release: &Release, programs: &Programs, documents: &Documents) -> Result<Tree> {
    let mut tree = Tree::default();
    tree.add("usr/bin/ticketing-server", PROGRAM, programs.server.clone());
    tree.add("usr/bin/ticketing", PROGRAM, programs.command_line.clone());
    let service = release.file("packaging/ticketing-server.service")?;
    tree.add("usr/lib/systemd/system/ticketing-server.service", DATA, service);
    // If a release changes this file, even a comment, dpkg stops each upgrade to ask whoever has
    // edited theirs.
    tree.add(SETTINGS, SETTINGS_MODE, release.file("packaging/debian/server.env")?);
    for (name, page) in &documents.manuals {
        tree.add(&format!("usr/share/man/man1/{name}.gz"), DATA, gzip(page)?);
    }
    for completion in &documents.completions {
        let place = match completion.shell {
            Shell::Fish => "fish/vendor_completions.d",
            Shell::Zsh => "zsh/vendor-completions",
            _ => "bash-completion/completions",
        };
        let path = format!("usr/share/{place}/{}", completion.file_name);
        tree.add(&path, DATA, completion.script.clone());
    }
    for (name, content) in &documents.monitoring {
        tree.add(&format!("usr/share/{NAME}/monitoring/{name}"), DATA, content.clone());
    }
    for (name, content) in &documents.licences {
        tree.add(&format!("{DOCUMENTS}/{name}.gz"), DATA, gzip(content)?);
    }
    tree.add(&format!("{DOCUMENTS}/copyright"), DATA, copyright(release)?);
    tree.add(&format!("{DOCUMENTS}/changelog.gz"), DATA, gzip(changelog(release).as_bytes())?);
    let overrides = release.file("packaging/debian/lintian-overrides")?;
    tree.add("usr/share/lintian/overrides/ticketing-server", DATA, overrides);
    Ok(tree)
}

fn control(release: &Release, target: &Target, files: &Tree) -> Result<Tree> {
    let mut tree = Tree::default();
    let size_bytes: usize = files.files().map(|(_, content)| content.len()).sum();
    let project = &release.project;
    let fields = format!(
        "Package: {NAME}\n\
         Version: {}\n\
         Architecture: {}\n\
         Maintainer: {}\n\
         Installed-Size: {}\n\
         Depends: adduser\n\
         Section: net\n\
         Priority: optional\n\
         Homepage: {}\n\
         Description: dedicated lock server\n \
         Ticketing grants locks on keys in the order of the requests, with leases and\n \
         fencing tokens. It runs alone or as a cluster of three or five\n \
         nodes. This package contains the server and the command line `ticketing`.\n \
         Installing it does not start the server.\n",
        version(release),
        target.architecture,
        maintainer(release),
        size_bytes.div_ceil(1024),
        project.repository,
    );
    tree.add("control", DATA, fields);
    tree.add("conffiles", DATA, format!("/{SETTINGS}\n"));
    let mut sums = String::new();
    for (path, content) in files.files().filter(|(path, _)| *path != SETTINGS) {
        writeln!(sums, "{}  {path}", hex(&Md5::digest(content))).expect("a string grows");
    }
    tree.add("md5sums", DATA, sums);
    for script in SCRIPTS {
        tree.add(script, PROGRAM, release.file(&format!("packaging/debian/{script}"))?);
    }
    Ok(tree)
}

/// Debian sorts `1.0.0~rc.1` before `1.0.0`, and `1.0.0-rc.1` after it.
fn version(release: &Release) -> String {
    release.project.version.replace('-', "~")
}

fn maintainer(release: &Release) -> String {
    format!("{} <{}>", release.project.authors, release.project.security_contact)
}

/// Debian's tools require a changelog in this format. It points to the project's own.
fn changelog(release: &Release) -> String {
    let version = version(release);
    format!(
        "{NAME} ({version}) stable; urgency=medium\n\n  \
         * Release {version}: see CHANGELOG.md at {}.\n\n -- {}  {}\n",
        release.project.repository,
        maintainer(release),
        release.mail_time
    )
}

fn copyright(release: &Release) -> Result<String> {
    let mit = String::from_utf8_lossy(&release.file("LICENSE-MIT")?).into_owned();
    Ok(format!(
        "Ticketing, {}\n\n\
         Licensed under the Apache License, Version 2.0, whose text is in\n\
         /usr/share/common-licenses/Apache-2.0, or the MIT licence below, at your choice.\n\
         The programs contain libraries with licences of their own. Their texts are in\n\
         THIRD-PARTY.txt.gz and RUST-STANDARD-LIBRARY.html.gz in this folder.\n\n{mit}",
        release.project.repository
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pre_release_has_a_tilde() {
        let mut release = Release::read().expect("a commit");
        release.project.version = "0.1.2-rc.1".into();
        let tree = control(&release, &crate::target::ALL[0], &Tree::default()).expect("made");
        let (_, fields) = tree.files().find(|(path, _)| *path == "control").expect("a file");
        assert!(String::from_utf8_lossy(fields).contains("\nVersion: 0.1.2~rc.1\n"));
        assert!(changelog(&release).starts_with("ticketing-server (0.1.2~rc.1) "));
    }
}
