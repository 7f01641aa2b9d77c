//! `--env-file`: variables from files, as systemd, Docker, shells and Windows editors have them.
//!
//! The parser reads only the environment of the process. So a file's settings become flags.

use super::check::{PREFIX, check_environment};
use super::{ConfigError, Settings};
use crate::limits::ENV_FILE_SIZE_BYTES_MAX;
use clap::{Arg, ArgAction, CommandFactory, value_parser};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use ticketing_auth::{is_url, trimmed_lines, visible_path};

/// The name of the flag.
pub(super) const LONG: &str = "env-file";

/// The flag. It is no setting, because it has no variable.
pub(crate) fn env_file_flag() -> Arg {
    let flag = Arg::new(LONG).long(LONG).value_name("FILE").value_parser(value_parser!(PathBuf));
    flag.action(ArgAction::Append).global(true).help(
        "File with settings as NAME=VALUE lines. Flags win over it, and it wins over the \
         environment and over earlier files",
    )
}

/// The `TICKETING_*` variables of all files, by name.
#[derive(Default)]
pub(super) struct EnvFiles(BTreeMap<String, Variable>);

struct Variable {
    value: String,
    /// The file and the line.
    place: String,
}

impl EnvFiles {
    /// Reads the files of the arguments, where each flag must be one argument with its path.
    pub(super) fn read(arguments: &[OsString], faults: &mut Vec<ConfigError>) -> Self {
        let mut files = Self::default();
        let own = arguments.iter().take_while(|argument| *argument != "--");
        let lexed = own.filter(|argument| is_flag(argument, LONG));
        let parser = clap::Command::new("").no_binary_name(true).arg(env_file_flag());
        // The program's own parser reports a missing path, and a URL in its place.
        let matches = parser.try_get_matches_from(lexed).unwrap_or_default();
        let paths = matches.try_get_many::<PathBuf>(LONG).ok().flatten().into_iter().flatten();
        for path in paths.filter(|path| !is_url(path)) {
            faults.extend(files.add(path).err().map(ConfigError::Value));
        }
        for (name, Variable { value, place }) in &files.0 {
            let unknown = check_environment(&[(name.into(), value.into())]);
            faults.extend(
                unknown.iter().map(|fault| ConfigError::Value(format!("{place}: {fault}"))),
            );
        }
        files
    }

    /// Stops at the first line that cannot be read, because it may be another kind of file.
    fn add(&mut self, path: &Path) -> Result<(), String> {
        let file = visible_path(path);
        let mut content = Vec::new();
        File::open(path)
            .and_then(|it| it.take(ENV_FILE_SIZE_BYTES_MAX as u64 + 1).read_to_end(&mut content))
            .map_err(|error| {
                format!("--{LONG}: {file}: {error}; name a file that this user can read")
            })?;
        if content.len() > ENV_FILE_SIZE_BYTES_MAX {
            let problem = format!("larger than {ENV_FILE_SIZE_BYTES_MAX} bytes");
            return Err(format!("--{LONG}: {file}: {problem}; name a file with settings"));
        }
        for (number, line) in (1..).zip(trimmed_lines(&content)) {
            let place = format!("{file}, line {number}");
            if let Some((name, value)) = parse(&line).map_err(|why| format!("{place}: {why}"))? {
                self.0.insert(name, Variable { value, place });
            }
        }
        Ok(())
    }

    /// Puts the variables in the place of those of the environment.
    pub(super) fn replace(&self, variables: &mut Vec<(OsString, OsString)>) {
        variables.retain(|(name, _)| name.to_str().is_none_or(|name| !self.0.contains_key(name)));
        variables.extend(self.0.iter().map(|(name, it)| (name.into(), (&it.value).into())));
    }

    /// Adds a flag for each setting that has none, and keeps only the variables of those.
    pub(super) fn add_flags(&mut self, arguments: &mut Vec<OsString>) {
        let own: Vec<_> = arguments.iter().skip(1).take_while(|it| *it != "--").collect();
        // After a command, a flag of the same name may be the command's own.
        let leading = own.iter().take_while(|it| it.as_encoded_bytes().starts_with(b"-")).count();
        let (settings, mut flags) = (Settings::command(), Vec::new());
        self.0.retain(|name, Variable { value, .. }| {
            let setting = settings.get_arguments().find(|it| it.get_env() == Some(name.as_ref()));
            let Some((setting, long)) = setting.zip(setting.and_then(Arg::get_long)) else {
                return false;
            };
            let given = if setting.is_global_set() { &own[..] } else { &own[..leading] };
            let is_used = !given.iter().any(|argument| is_flag(argument, long));
            flags.extend(is_used.then(|| OsString::from(format!("--{long}={value}"))));
            is_used
        });
        let start = arguments.len().min(1);
        arguments.splice(start..start, flags);
    }

    /// Says where a variable is set.
    pub(super) fn place_of(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|variable| &*variable.place)
    }
}

fn is_flag(argument: &OsString, long: &str) -> bool {
    argument.to_string_lossy().strip_prefix("--").and_then(|flag| flag.split('=').next())
        == Some(long)
}

/// Returns `None` for comments and the variables of other programs. No fault quotes the line, which
/// may be a token.
fn parse(line: &[u8]) -> Result<Option<(String, String)>, &'static str> {
    if matches!(line, [] | [b'#' | b';', ..]) {
        return Ok(None);
    }
    let text = String::from_utf8_lossy(line);
    let exported = text.strip_prefix("export").filter(|rest| rest.starts_with(char::is_whitespace));
    let (name, value) = exported.unwrap_or(&text).split_once('=').unzip();
    let is_name = |name: &&str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let Some((name, value)) = name.map(str::trim).filter(is_name).zip(value) else {
        return Err("not NAME=VALUE; write one setting a line, or begin a comment with #");
    };
    if !name.to_ascii_uppercase().starts_with(PREFIX) {
        return Ok(None);
    } else if !name.starts_with(PREFIX) {
        return Err("the name has small letters; write it in capitals");
    } else if str::from_utf8(line).is_err() {
        return Err("not valid UTF-8; save the file in that encoding");
    }
    Ok(Some((name.to_owned(), unquote(value)?)))
}

/// Removes quotes, or a comment after white space. Nothing is expanded.
fn unquote(value: &str) -> Result<String, &'static str> {
    let mut rest = value.trim_start().chars();
    let Some(quote @ ('"' | '\'')) = rest.next() else {
        let comment =
            value.match_indices('#').find(|(at, _)| value[..*at].ends_with(char::is_whitespace));
        return Ok(value[..comment.map_or(value.len(), |(at, _)| at)].trim().to_owned());
    };
    let mut text = String::new();
    loop {
        match rest.next().ok_or("a quote is not closed; close it on the same line")? {
            end if end == quote => break,
            // Other backslashes stay, as in a path of Windows.
            '\\' if quote == '"' && rest.as_str().starts_with(['"', '\\', '$', '`']) => {
                text.extend(rest.next())
            }
            other => text.push(other),
        }
    }
    match rest.as_str().trim_start().chars().next() {
        None | Some('#') => Ok(text),
        Some(_) => Err("text follows the closing quote; put the quotes around the whole value"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_as_a_shell_reads_them_without_expansion() {
        for (written, value) in [
            ("a b", "a b"),
            (" a\t# why", "a"),
            ("#a#b==", "#a#b=="),
            ("'a \"#\\\\' # why", "a \"#\\\\"),
            (r#""C:\a \"b\" \$c $d""#, r#"C:\a "b" $c $d"#),
            ("", ""),
        ] {
            let read = parse(format!("export\tTICKETING_A ={written}").as_bytes());
            assert_eq!(read, Ok(Some(("TICKETING_A".into(), value.into()))), "{written}");
        }
    }

    #[test]
    fn only_comments_and_variables_of_others_are_skipped() {
        for line in [&b""[..], b"# \xe9", b"; a", b"OTHER='\xe9"] {
            assert_eq!(parse(line), Ok(None));
        }
        for line in [
            &b"TICKETING_A"[..],
            b"TICKETING_A: 1",
            b"set TICKETING_A=1",
            b"ticketing_a=1",
            b"TICKETING_A='1",
            b"TICKETING_A='1','2'",
            b"TICKETING_A=\xe9",
        ] {
            assert!(parse(line).is_err(), "{}", line.escape_ascii());
        }
    }
}
