//! Builds the server, and tells how a program was built.

use std::env::consts::ARCH;
use std::fs;
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The Cargo profile of published programs.
const PROFILE: &str = "release";
/// Cargo's folders for the profiles of this workspace, and their names.
const PROFILES: [(&str, &str); 4] =
    [(PROFILE, PROFILE), ("dist", "dist"), ("debug", "dev"), ("sim", "sim")];
/// Start of the symbol versions in a program that is linked with glibc.
const GLIBC_MARK: &[u8] = b"GLIBC_2.";
const NAME: &str = "ticketing-server";

/// Builds the server that a release contains, which is linked with musl.
pub(crate) fn build_published(root: &Path) -> io::Result<PathBuf> {
    let target = format!("{ARCH}-unknown-linux-musl");
    cargo(root, &["xtask", "dist", "--no-clients", "--target", &target])?;
    Ok(root.join("target").join(target).join(PROFILE).join(NAME))
}

/// Builds the server for this machine's own C library.
pub(crate) fn build_native(root: &Path) -> io::Result<PathBuf> {
    cargo(root, &["build", "--profile", PROFILE, "--package", NAME])?;
    // The server is in the same target directory as this program.
    let own = std::env::current_exe()?;
    let target = own.parent().and_then(Path::parent);
    let target = target.ok_or_else(|| Error::other("this program is not in a target directory"))?;
    Ok(target.join(PROFILE).join(NAME))
}

fn cargo(root: &Path, arguments: &[&str]) -> io::Result<()> {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // Standard output is for the report.
    if command.current_dir(root).args(arguments).stdout(io::stderr()).status()?.success() {
        return Ok(());
    }
    Err(Error::other("the server cannot be built; see the errors above, or use --server PATH"))
}

/// Returns the profile and the target of a server. The profile is that of Cargo's folder in which
/// the program lies, or else the `stated` one.
pub(crate) fn describe(program: &Path, stated: Option<&str>) -> io::Result<String> {
    let is_in = |folder: &str| program.parent().is_some_and(|parent| parent.ends_with(folder));
    let found = PROFILES.into_iter().find(|(folder, _)| is_in(folder)).map(|(_, name)| name);
    let profile = found.or(stated).unwrap_or("unknown");
    let contents = fs::read(program)?;
    if contents.starts_with(b"#!") {
        return Ok(format!("profile {profile}, started by a script"));
    }
    let has_glibc = contents.windows(GLIBC_MARK.len()).any(|bytes| bytes == GLIBC_MARK);
    let library = if has_glibc { "gnu" } else { "musl" };
    Ok(format!("profile {profile}, {ARCH}-unknown-linux-{library}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_has_no_target() {
        let script = tempfile::NamedTempFile::new().expect("a file");
        fs::write(&script, "#!/bin/sh\nexec ticketing-server\n").expect("written");
        let description = describe(script.path(), Some("release")).expect("read");
        assert_eq!(description, "profile release, started by a script");
    }

    #[test]
    fn the_profile_follows_from_the_folder_and_the_target_from_the_contents() {
        let target = tempfile::tempdir().expect("a directory");
        for (folder, contents, stated, profile, library) in [
            ("debug", "libc.so.6 GLIBC_2.34", Some("dist"), "dev", "gnu"),
            ("dist", "static", None, "dist", "musl"),
            ("copies", "static", Some("dist"), "dist", "musl"),
            ("not-dist", "GLIBC_2.2.5", None, "unknown", "gnu"),
        ] {
            let folder = target.path().join(folder);
            fs::create_dir(&folder).expect("created");
            fs::write(folder.join(NAME), contents).expect("written");
            let expected = format!("profile {profile}, {ARCH}-unknown-linux-{library}");
            assert_eq!(describe(&folder.join(NAME), stated).expect("read"), expected);
        }
    }
}
