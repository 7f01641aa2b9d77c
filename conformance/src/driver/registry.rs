//! Reads `drivers.txt`, the list of clients and their drivers.

use crate::limits::BUILD_LIMIT;
use crate::process::shell;
use std::path::{Path, PathBuf};

/// Exit status of a build if the language's toolchain is missing.
const STATUS_NO_TOOLCHAIN: i32 = 77;

/// A client and its driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Language {
    /// The name for `--language`.
    pub name: String,
    /// The command that builds the driver. It exits with 77 if the toolchain is missing.
    pub build: String,
    /// The command that starts the driver.
    pub run: String,
    /// The working directory of both commands.
    pub directory: PathBuf,
    /// The README with the client's examples.
    pub readme: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Built {
    Yes,
    /// Contains the last output.
    Failed(String),
    /// Contains the build's output.
    NoToolchain(String),
}

/// Parses the list. `root` is the repository.
///
/// # Errors
/// Names the line that is not `language, build command, run command`.
pub(crate) fn parse(text: &str, root: &Path) -> Result<Vec<Language>, String> {
    let mut languages = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if line.trim().is_empty() || line.starts_with('#') {
            continue;
        }
        let words: Vec<&str> = line.split('\t').collect();
        let [name, build, run] = words[..] else {
            return Err(format!(
                "drivers.txt line {}: write language, build command and run command with tabs \
                 between",
                index + 1
            ));
        };
        languages.push(Language {
            name: name.to_owned(),
            build: build.to_owned(),
            run: run.to_owned(),
            directory: directory(root, name),
            readme: readme(root, name),
        });
    }
    Ok(languages)
}

/// Returns the client that a driver calls. A name with a dash, such as `python-blocking`, is
/// another mode of the client before the dash.
pub(crate) fn client_of(driver: &str) -> &str {
    driver.split_once('-').map_or(driver, |(client, _)| client)
}

/// Tells whether `names` contains this driver or its client, which stands for all its modes.
pub(crate) fn is_among(driver: &str, names: &[impl AsRef<str>]) -> bool {
    names.iter().any(|name| [driver, client_of(driver)].contains(&name.as_ref()))
}

/// The Rust client is in the workspace, all others are in `clients/`.
fn directory(root: &Path, language: &str) -> PathBuf {
    let folder = client_of(language);
    if folder == "rust" { root.to_owned() } else { root.join("clients").join(folder) }
}

fn readme(root: &Path, language: &str) -> PathBuf {
    let directory = directory(root, language);
    let directory = if directory == root { root.join("crates/client") } else { directory };
    directory.join("README.md")
}

impl Language {
    /// Tells whether this is the first client in its directory.
    pub(crate) fn is_first(&self) -> bool {
        !self.name.contains('-')
    }

    pub(crate) async fn build(&self) -> Built {
        match shell::run(&self.build, &self.directory, &[], BUILD_LIMIT).await {
            Err(error) => Built::Failed(error),
            Ok(ended) => match ended.status.code() {
                Some(0) => Built::Yes,
                Some(STATUS_NO_TOOLCHAIN) => Built::NoToolchain(ended.said),
                _ => Built::Failed(format!("{}: {}", ended.status, ended.said)),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn languages_have_their_directories() {
        let languages = parse("# c\nrust\tb\tr\n\ngo\tb 2\tr 2\ngo-x\tb\tr\n", Path::new("/repo"))
            .expect("good");
        assert_eq!(languages.len(), 3);
        assert_eq!(languages[0].directory, Path::new("/repo"));
        assert_eq!(languages[0].readme, Path::new("/repo/crates/client/README.md"));
        assert_eq!(languages[1].directory, Path::new("/repo/clients/go"));
        assert_eq!(languages[1].build, "b 2");
        assert_eq!(languages[2].directory, Path::new("/repo/clients/go"));
    }

    #[test]
    fn a_client_stands_for_its_modes_but_a_mode_only_for_itself() {
        assert!(is_among("c-blocking", &["c"]) && is_among("c-blocking", &["c-blocking"]));
        assert!(!is_among("c", &["c-blocking"]) && !is_among("cpp", &["c"]));
    }

    #[test]
    fn an_error_names_the_line() {
        let error = parse("rust\tb\tr\ngo b r\n", Path::new("/repo")).expect_err("bad");
        assert!(error.contains("line 2"), "{error}");
    }

    #[tokio::test]
    async fn a_missing_toolchain_is_not_a_failed_build() {
        let language = |build: &str| Language {
            name: "x".into(),
            build: build.into(),
            run: String::new(),
            directory: PathBuf::from("."),
            readme: PathBuf::new(),
        };
        assert_eq!(language("true").build().await, Built::Yes);
        assert_eq!(
            language("echo no gcc; exit 77").build().await,
            Built::NoToolchain("no gcc".into())
        );
        assert!(matches!(language("exit 2").build().await, Built::Failed(_)));
    }
}
