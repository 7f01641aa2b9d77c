//! Runs the commands and code blocks of the README and the handbook as a reader would, and compares
//! their output with what the page shows. Each page gets a new shell.
//! The argument is one page, or `all`.

mod network;
mod output;
mod terminal;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use tempfile::TempDir;
use terminal::Terminal;
use ticketing_conformance::page::{self, Command, Kind, Program};
use ticketing_conformance::{Check, fail, program};
use tokio::time::Instant;

/// Its commands run in the checkout. Those of all other pages begin in an empty directory.
const README: &str = "README.md";
const HANDBOOK: &str = "docs/src";
/// The only variables that commands inherit. The page itself sets those of servers and clients.
const VARIABLES: &[&str] = &[
    "CARGO_HOME",
    "CARGO_TARGET_DIR",
    "HOME",
    "JAVA_HOME",
    "LANG",
    "RUSTUP_HOME",
    "RUSTUP_TOOLCHAIN",
    "USER",
];

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("the repository");
    match judge(root, std::env::args().nth(1).filter(|page| page != "all").as_ref()).await {
        Ok(true) => return ExitCode::SUCCESS,
        Ok(false) => {}
        Err(message) => eprintln!("error: {message}"),
    }
    ExitCode::FAILURE
}

/// Runs the chosen page, or all pages, and tells whether every block passed.
async fn judge(root: &Path, chosen: Option<&String>) -> Result<bool, String> {
    let mut pages = pages(root)?;
    if let Some(name) = chosen {
        if !pages.contains(name) {
            return Err(format!("no page `{name}`; there are {}", pages.join(", ")));
        }
        pages.retain(|page| page == name);
    }
    let programs = programs().await?;
    let folder = programs[0].parent().expect("a file has a folder");
    let mut is_good = true;
    for page in &pages {
        // Only now, because cargo may need the real network to build.
        if let Some(has_passed) = network::enter(page, folder).await? {
            is_good &= has_passed;
            continue;
        }

        let start = Instant::now();
        let reader = Reader { root, page, programs: &programs };
        let failures = reader.read().await?;
        let seconds = start.elapsed().as_secs_f64();
        println!("{page}: {} in {seconds:.1} s", if failures.is_empty() { "ok" } else { "FAIL" });
        failures.iter().for_each(|failure| println!("  {failure}"));
        is_good &= failures.is_empty();
    }
    Ok(is_good)
}

/// The server and the command line: those in the folder `PROGRAMS`, or new builds.
async fn programs() -> Result<[PathBuf; 2], String> {
    if let Some(folder) = std::env::var_os("PROGRAMS") {
        return Ok(["ticketing-server", "ticketing"].map(|name| Path::new(&folder).join(name)));
    }
    Ok([
        program::build(&["--package", "ticketing-server"]).await?,
        program::build(&["--package", "ticketing-cli"]).await?,
    ])
}

/// The README, and every page of the handbook.
fn pages(root: &Path) -> Result<Vec<String>, String> {
    let unreadable = |error: std::io::Error| format!("{HANDBOOK}: {error}");
    let mut pages = vec![README.to_owned()];
    for entry in std::fs::read_dir(root.join(HANDBOOK)).map_err(unreadable)? {
        let name = entry.map_err(unreadable)?.file_name();
        let name = name.to_string_lossy();
        if name.ends_with(".md") {
            pages.push(format!("{HANDBOOK}/{name}"));
        }
    }
    pages.sort();
    Ok(pages)
}

/// Runs the blocks of one page.
struct Reader<'a> {
    root: &'a Path,
    page: &'a str,
    programs: &'a [PathBuf],
}

impl Reader<'_> {
    /// Runs all blocks in order, and describes those that fail.
    async fn read(&self) -> Result<Vec<String>, String> {
        let path = self.root.join(self.page);
        let text =
            std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", self.page))?;
        let blocks = match page::parse(&text) {
            Ok(blocks) => blocks,
            Err(failure) => return Ok(vec![failure.to_string()]),
        };
        let (empty, logs) = (directory()?, directory()?);
        let start = if self.page == README { self.root } else { empty.path() };
        let mut terminal = Terminal::open(start, logs.path(), &self.variables(logs.path())?)?;
        let mut failures = Vec::new();
        for block in blocks {
            let check = match &block.kind {
                Kind::Console { commands, is_background } => {
                    self.type_in(&mut terminal, commands, *is_background).await
                }
                Kind::Preparation(command) => finish(&mut terminal, command).await.map(drop),
                Kind::Program(program) => {
                    self.run_program(&mut terminal, empty.path(), program).await
                }
                Kind::TestedBy { path, text } => self.look_for(path, text),
                Kind::Unmarked => {
                    fail("a comment before the block that says how it is tested", "none")
                }
            };
            if let Err(failure) = check {
                failures.push(format!("{}:{}: {failure}", self.page, block.line));
            }
        }
        terminal.close().await;
        Ok(failures)
    }

    /// The environment of the shell: both programs are on its `PATH`, and cargo works offline.
    fn variables(&self, directory: &Path) -> Result<Vec<(String, String)>, String> {
        for program in self.programs {
            let name = program.file_name().unwrap_or_default();
            std::os::unix::fs::symlink(program, directory.join(name))
                .map_err(|error| format!("{}: {error}", program.display()))?;
        }
        let known = VARIABLES.iter().filter_map(|name| Some((*name, std::env::var(name).ok()?)));
        let path = std::env::var("PATH").unwrap_or_default();
        let own = [
            ("PATH", format!("{}:{path}", directory.display())),
            // A server without a state directory keeps its locks there.
            ("TMPDIR", directory.display().to_string()),
            ("REPOSITORY", self.root.display().to_string()),
            ("CARGO_NET_OFFLINE", "true".to_owned()),
            ("CARGO_TERM_QUIET", "true".to_owned()),
        ];
        Ok(known.chain(own).map(|(name, value)| (name.to_owned(), value)).collect())
    }

    async fn type_in(
        &self,
        terminal: &mut Terminal,
        commands: &[Command],
        is_background: bool,
    ) -> Check {
        for (number, command) in commands.iter().enumerate() {
            let (text, shown) = (&command.text, &command.shown);
            if is_background && number + 1 == commands.len() {
                let started = terminal.start(text, |seen| output::has_begun(shown, seen)).await;
                started.or_else(|error| fail(shown_as(command), error))?;
                continue;
            }
            let seen = finish(terminal, text).await?;
            if !shown.is_empty() && !output::is_shown(shown, &seen) {
                return fail(shown_as(command), seen);
            }
        }
        Ok(())
    }

    async fn run_program(
        &self,
        terminal: &mut Terminal,
        directory: &Path,
        program: &Program,
    ) -> Check {
        let file = directory.join(&program.file);
        if let Some(parent) = file.parent() {
            std::fs::create_dir_all(parent)?;
        }
        std::fs::write(&file, &program.text)?;
        // In a subshell, so that later commands stay in their directory.
        let command = format!("( cd '{}' && {} )", directory.display(), program.command);
        finish(terminal, &command).await.map(drop)
    }

    /// Checks that the test at `path` contains the block, or reads this page.
    fn look_for(&self, path: &str, text: &str) -> Check {
        let file = self.root.join(path);
        let Ok(test) = std::fs::read_to_string(&file) else {
            return fail(format!("a test {path}"), "none");
        };
        let name = self.page.rsplit('/').next().unwrap_or(self.page);
        let mut lines = text.lines().map(|line| line.trim_start_matches("$ ").trim());
        match lines.find(|line| !test.contains(line)) {
            Some(line) if !test.contains(name) => {
                fail(format!("{path} to read {name}, or to contain `{line}`"), "neither")
            }
            _ => Ok(()),
        }
    }
}

/// Runs a command that must succeed, and returns its output.
async fn finish(terminal: &mut Terminal, command: &str) -> Check<String> {
    let expected = || format!("exit status 0 of `{command}`");
    match terminal.run(command).await {
        Ok(ended) if ended.status == 0 => Ok(ended.output),
        Ok(ended) => fail(expected(), format!("{}: {}", ended.status, ended.output)),
        Err(error) => fail(expected(), error),
    }
}

fn shown_as(command: &Command) -> String {
    format!("`{}` to say:\n{}\n ", command.text, command.shown.join("\n"))
}

fn directory() -> Result<TempDir, String> {
    tempfile::tempdir().map_err(|error| format!("a temporary directory: {error}"))
}
