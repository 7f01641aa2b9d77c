//! Parses the lines that a server logs about grants and forced releases, as text or as JSON.

use super::fields::Fields;
use super::time::Time;
use crate::log_targets;
use crate::monitoring::client_fields::ClientFields;

/// How the target of each of the server's lines begins.
const TARGET_START: &str = "ticketing_server::";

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
        // Skip any prefix, such as that of `journalctl`. A client's name can imitate a line of
        // either format, so only the first sign of a format counts.
        let start =
            text.find(TARGET_START).map(|target| text[..target].find("{\"").unwrap_or(target));
        // Undecodable bytes may have changed the key. They are harmless in a line's prefix, and in
        // another program's line.
        if start.is_some_and(|start| !bytes.ends_with(text[start..].as_bytes())) {
            return Self::Damaged;
        }

        // NUL bytes can hide the traces, as in UTF-16 that was appended to a UTF-8 file.
        let is_damaged = || has_traces(&text) || text.contains('\0');
        let unparsed = || if is_damaged() { Self::Damaged } else { Self::Other };
        let fields = start.and_then(|start| Fields::parse(&text[..start], &text[start..]));
        fields.and_then(|fields| Self::of(&fields, key)).unwrap_or_else(unparsed)
    }

    fn of(fields: &Fields<'_>, key: &str) -> Option<Self> {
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

impl Fields<'_> {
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
