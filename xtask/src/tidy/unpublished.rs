//! Finds advice to install one of our packages from a registry before it is published. Until then,
//! anyone can register its name, and the advice would run their code.

use super::{Source, at};
use std::path::Path;

/// This file contains such advice as test cases.
const SELF: &str = "xtask/src/tidy/unpublished.rs";
const PROJECT: &str = "packaging/project.toml";
/// The line of the project file that turns this rule off.
const PUBLISHED: &str = "published = \"yes\"";

/// Programs that fetch packages by name if one of the `VERBS` follows.
const MANAGERS: &[&str] = &[
    "apt", "apt-get", "brew", "bun", "bundle", "cargo", "conan", "conda", "deno", "dotnet", "gem",
    "go", "npm", "nuget", "pdm", "pip", "pip3", "pipenv", "pipx", "pnpm", "poetry", "uv", "vcpkg",
    "yarn",
];
const VERBS: &[&str] = &["add", "binstall", "dlx", "exec", "get", "i", "install", "tool"];
/// Commands that need no verb, and lines of a Gemfile or a C# project.
const FETCHERS: &[&str] =
    &["bunx", "npx", "pipx", "pnpx", "uvx", "Install-Package", "gem", "<PackageReference"];
/// Arguments that keep a command away from the registry.
const LOCAL: &[&str] =
    &["--git", "--local", "--no-index", "--no-install", "--path", "git:", "path:", "uninstall"];
/// How a document names a dependency for Maven or Gradle.
const COORDINATES: &[&str] = &[
    "<artifactId>ticketing",
    ":ticketing-client",
    ":ticketing-junit",
    ":ticketing-shedlock",
    ":ticketing-spring",
];

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let project = sources.iter().find(|source| source.path == PROJECT);
    if project.is_some_and(|project| project.text.lines().any(|line| line == PUBLISHED)) {
        return Vec::new();
    }

    let mut errors = Vec::new();
    for source in sources.iter().filter(|source| is_for_users(&source.path)) {
        let is_document = Path::new(&source.path).extension().is_some_and(|it| it == "md");
        let lacks_build_step = is_document && !source.text.contains("not published yet");
        let lines: Vec<_> = source.text.lines().collect();

        for (index, line) in lines.iter().enumerate() {
            if commands(line, lines.get(index + 1).copied()).iter().any(|it| fetches_ours(it)) {
                errors.push(at(
                    source,
                    index,
                    "anyone can register this name; install from a clone",
                ));
            } else if lacks_build_step && COORDINATES.iter().any(|it| line.contains(it)) {
                errors.push(at(source, index, "say \"not published yet\", and how to build it"));
            }
        }
    }
    errors
}

/// Leaves out the project's own scripts, which install the packages that they have just built, and
/// the steps of a release.
fn is_for_users(path: &str) -> bool {
    let is_script = [".ci/", "/scripts/", "packaging/try/"].iter().any(|it| path.contains(it));
    !is_script && path != SELF && path != "packaging/RELEASING.md"
}

/// Splits a line into the pieces that may be commands. A piece in backticks or before a backslash
/// continues on the next line.
fn commands(line: &str, next: Option<&str>) -> Vec<String> {
    let continues = line.replace("```", "").matches('`').count() % 2 == 1 || line.ends_with('\\');
    let rest = next.filter(|_| continues).and_then(|next| next.split('`').next());
    let whole = format!("{line} {}", rest.unwrap_or_default());
    whole.replace(" # ", ";").split(['`', '|', '&', ';']).map(str::to_owned).collect()
}

fn fetches_ours(command: &str) -> bool {
    // This option of pnpm names a package, but doesn't fetch it.
    let command = command.replace("--allow-build=\"", "--allow-build=");
    let is_separator = |each: char| each.is_whitespace() || "\"'\\,()".contains(each);
    let words: Vec<_> = command.split(is_separator).filter(|word| !word.is_empty()).collect();

    let arguments = (0..words.len()).find_map(|index| match &words[index..] {
        [manager, verb, rest @ ..] if MANAGERS.contains(manager) && VERBS.contains(verb) => {
            Some(rest)
        }
        [fetcher, rest @ ..] if FETCHERS.contains(fetcher) => Some(rest),
        _ => None,
    });
    arguments.is_some_and(|arguments| {
        arguments.iter().any(|it| may_be_ours(it)) && !arguments.iter().any(|it| LOCAL.contains(it))
    })
}

/// Whether an argument is one of our names, or a placeholder that a message fills with one.
fn may_be_ours(argument: &str) -> bool {
    let name = argument.trim_start_matches("npm:").trim_start_matches("--package=").to_lowercase();
    let variable = name.trim_start_matches(['$', '#']).strip_prefix('{');
    let is_placeholder = variable
        .is_some_and(|it| it.starts_with(|c: char| c.is_alphabetic() || "_}".contains(c)))
        || name == "%s";
    let is_ours =
        name.strip_prefix("ticketing").is_some_and(|it| !it.starts_with(char::is_alphabetic));
    let is_file = name.contains("@file:")
        || [".deb", ".gem", ".tgz", ".whl"].iter().any(|ending| name.ends_with(ending));
    // A Go module is named by its address. Any other name with a slash is a path or a git URL.
    let is_module = name.contains("/ticketing-client") && !name.starts_with(['.', '/', '$']);
    let is_bare = !name.contains('/') && (is_ours || is_placeholder);

    (is_bare || is_module) && !is_file
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(path: &str, text: &str, project: &str) -> usize {
        let source = |path: &str, text: &str| Source { path: path.into(), text: text.into() };
        check(&[source(path, text), source(PROJECT, project)]).len()
    }

    #[test]
    fn advice_by_name_is_refused_until_the_packages_are_published() {
        for text in [
            "run `pip install ticketing-server`, or",
            "f\"run `pip install {_PROGRAM}`, put\"",
            r"`install it with \`npm install --save-dev ${SERVER}\`, put`",
            "\"with `npm install -g \"\n    \"ticketing-server` or\"",
            "python -m pip install 'ticketing_client[redis]'",
            "pipx run ticketing-server",
            "uvx --from ticketing-server ticketing",
            "npx ticketing-server dev",
            "cargo install --locked \\\n  ticketing-cli",
            "cargo add ticketing-client",
            "gem \"ticketing-client\"",
            "dotnet add package Ticketing-Client",
            "<PackageReference Include=\"ticketing-client\" />",
            "go get ticketing.example/ticketing-client@latest",
            "<artifactId>ticketing-client</artifactId>",
            "implementation(\"example.ticketing:ticketing-client:1\")",
        ] {
            assert_eq!(errors("a.md", text, "published = \"no\""), 1, "{text}");
            assert_eq!(errors("a.md", text, PUBLISHED), 0, "{text}");
        }
    }

    #[test]
    fn installing_from_a_clone_or_a_file_is_allowed() {
        for text in [
            "cargo install --locked --path crates/server",
            "cargo add ticketing-client --git https://example.org/ticketing.git",
            "gem \"ticketing-client\", git: \"https://example.org/ticketing.git\"",
            "pip install --no-index --find-links packages ticketing-server",
            "npm install ./packages/ticketing-server-1.tgz",
            "`pip install pytest`, then start `ticketing-server`",
            "It is not published yet. Build it first.\n<artifactId>ticketing-client</artifactId>",
        ] {
            assert_eq!(errors("a.md", text, ""), 0, "{text}");
        }
    }
}
