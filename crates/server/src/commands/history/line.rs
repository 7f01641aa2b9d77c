//! Parses the lines that a server logs about grants and forced releases, as text or as JSON.

use super::time::Time;
use crate::log_targets;
use crate::monitoring::client_fields::ClientFields;
use serde_json::{Map, Value};
use std::str::FromStr;

/// How the target of each of the server's lines begins.
const TARGET_START: &str = "ticketing_server::";
/// The length of a time in a text line, such as `2027-01-04T12:00:00.123456Z`.
const TIME_SIZE_BYTES: usize = 27;

const GRANTED: &str = "a lock was granted";
const ENDED: &str = "a lock has ended";
const FORCED: &str = "an operator has released a lock";

pub(super) enum Line {
    Numbered(NumberedLine),
    Forced(ForcedRelease),
    /// All or part of a line of the other two kinds, which was cut, wrapped or changed.
    Damaged,
    Other,
}

/// A line of the log of grants.
pub(super) struct NumberedLine {
    /// Identifies the process. Release 0.1.12 doesn't log it.
    pub(super) run: Option<u64>,
    pub(super) number: u64,
    pub(super) moment: Moment,
    /// The fencing token and what happened to its lock, if the line is about the wanted key.
    pub(super) event: Option<(u64, Event)>,
}

pub(super) enum Event {
    Granted(ClientFields),
    Ended { how: String },
}

/// When a line was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    pub(super) time: Time,
    /// Whether the event may have happened long before `time`.
    pub(super) is_late: bool,
}

impl Moment {
    /// The event's time, if it is known.
    pub(super) fn exact(self) -> Option<Time> {
        (!self.is_late).then_some(self.time)
    }
}

/// An operator's release of any key. Its line names only one key of a set.
pub(super) struct ForcedRelease {
    pub(super) token: u64,
    pub(super) time: Time,
    pub(super) operator: String,
}

impl Line {
    pub(super) fn parse(bytes: &[u8], key: &str) -> Self {
        let text = String::from_utf8_lossy(bytes);
        // Undecodable bytes may have changed the key. They are harmless in a line's prefix, and in
        // another program's line.
        let start =
            text.find(TARGET_START).map(|target| text[..target].find("{\"").unwrap_or(target));
        if start.is_some_and(|start| !bytes.ends_with(text[start..].as_bytes())) {
            return Self::Damaged;
        }

        // NUL bytes can hide the traces, as in UTF-16 that was appended to a UTF-8 file.
        let is_damaged = || has_traces(&text) || text.contains('\0');
        let unparsed = || if is_damaged() { Self::Damaged } else { Self::Other };
        Self::parse_whole(&text, key).unwrap_or_else(unparsed)
    }

    fn parse_whole(text: &str, key: &str) -> Option<Self> {
        let fields = Fields::parse(text)?;
        let time = || Time::parse(fields.text("timestamp")?).ok();
        let token = || fields.value("token");

        match (fields.text("target")?, fields.text("message")?) {
            (log_targets::GRANTS, _) => {
                let number = fields.value("number")?;
                let run = fields.text("run").and_then(|run| u64::from_str_radix(run, 16).ok());
                // After its first line, a process may log events from before its start.
                let is_late = number == 0 || fields.value("late") == Some(true);
                let moment = Moment { time: time()?, is_late };
                let is_wanted = fields.text("key") == Some(key);
                let event = if is_wanted { Some((token()?, fields.event()?)) } else { None };
                Some(Self::Numbered(NumberedLine { run, number, moment, event }))
            }
            (log_targets::ADMIN_OPERATOR, FORCED) => {
                let operator = fields.operator();
                Some(Self::Forced(ForcedRelease { token: token()?, time: time()?, operator }))
            }
            _ => Some(Self::Other),
        }
    }
}

/// Whether a line has the target or a message of a wanted line, or was cut within that target.
fn has_traces(text: &str) -> bool {
    // A pager marks the cut with one of these characters.
    let target =
        text.rsplit_once("INFO ").map(|(_, it)| it.trim_end().trim_end_matches(['>', '…']));
    target.is_some_and(|start| log_targets::GRANTS.starts_with(start))
        || [log_targets::GRANTS, GRANTED, ENDED, FORCED].iter().any(|trace| text.contains(trace))
}

/// The fields of a line, by the names that they have in JSON.
struct Fields(Map<String, Value>);

impl Fields {
    /// Skips any prefix, such as that of `journalctl`. A client's name can imitate a line of either
    /// format, so only the first sign of a format counts.
    fn parse(line: &str) -> Option<Self> {
        let target_at = line.find(TARGET_START)?;
        let (start, rest) = line.split_at(target_at);
        match start.find("{\"") {
            Some(object_at) => serde_json::from_str(&line[object_at..]).ok().map(Self),
            None => Self::parse_text(start, rest.trim_end()),
        }
    }

    /// `start` ends with the time and the level. `rest` looks like `target: message a=1 b="x y"`.
    fn parse_text(start: &str, rest: &str) -> Option<Self> {
        let time = start.split_whitespace().nth_back(1)?;
        let time = time.get(time.len().checked_sub(TIME_SIZE_BYTES)?..)?;
        let (target, rest) = rest.split_once(": ")?;
        let (message, mut rest) = rest.split_at(rest[..rest.find('=')?].rfind(' ')?);

        let fields = [("timestamp", time), ("target", target), ("message", message)];
        let mut fields = Map::from_iter(fields.map(|(name, value)| (name.into(), value.into())));
        while !rest.is_empty() {
            // A name with a space means that another line has been joined to this one.
            let (name, tail) =
                rest.trim_start().split_once('=').filter(|it| !it.0.contains(' '))?;
            let value;
            (value, rest) = split_value(tail)?;
            fields.insert(name.into(), value.into());
        }
        Some(Self(fields))
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    fn value<T: FromStr>(&self, name: &str) -> Option<T> {
        match self.0.get(name)? {
            Value::String(text) => text.parse().ok(),
            other => other.to_string().parse().ok(),
        }
    }

    fn event(&self) -> Option<Event> {
        match self.text("message")? {
            GRANTED => Some(Event::Granted(ClientFields {
                client: self.value("client"),
                application: self.value("application"),
                name: self.value("name"),
            })),
            ENDED => Some(Event::Ended { how: self.value("how")? }),
            _ => None,
        }
    }

    /// Describes who has forced a release. The name that a token proves is better than an address.
    fn operator(&self) -> String {
        match (self.text("released_by"), self.text("operator"), self.value::<u32>("uid")) {
            (Some(name), ..) => name.to_owned(),
            (None, Some(address), _) => match self.text("operator_name") {
                Some(name) => format!("{address} ({name})"),
                None => address.to_owned(),
            },
            (None, None, Some(uid)) => format!("uid {uid}"),
            (None, None, None) => "a local operator".to_owned(),
        }
    }
}

/// Splits a field's value from the fields after it. Returns `None` for stray quotes, such as those
/// of an export as CSV, because every key would be misread.
fn split_value(text: &str) -> Option<(String, &str)> {
    match text.strip_prefix('"') {
        Some(quoted) => {
            unescape(quoted).filter(|(_, rest)| rest.is_empty() || rest.starts_with(' '))
        }
        None => {
            let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
            (!word.contains('"')).then(|| (word.to_owned(), rest))
        }
    }
}

/// Reads a string with Rust's escapes up to its closing quote. Also returns the text after that.
fn unescape(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut characters = text.chars();
    loop {
        value.push(match characters.next()? {
            '"' => return Some((value, characters.as_str())),
            '\\' => match characters.next()? {
                '0' => '\0',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'u' => {
                    let (digits, rest) = characters.as_str().strip_prefix('{')?.split_once('}')?;
                    characters = rest.chars();
                    char::from_u32(u32::from_str_radix(digits, 16).ok()?)?
                }
                other => other,
            },
            other => other,
        });
    }
}
