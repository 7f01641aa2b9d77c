//! `ticketing-server locks`: shows who holds which keys, and who waits.

use crate::admin::UNSUPPORTED;
use crate::admin::client::AdminClient;
use crate::admin::client::status_text::StatusText;
use crate::admin::key_order::Order;
use crate::admin::lock_lines::{HolderLine, KeyLine, WaiterLine};
use crate::commands::output::{print, print_list};
use crate::commands::table::table;
use crate::commands::target::UrlFlag;
use crate::config::Settings;
use crate::monitoring::client_fields::ClientFields;
use serde::Serialize;
use std::io::{IsTerminal, Write, stderr, stdout};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;
use ticketing_auth::visible;
use ticketing_wire_codec::check_key;

/// Refresh interval of `--watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(1);
/// Default of `--limit` with `--watch`, chosen so that the list fits on a screen.
const WATCH_LIMIT: usize = 20;
/// To bound memory use, an incoming key list is sorted and truncated to `--limit` whenever it
/// reaches twice that limit or twice this count, whichever is larger.
const KEPT_COUNT_MIN: usize = 4_096;
/// Moves to the top left corner of a terminal and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";

#[derive(clap::Args, Default)]
pub(crate) struct Arguments {
    /// Show this key's holder and waiters. If the key is not in use, list the keys that begin with
    /// it.
    #[arg(value_parser = parse_key)]
    key: Option<String>,
    /// List all keys that begin with KEY, even if KEY itself is in use.
    #[arg(long, requires = "key")]
    prefix: bool,
    /// Sort order.
    #[arg(long, value_enum, default_value_t = Order::Key)]
    sort: Order,
    /// Show only the first COUNT keys or, for a single key, the first COUNT waiters.
    #[arg(long, value_name = "COUNT")]
    limit: Option<usize>,
    /// Refresh the list every second. Shows up to 20 keys or waiters, unless you pass --limit.
    #[arg(long, conflicts_with = "json")]
    watch: bool,
    /// Also show each client's name, which defaults to host/pid/program.
    #[arg(long)]
    wide: bool,
    /// Print a line of JSON for each key. For a single key, also print a line for each waiter.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    url: UrlFlag,
}

/// The result of a `locks` query.
enum Locks {
    /// A list of keys, without the details of their waiters.
    Keys(Vec<KeyLine>),
    /// One key, and its waiters in order.
    Queue(KeyLine, Vec<WaiterLine>),
}

/// Parses a key or a key prefix.
pub(crate) fn parse_key(text: &str) -> Result<String, &'static str> {
    match check_key(text.as_bytes()) {
        Ok(()) => Ok(text.to_owned()),
        Err(_) => Err("a key must be 1 to 128 bytes of UTF-8, with no spaces or line breaks"),
    }
}

pub(crate) fn run(
    arguments: &Arguments,
    settings: &Settings,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let target = arguments.url.target(settings)?;
    loop {
        let server = target.choose()?;
        let locks = arguments.read(&server)?;
        let status = server.status().unwrap_or_default();
        let knows_holders = status.value("old_holders").is_none();
        let list =
            if arguments.json { locks.json()? } else { arguments.table(&locks, knows_holders) };
        if !arguments.watch {
            print_list(&list)?;
            warn_of_gaps(&status, arguments.wide);
            return Ok(if knows_holders { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }

        let clear = if stdout().is_terminal() { CLEAR } else { "" };
        print(&format!("{clear}{list}"))?;
        warn_of_gaps(&status, arguments.wide);
        sleep(WATCH_PAUSE);
    }
}

/// Returns a table of the keys that have been held longest, short enough to fit on a screen.
pub(crate) fn oldest_holders(server: &AdminClient) -> Result<String, String> {
    let limit = Some(WATCH_LIMIT);
    let list = Arguments { sort: Order::Age, limit, ..Arguments::default() };
    Ok(match list.read(server)? {
        Locks::Keys(keys) if keys.is_empty() => String::new(),
        locks => locks.table(true),
    })
}

/// Warns if the server's list may be incomplete. After a crash, clients may hold keys that the
/// server doesn't know about. A node without a leader misses changes, and a follower may lack
/// client names.
fn warn_of_gaps(status: &StatusText, shows_names: bool) {
    if let Some(reason) = status.value("waiting_for") {
        let warning = match status.value("old_holders") {
            Some(_) => "the old holders are unknown, and may still be working under any key",
            None => "this list may be out of date or incomplete, because the server is not ready",
        };
        let _ = writeln!(stderr(), "ticketing-server: {warning}: waiting_for {reason}");
    } else if shows_names && status.value("role") == Some("follower") {
        let warning = "this node is a follower, so client names may be missing; ask the leader to \
                       see them all";
        let _ = writeln!(stderr(), "ticketing-server: {warning}");
    }
}

impl Arguments {
    fn limit(&self) -> usize {
        self.limit.unwrap_or(if self.watch { WATCH_LIMIT } else { usize::MAX })
    }

    fn table(&self, locks: &Locks, knows_holders: bool) -> String {
        match locks {
            Locks::Keys(keys) if keys.is_empty() && !knows_holders => String::new(),
            // With a limit of 0, an empty list says nothing about the keys.
            Locks::Keys(keys) if keys.is_empty() && self.limit() > 0 => {
                "no matching key is held or waited for\n".into()
            }
            _ => locks.table(self.wide),
        }
    }

    fn read(&self, server: &AdminClient) -> Result<Locks, String> {
        if let Some(key) = &self.key
            && !self.prefix
            && let Some(locks) = self.read_queue(server, key)?
        {
            return Ok(locks);
        }

        let prefix = self.key.as_deref().unwrap_or_default();
        let first = format!("keys {prefix} {} {}\n", self.sort.word(), self.limit());
        match self.read_keys(server, &first) {
            // A server of 0.4.0, which a rolling upgrade may still have, only lists all keys.
            Err(error) if error == UNSUPPORTED => {
                self.read_keys(server, &format!("keys {prefix}\n"))
            }
            read => read,
        }
    }

    fn read_keys(&self, server: &AdminClient, request: &str) -> Result<Locks, String> {
        let mut keys = Vec::new();
        server.ask_for_lines(request, |line| {
            keys.push(serde_json::from_str(line)?);
            if keys.len() / 2 >= self.limit().max(KEPT_COUNT_MIN) {
                self.sort(&mut keys);
            }
            Ok(())
        })?;
        self.sort(&mut keys);
        Ok(Locks::Keys(keys))
    }

    /// Fetches one key's holder and waiters. Returns `None` if the key has neither.
    fn read_queue(&self, server: &AdminClient, key: &str) -> Result<Option<Locks>, String> {
        let mut state = None;
        let mut waiters = Vec::new();
        server.ask_for_lines(&format!("queue {key}\n"), |line| {
            if state.is_none() {
                state = Some(serde_json::from_str(line)?);
            } else if waiters.len() < self.limit() {
                waiters.push(serde_json::from_str(line)?);
            }
            Ok(())
        })?;
        Ok(state.map(|state| Locks::Queue(state, waiters)))
    }

    /// Sorts the keys and drops those beyond the limit.
    fn sort(&self, keys: &mut Vec<KeyLine>) {
        let rank = |line: &KeyLine| {
            self.sort.rank(line.waiters, line.holder.as_ref().map(|holder| holder.held_ms))
        };
        keys.sort_unstable_by(|a, b| (rank(a), &a.key).cmp(&(rank(b), &b.key)));
        keys.truncate(self.limit());
    }
}

impl Locks {
    fn json(&self) -> serde_json::Result<String> {
        match self {
            Self::Keys(keys) => json_lines(keys),
            Self::Queue(key, waiters) => Ok(json_lines(&[key])? + &json_lines(waiters)?),
        }
    }

    fn table(&self, is_wide: bool) -> String {
        let one = |key| key_table(std::slice::from_ref(key), is_wide);
        match self {
            Self::Keys(keys) => key_table(keys, is_wide),
            Self::Queue(key, waiters) if waiters.is_empty() => one(key),
            Self::Queue(key, waiters) => {
                format!("{}\n{}", one(key), waiter_table(waiters, is_wide))
            }
        }
    }
}

pub(super) fn json_lines(lines: &[impl Serialize]) -> serde_json::Result<String> {
    let mut text = String::new();
    for line in lines {
        push_escaped(&mut text, &serde_json::to_string(line)?);
        text.push('\n');
    }
    Ok(text)
}

/// Appends `json` to `text`, escaping invisible characters even where JSON doesn't require it.
fn push_escaped(text: &mut String, json: &str) {
    for piece in json.split_inclusive(|character| !matches!(character, ' '..='~')) {
        if visible(piece) == piece {
            text.push_str(piece);
            continue;
        }
        let (plain, last) = piece.split_at(piece.char_indices().last().map_or(0, |(at, _)| at));
        text.push_str(plain);
        text.extend(last.encode_utf16().map(|unit| format!("\\u{unit:04x}")));
    }
}

/// The columns to show. The client's name appears only with `--wide`, and comes last because it may
/// contain spaces and scripts parse the other columns.
fn columns<'a>(header: &'a [&'a str], is_wide: bool) -> &'a [&'a str] {
    if is_wide { header } else { &header[..header.len() - 1] }
}

fn key_table(lines: &[KeyLine], is_wide: bool) -> String {
    let header = ["KEY", "TOKEN", "CLIENT", "HELD", "LEFT", "KEYS", "WAITERS", "NAME"];
    table(columns(&header, is_wide), lines, |KeyLine { key, holder, waiters }| {
        let key = visible(key);
        let waiters = waiters.to_string();
        let Some(holder) = holder else {
            let none = || "-".to_owned();
            return [key, none(), none(), none(), none(), none(), waiters, none()];
        };
        let HolderLine { token, who, held_ms, lease_left_ms, long_hold, keys } = holder;
        let (client, name) = client_cells(who);
        let held = seconds(*held_ms);
        let left = seconds(*lease_left_ms) + if *long_hold { "+" } else { "" };
        [key, token.to_string(), client, held, left, keys.to_string(), waiters, name]
    })
}

fn waiter_table(lines: &[WaiterLine], is_wide: bool) -> String {
    let header = ["WAITING CLIENT", "WAITED", "LEFT", "KEYS", "NAME"];
    table(columns(&header, is_wide), lines, |line| {
        let (client, name) = client_cells(&line.who);
        [client, seconds(line.waited_ms), seconds(line.wait_left_ms), line.keys.to_string(), name]
    })
}

/// Returns the cells for the `CLIENT` column (`application@address`) and the `NAME` column.
pub(super) fn client_cells(who: &ClientFields) -> (String, String) {
    let ClientFields { client, application, name } = who;
    let address = client.map_or("-".into(), |address| address.to_string());
    let client = match application {
        Some(application) => format!("{}@{address}", visible(application)),
        None => address,
    };
    (client, name.as_ref().map_or("-".into(), visible))
}

fn seconds(milliseconds: u64) -> String {
    format!("{}.{}s", milliseconds / 1_000, milliseconds % 1_000 / 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_of_a_key_do_not_reach_the_terminal() {
        let key = "é\x1b[2J\0\x7f\u{9b}\u{202e}\u{e0041}";
        let locks = Locks::Keys(vec![KeyLine { key: key.into(), holder: None, waiters: 1 }]);
        let (table, json) = (locks.table(false), locks.json().expect("JSON"));
        assert!(table.contains(r"é\u{1b}[2J\u{0}\u{7f}\u{9b}\u{202e}\u{e0041}  "), "{table}");
        assert!(json.contains(r"é\u001b[2J\u0000\u007f\u009b\u202e\udb40\udc41"), "{json}");
        assert_eq!(serde_json::from_str::<KeyLine>(&json).expect("JSON").key, key);
    }
}
