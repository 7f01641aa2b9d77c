//! Parses `TICKETING_RIGHTS_FILE`. To keep tokens out of the log, parse errors never quote the
//! value of a `token` or `token-file` line, or an unrecognised line. Errors and warnings never
//! quote a prefix either, because every operator can read them in the status.

mod invalid_edit;
mod operator_line;

use super::Role;
use super::fault::Content;
use super::listing::TokenListing;
use super::operator_rights::OperatorRights;
use crate::config::{check_prefix, name_file};
use crate::limits::{
    APPLICATION_NAME_SIZE_BYTES_MAX, APPLICATION_TOKEN_COUNT_MAX, RIGHTS_FILE_SIZE_BYTES_MAX,
};
use operator_line::OperatorLine;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use ticketing_auth::{
    Lookalike, TOKEN_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MIN, TokenForms, TokenList, bare,
    check_decoded, decode, has_placeholder, is_unfilled_token, trimmed_lines, visible,
    visible_path,
};
use ticketing_engine::requests::access::rights::Rights;

pub(super) const SETTING: &str = "TICKETING_RIGHTS_FILE";
const NAME_A_FILE: &str = "to read it from a file, use `token-file PATH`";

/// A parsed rights file. Its token files haven't been read yet, nor its tokens checked for
/// conflicts.
#[derive(Clone, Default)]
pub(super) struct RightsFile {
    path: PathBuf,
    pub(super) sections: Vec<Section>,
    operators: Vec<OperatorLine>,
    /// The application and the words of each line.
    lines: Vec<(String, String)>,
    /// The number of `token`, `token-file` and `operator` lines.
    token_line_count: usize,
    /// Warnings about likely mistakes, each with its line number.
    warnings: Vec<(usize, String)>,
    /// Whether other hosts can reach the server, so that a guessable token is an error.
    is_reachable: bool,
    /// The line number at which each application begins, keyed by name.
    names: BTreeMap<String, usize>,
}

/// The lines of one application.
#[derive(Clone, Default)]
pub(super) struct Section {
    pub(super) line: usize,
    pub(super) name: String,
    /// The `token` and `token-file` entries, each with its line number.
    pub(super) tokens: Vec<(usize, TokenLine)>,
    /// The key prefixes, each with its line number. `all-keys` is the empty prefix.
    pub(super) prefixes: Vec<(usize, String)>,
    connection_count_max: Option<u32>,
    /// The runs of consecutive token lines or key lines, each with the number of its first line.
    groups: Vec<(usize, Group)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Group {
    Keys,
    Tokens,
}

impl Section {
    pub(super) fn rights(&self) -> Rights {
        Rights::new(&self.name, self.keys(), self.connection_count_max)
    }

    /// The key prefixes, without their line numbers.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.prefixes.iter().map(|(_, prefix)| prefix.as_str())
    }

    fn record_line(&mut self, line: usize, group: Group) {
        if self.groups.last().is_none_or(|(_, last)| *last != group) {
            self.groups.push((line, group));
        }
    }

    fn add_prefix(&mut self, line: usize, prefix: String) {
        self.record_line(line, Group::Keys);
        self.prefixes.push((line, prefix));
    }

    /// Two runs each of token lines and key lines usually mean that an `application` line is
    /// missing. An application without tokens is allowed, because that is how its last one is
    /// revoked.
    fn fault(&self) -> Option<(usize, String)> {
        let name = &self.name;
        if let [_, _, (line, _), _, ..] = self.groups[..] {
            let fault = format!(
                "{name} has a second group of tokens and keys here; if an `application` line was \
                 deleted or commented out, restore it, or delete all lines that belonged to it. \
                 Otherwise put {name}'s tokens next to each other"
            );
            return Some((line, fault));
        }
        let fault = format!("{name} has no keys; add the line `prefix PREFIX` or `all-keys`");
        self.prefixes.is_empty().then_some((self.line, fault))
    }
}

#[derive(Clone, PartialEq)]
pub(super) enum TokenLine {
    File(PathBuf),
    Token(TokenForms),
}

impl RightsFile {
    /// Parses the file at `path`. An `exposed` address is one that other hosts can reach without
    /// TLS, and the server `is_reachable` if they can reach any.
    ///
    /// # Errors
    /// If the file cannot be read, has an invalid line, or has no application.
    pub(super) fn read(
        path: &Path,
        content: &Content,
        exposed: Option<SocketAddr>,
        is_reachable: bool,
    ) -> Result<Self, String> {
        let fault = |fault: &str| format!("{}: {fault}", name_file(SETTING, path));
        let content = content.as_ref().map_err(|reason| {
            fault(&format!(
                "{reason}; check the path and its permissions, and that it isn't the file's text"
            ))
        })?;
        if content.len() > RIGHTS_FILE_SIZE_BYTES_MAX {
            let size = RIGHTS_FILE_SIZE_BYTES_MAX;
            return Err(fault(&format!("larger than {size} bytes; check the path")));
        }

        let mut file = Self { path: path.to_owned(), is_reachable, ..Self::default() };
        let text =
            decode(content).map_err(|(line, fault)| file.message(line, &fault.to_string()))?;
        file.lines = invalid_edit::owned_lines(&text);
        for (line, text) in (1..).zip(trimmed_lines(&text)) {
            file.read_line(line, text).map_err(|fault| file.message(line, &fault))?;
        }

        if file.sections.is_empty() {
            return Err(fault(
                "it defines no applications; add one with the line `application NAME`",
            ));
        }
        if let Some((line, fault)) = file.sections.iter().find_map(Section::fault) {
            return Err(file.message(line, &fault));
        }
        file.check_exposure(exposed).map(|()| file)
    }

    /// Returns the applications and operators, and the lines that give them tokens. Token files
    /// have yet to be read.
    pub(super) fn roles(&self) -> (Vec<Role>, Vec<TokenListing>) {
        let mut roles = Vec::new();
        let mut listings = Vec::new();
        let mut add = |role: &Role, line, origin: &TokenLine| {
            let (path, tokens) = match origin {
                TokenLine::File(path) => (Some(path.clone()), Vec::new()),
                TokenLine::Token(token) => (None, vec![token.clone()]),
            };
            listings.push(TokenListing {
                role: role.clone(),
                setting: SETTING,
                line: Some(line),
                heading: self.message(line, ""),
                path,
                tokens,
            });
        };

        for section in &self.sections {
            let role = Role::Application(Arc::new(section.rights()));
            section.tokens.iter().for_each(|(line, origin)| add(&role, *line, origin));
            roles.push(role);
        }
        for OperatorLine { line, name, may_release, prefixes, token_path, .. } in &self.operators {
            let role =
                Role::NamedOperator(Arc::new(OperatorRights::new(name, *may_release, prefixes)));
            add(&role, *line, &TokenLine::File(token_path.clone()));
            roles.push(role);
        }
        (roles, listings)
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.warnings.iter().map(|(line, text)| self.message(*line, text))
    }

    /// Checks that the file names no operator if the server has an `exposed` address.
    fn check_exposure(&self, exposed: Option<SocketAddr>) -> Result<(), String> {
        let Some((address, operator)) = exposed.zip(self.operators.first()) else { return Ok(()) };
        let fault = format!(
            "{address} is not a loopback address, and without TLS others could read and change an \
             operator's requests; set TICKETING_TLS_CERT and TICKETING_TLS_KEY, or delete the \
             `operator` lines"
        );
        Err(self.message(operator.line, &fault))
    }

    pub(super) fn message(&self, line: usize, text: &str) -> String {
        format!("{SETTING}: {}, line {line}: {text}", visible_path(&self.path))
    }

    fn read_line(&mut self, line: usize, text: &str) -> Result<(), String> {
        let words = words(text);
        words.iter().copied().try_for_each(check_decoded).map_err(|fault| fault.to_string())?;
        if let ["token" | "token-file" | "operator", ..] = words[..] {
            self.token_line_count += 1;
            check_token_count(self.token_line_count)?;
        }

        match words[..] {
            [] => {}
            ["application", name] => self.begin(line, name)?,
            ["operator", ref words @ ..] => self.add_operator(line, words)?,
            ["all-keys"] => self.section()?.add_prefix(line, String::new()),
            ["prefix", value] => {
                self.section()?.add_prefix(line, prefix(value)?);
                let warning = prefix_warning("the prefix", value);
                self.warnings.extend(warning.map(|warning| (line, warning)));
            }
            ["token", value] => {
                self.add_tokens(line, TokenLine::Token(token(value)?))?;
                match guessable_token(value) {
                    Some(fault) if self.is_reachable => return Err(fault),
                    warning => self.warnings.extend(warning.map(|warning| (line, warning))),
                }
                self.warnings.extend(hash_warning(value).map(|warning| (line, warning)));
            }
            [word @ "token-file", ..] => {
                let path = token_path(&text[word.len()..])?;
                self.add_tokens(line, TokenLine::File(self.directory().join(path)))?;
            }
            ["connections", value] => {
                let count = value.parse().ok().filter(|count| *count > 0);
                let count =
                    count.ok_or("`connections` must be a positive whole number, such as 100")?;
                let section = self.section()?;
                if section.connection_count_max.replace(count).is_some() {
                    return Err(format!("{} has `connections` twice; remove one", section.name));
                }
            }
            [word @ ("application" | "prefix" | "token" | "connections"), "#", ..] => {
                return Err(format!(
                    "`{word}` is followed only by a comment; add its value, or delete it"
                ));
            }
            [word @ ("application" | "prefix" | "token" | "connections"), ..] => {
                return Err(format!("`{word}` takes one value, without spaces and without `=`"));
            }
            _ => {
                let known = "`application NAME`, `token TOKEN`, `token-file PATH`, \
                             `prefix PREFIX`, `all-keys`, `connections COUNT` or \
                             `operator NAME RIGHT PATH KEYS`";
                return Err(format!(
                    "unknown line; expected {known}, or a comment that starts with #"
                ));
            }
        }
        Ok(())
    }

    /// The directory to which the paths of token files are relative.
    fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    /// The application that the current line belongs to. An `operator` line ends an application, so
    /// a `prefix` that was meant for the operator never goes to the application above.
    fn section(&mut self) -> Result<&mut Section, &'static str> {
        let operator_line = self.operators.last().map(|operator| operator.line);
        if operator_line > self.sections.last().map(|section| section.line) {
            return Err("this line follows an `operator` line, so it is not part of an \
                        application; move it below its `application` line, or list an operator's \
                        prefixes on the `operator` line");
        }

        let fault = "this line is not part of an application; put `application NAME` before it";
        self.sections.last_mut().ok_or(fault)
    }

    fn begin(&mut self, line: usize, name: &str) -> Result<(), String> {
        check_name(name)?;
        if let Some(earlier) = self.names.insert(name.into(), line) {
            return Err(format!("{name} is already defined on line {earlier}; merge the two"));
        }
        self.sections.push(Section { line, name: name.into(), ..Section::default() });
        Ok(())
    }

    fn add_tokens(&mut self, line: usize, tokens: TokenLine) -> Result<(), String> {
        let section = self.section()?;
        section.record_line(line, Group::Tokens);
        section.tokens.push((line, tokens));
        Ok(())
    }

    fn add_operator(&mut self, line: usize, words: &[&str]) -> Result<(), String> {
        let operator = OperatorLine::parse(line, words, self.directory())?;
        if let Some(earlier) = self.operators.iter().find(|other| other.name == operator.name) {
            return Err(format!(
                "operator {} is already defined on line {}; delete one of the lines, or use \
                 another name",
                earlier.name, earlier.line
            ));
        }

        self.warnings.extend(operator.warnings().map(|warning| (line, warning)));
        self.operators.push(operator);
        Ok(())
    }
}

/// Splits a line into its words, up to any comment.
fn words(line: &str) -> Vec<&str> {
    let mut words: Vec<_> = line.split_whitespace().collect();
    // A value may begin with `#`, so only look for a comment after the value.
    let value_at =
        words.first().filter(|first| **first != "all-keys" && !first.starts_with('#')).map(|_| 1);
    let is_comment = |(at, word): (usize, &&str)| word.starts_with('#') && Some(at) != value_at;
    words.truncate(words.iter().enumerate().position(is_comment).unwrap_or(words.len()));
    words
}

/// Checks the name of an application or an operator.
fn check_name(name: &str) -> Result<(), String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if name.len() > APPLICATION_NAME_SIZE_BYTES_MAX || !name.bytes().all(is_plain) {
        // Don't show the name, which may be a token on the wrong line.
        return Err(format!(
            "the name is invalid; use at most {APPLICATION_NAME_SIZE_BYTES_MAX} ASCII letters, \
             digits, dots, underscores and hyphens"
        ));
    }
    Ok(())
}

pub(super) fn check_token_count(count: usize) -> Result<(), String> {
    if count > APPLICATION_TOKEN_COUNT_MAX {
        return Err(format!("more than {APPLICATION_TOKEN_COUNT_MAX} tokens; remove old ones"));
    }
    Ok(())
}

fn is_plain(value: &str) -> bool {
    bare(value) == value && visible(value) == value
}

fn prefix(value: &str) -> Result<String, String> {
    if value.contains(',') {
        return Err("the prefix contains a comma; put each prefix on its own line".into());
    }
    check_prefix("the prefix", value).map(|()| value.into())
}

/// Warns about a prefix that looks like a placeholder or a comment. Paths and ordinary brackets
/// don't cause a warning, because they are normal in keys. The warning calls it `subject`.
fn prefix_warning(subject: &str, value: &str) -> Option<String> {
    let lookalike = match value {
        _ if value.contains("{{") || value.contains("${") => Lookalike::Placeholder,
        _ if has_placeholder(value) => Lookalike::Placeholder,
        _ if value.starts_with('#') => Lookalike::Comment,
        _ => return None,
    };
    let kind = lookalike.name();
    Some(format!("{subject} looks like {kind}; it will be matched literally"))
}

fn token(value: &str) -> Result<TokenForms, String> {
    if !is_plain(value) {
        return Err("the token contains quotes or invisible characters; remove them".into());
    }
    // An unexpanded variable or a file's path would be an easily guessed token.
    if value.starts_with('$') || value.starts_with('/') && Path::new(value).exists() {
        return Err(format!(
            "this looks like a variable or a file; use the actual token, or {NAME_A_FILE}"
        ));
    }

    match (Lookalike::of(value.as_bytes()), TokenList::from_value("", value)) {
        (Some(kind @ (Lookalike::Comment | Lookalike::Placeholder)), _) => Err(format!(
            "this is {}, not a token; use a random token, or delete the line",
            kind.name()
        )),
        (_, Ok(list)) => Ok(list.tokens()[0].clone()),
        (Some(Lookalike::Path), Err(_)) => Err(format!("this is a path; {NAME_A_FILE}")),
        (None, Err(_)) => Err(format!(
            "the token is {} bytes long; use {TOKEN_SIZE_BYTES_MIN} to {TOKEN_SIZE_BYTES_MAX} \
             bytes, such as the output of `openssl rand -hex 32`",
            value.len()
        )),
    }
}

fn hash_warning(token: &str) -> Option<String> {
    let remedy = "to revoke it, delete the line; otherwise use a token without #";
    token
        .starts_with('#')
        .then(|| format!("the token begins with #, which is treated as part of it; {remedy}"))
}

/// Says why others could guess the token of a `token` line, if they could.
fn guessable_token(value: &str) -> Option<String> {
    if is_unfilled_token(value) {
        let risk = "but it is used literally, so others can guess it";
        let remedy = "replace it with a random token";
        return Some(format!("the token looks like a placeholder, {risk}; {remedy}"));
    }
    (Lookalike::of(value.as_bytes()) == Some(Lookalike::Path))
        .then(|| format!("the token looks like a path, but it is used literally; {NAME_A_FILE}"))
}

/// Parses the path of a `token-file` line. It may contain spaces, so it extends to the start of a
/// comment or the end of the line.
fn token_path(rest: &str) -> Result<&str, &'static str> {
    let mut hashes = rest.match_indices('#').map(|(at, _)| &rest[..at]);
    let path = hashes.find(|before| before.ends_with(char::is_whitespace)).unwrap_or(rest).trim();
    if path.is_empty() {
        Err("`token-file` needs a path")
    } else if !is_plain(path) {
        Err("the path contains quotes or invisible characters; remove them")
    } else if path.starts_with(['~', '$', '=']) {
        Err("the path begins with ~, $ or =, which is not expanded; use the full path")
    } else {
        Ok(path)
    }
}
