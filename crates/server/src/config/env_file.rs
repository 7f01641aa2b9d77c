//! `--env-file`: reads variables from files written for systemd, Docker or a shell, including files
//! saved by Windows editors.
//!
//! clap only reads variables from the process's environment, so a file's settings are passed to it
//! as flags.

use super::check::check_environment;
use super::env_syntax::{self, Assignment, Content};
use super::joined::{STATE_DIR, precaution};
use super::{ConfigError, Secret, Settings};
use crate::limits::ENV_FILE_SIZE_BYTES_MAX;
use clap::{Arg, ArgAction, CommandFactory, value_parser};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use ticketing_auth::{decode, excerpt, is_url, read_bounded, trimmed_lines, visible_path};

/// The long name of the `--env-file` flag.
pub(super) const LONG: &str = "env-file";
/// Where systemd puts the path of `StateDirectory=`, which is the unit's own state directory.
const UNIT_STATE_DIR: &str = "STATE_DIRECTORY";
/// Limit on the errors about unknown variables in env files, and separately on the warnings.
const MESSAGE_COUNT_MAX: usize = 32;

/// Defines `--env-file`. It isn't a flag of [`Settings`], because it has no environment variable.
pub(crate) fn env_file_flag() -> Arg {
    let flag = Arg::new(LONG).long(LONG).value_name("FILE").value_parser(value_parser!(PathBuf));
    flag.action(ArgAction::Append).global(true).help(
        "File with settings as NAME=VALUE lines. It overrides the environment and earlier files, \
         and flags override it",
    )
}

/// The variables and warnings from `--env-file`, kept so that messages can say where a setting came
/// from.
#[derive(Clone, Debug, Default)]
pub(crate) struct EnvFiles {
    /// The `TICKETING_*` variables of all files, by name. [`Self::add_flags`] keeps only those that
    /// it turns into flags.
    variables: BTreeMap<String, Variable>,
    warnings: Vec<String>,
}

#[derive(Clone, Debug)]
struct Variable {
    value: Secret,
    /// See [`Assignment::is_plain`].
    is_plain: bool,
    line: usize,
    /// The file and line that set the variable, for messages.
    place: String,
}

impl EnvFiles {
    /// Reads every env file in `arguments`. The flags must already have the form `--env-file=PATH`.
    pub(super) fn read(
        arguments: &[OsString],
        environment: &[(OsString, OsString)],
        faults: &mut Vec<ConfigError>,
    ) -> Self {
        let mut files = Self::default();
        let own = arguments.iter().take_while(|argument| *argument != "--");
        let lexed = own.filter(|argument| is_flag(argument, LONG));
        let parser = clap::Command::new("").no_binary_name(true).arg(env_file_flag());
        // Ignore a missing path, or a URL given as the path. The main parser reports both later.
        let matches = parser.try_get_matches_from(lexed).unwrap_or_default();
        let paths = matches.try_get_many::<PathBuf>(LONG).ok().flatten().into_iter().flatten();

        for path in paths.filter(|path| !is_url(path)) {
            let fault = match read_file(path) {
                Ok(bytes) => {
                    let Content { bad_values, fault, wrong_kind, .. } =
                        files.add(path, &bytes, environment);
                    let bad_value = bad_values.into_iter().next().map(|(line, _, it)| (line, it));
                    let first = bad_value.or(fault).or(wrong_kind);
                    first.map(|(line, text)| format!("{}: {text}", place(path, line)))
                }
                Err(error) => Some(format!("--{LONG}: {}: {}", visible_path(path), advise(&error))),
            };
            faults.extend(fault.map(ConfigError::Value));
        }

        let unknown = files.variables.iter().filter_map(|(name, Variable { value, place, .. })| {
            let fault = check_environment(&[(name.into(), value.reveal().into())]).pop()?;
            Some(ConfigError::Value(format!("{place}: {fault}")))
        });
        faults.extend(unknown.take(MESSAGE_COUNT_MAX));
        files.warnings.truncate(MESSAGE_COUNT_MAX);
        files
    }

    /// Adds a file's variables and warnings. Returns the rest of its content, which has the errors.
    fn add(&mut self, path: &Path, bytes: &[u8], environment: &[(OsString, OsString)]) -> Content {
        let mut content = env_syntax::parse(bytes);
        let message = |line, text: &str| format!("{}: {text}", place(path, line));
        let warnings = content.warnings.drain(..).take(MESSAGE_COUNT_MAX);
        self.warnings.extend(warnings.map(|(line, text)| message(line, text)));
        if content.assignments.is_empty() {
            self.warnings.extend(yaml_warning(bytes).map(|(line, text)| message(line, &text)));
        }

        for Assignment { line, name, value, is_plain } in content.assignments.drain(..) {
            let place = place(path, line);
            if let Some(text) = value {
                let Ok(value) = text.parse();
                self.variables.insert(name, Variable { value, is_plain, line, place });
            } else if !self.variables.contains_key(&name)
                && environment.iter().all(|(other, _)| *other != *name)
            {
                self.warnings.push(format!(
                    "{place}: {} has no value, here or in the environment, so it is not set; use \
                     NAME=VALUE",
                    excerpt(&name)
                ));
            }
        }

        content
    }

    /// Compares an env file with the environment, to find settings that its loader (such as
    /// systemd) has dropped or altered. Each of the `faults` stops a start, so they only report
    /// settings that are lost. The messages never show values, which may be secrets.
    pub(crate) fn compare(path: &Path, faults: &mut Vec<String>, warnings: &mut Vec<String>) {
        let bytes = read_file(path).unwrap_or_else(|error| {
            // The service's env file is optional. Other errors are only warnings, because systemd
            // reads the file as root.
            if error.kind() != ErrorKind::NotFound {
                let file = visible_path(path);
                let problem = "its settings cannot be compared with the environment";
                warnings.push(format!("{file}: {problem}: {}", advise(&error)));
            }
            Vec::new()
        });

        let mut file = Self::default();
        let Content { bad_values, fault, wrong_kind, .. } =
            file.add(path, &bytes, &Vec::from_iter(std::env::vars_os()));
        let message = |(line, text)| format!("{}: {text}", place(path, line));
        warnings.append(&mut file.warnings);
        warnings.extend(wrong_kind.map(message));
        for (line, name, text) in bad_values {
            let has_arrived = std::env::var_os(name).is_some();
            if has_arrived { &mut *warnings } else { &mut *faults }.push(message((line, text)));
        }
        faults.extend(fault.map(message));

        let text = decode(&bytes).unwrap_or_default();
        let settings = Settings::command();
        for name in settings.get_arguments().filter_map(|arg| arg.get_env()?.to_str()) {
            let Some(Variable { value, is_plain, line, place }) = file.variables.get(name) else {
                continue;
            };
            let remedy = remedy(&text, *line, *is_plain);
            let is_from_unit = name == STATE_DIR
                && std::env::var_os(STATE_DIR) == std::env::var_os(UNIT_STATE_DIR);
            match std::env::var_os(name) {
                Some(received) if is_same(&received, value.reveal()) => {}
                // Only a warning, because another env file may override the value on purpose.
                Some(_) if *is_plain && !is_from_unit => warnings.push(format!(
                    "{place}: the server is getting a different value for {name}; unless you are \
                     overriding it on purpose, {remedy}"
                )),
                // After a skipped line, the variable may still be set by the unit or another line.
                _ => faults.push(format!(
                    "{place}: {name} is not being passed to the server; {remedy}{}",
                    precaution(name == STATE_DIR)
                )),
            }
        }
    }

    /// Merges the files' variables into `variables`, overriding entries with the same name.
    pub(super) fn replace(&self, variables: &mut Vec<(OsString, OsString)>) {
        let own = &self.variables;
        variables.retain(|(name, _)| name.to_str().is_none_or(|name| !own.contains_key(name)));
        variables.extend(
            own.iter().map(|(name, variable)| (name.into(), variable.value.reveal().into())),
        );
    }

    /// Adds the files' settings to `arguments` as flags, unless the command line already sets them.
    /// Forgets the variables that weren't turned into flags.
    pub(super) fn add_flags(&mut self, arguments: &mut Vec<OsString>) {
        let own: Vec<_> = arguments.iter().skip(1).take_while(|word| *word != "--").collect();
        // Count the flags before the subcommand. After it, a flag with a setting's name may belong
        // to the subcommand instead.
        let leading =
            own.iter().take_while(|word| word.as_encoded_bytes().starts_with(b"-")).count();

        let settings = Settings::command();
        let mut flags = Vec::new();
        self.variables.retain(|name, Variable { value, .. }| {
            let setting = settings.get_arguments().find(|arg| arg.get_env() == Some(name.as_ref()));
            let Some((setting, long)) = setting.zip(setting.and_then(Arg::get_long)) else {
                return false;
            };
            let given = if setting.is_global_set() { &own[..] } else { &own[..leading] };
            let is_used = !given.iter().any(|argument| is_flag(argument, long));
            flags.extend(is_used.then(|| OsString::from(format!("--{long}={}", value.reveal()))));
            is_used
        });

        let start = arguments.len().min(1);
        arguments.splice(start..start, flags);
    }

    /// The file and line that set this variable. `None` if it doesn't come from an env file.
    pub(super) fn place_of(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(|variable| &*variable.place)
    }

    /// Warnings about lines that were skipped, or that other programs would parse differently.
    pub(super) fn warnings(&self) -> &[String] {
        &self.warnings
    }
}

fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = read_bounded(path, ENV_FILE_SIZE_BYTES_MAX)?;
    if bytes.len() > ENV_FILE_SIZE_BYTES_MAX {
        Err(ErrorKind::FileTooLarge.into())
    } else {
        Ok(bytes)
    }
}

/// Describes an error of [`read_file`], and says what to do.
fn advise(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::FileTooLarge => format!(
            "larger than {ENV_FILE_SIZE_BYTES_MAX} bytes; expected a text file with NAME=VALUE \
             lines"
        ),
        _ => format!("{error}; check that the file exists and that this user can read it"),
    }
}

/// Says how to write a line, numbered from 1, so that systemd reads its setting.
fn remedy(text: &str, line: usize, is_plain: bool) -> &'static str {
    let mut lines = std::iter::once("").chain(trimmed_lines(text)).skip(line - 1);
    let (above, own) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    if text.contains(&format!("\u{feff}{own}")) {
        "save the file as UTF-8 without a byte order mark"
    } else if is_plain && !own.contains(" #") && above.ends_with('\\') {
        "remove the \\ at the end of the line above, because it joins the two lines"
    } else {
        "put only NAME=VALUE on the line, without `export` or a comment"
    }
}

fn place(path: &Path, line: usize) -> String {
    format!("{}, line {line}", visible_path(path))
}

/// Finds the first line such as `state-dir: data`, which names one of our flags. Returns its number
/// and a warning without its value.
fn yaml_warning(content: &[u8]) -> Option<(usize, String)> {
    let settings = Settings::command();
    trimmed_lines(&decode(content).ok()?).enumerate().find_map(|(index, line)| {
        let long = line.split_once(": ")?.0.replace('_', "-");
        let setting = settings.get_arguments().find(|arg| arg.get_long() == Some(&long))?;
        let warning = format!(
            "this file looks like YAML, so it sets nothing; use lines such as {}=VALUE. If the \
             server is running without a state directory, drain it before you restart it",
            setting.get_env()?.display()
        );
        Some((index + 1, warning))
    })
}

/// Compares two values, ignoring whitespace before list items. If a list continues on an indented
/// line, systemd keeps the indentation while our parser drops it.
fn is_same(received: &OsStr, written: &str) -> bool {
    let parts = |list| str::split(list, ',').map(str::trim_start);
    received.to_str().is_some_and(|received| parts(received).eq(parts(written)))
}

fn is_flag(argument: &OsString, long: &str) -> bool {
    argument.to_string_lossy().strip_prefix("--").and_then(|flag| flag.split('=').next())
        == Some(long)
}
