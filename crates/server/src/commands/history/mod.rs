//! `ticketing-server history`: shows who held a key, using saved logs.

mod clocks;
mod fields;
mod format;
mod line;
mod locks;
mod record;
#[cfg(test)]
mod tests;
mod time;
mod timeline;

use crate::commands::locks::{json_lines, parse_key};
use crate::commands::output::{print_list, print_warnings};
use line::Line;
use record::{Numbering, Record};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use ticketing_auth::{check_mark, visible, visible_path};
use time::Time;

/// Longer lines aren't read, to bound memory use. The server's own lines are much shorter.
const LINE_SIZE_BYTES_MAX: u64 = 64 * 1024;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The whole key. It is not treated as a prefix.
    #[arg(value_parser = parse_key)]
    key: String,
    /// The logs of all nodes, as text or JSON, in any order. Use - for standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Show the locks around this time instead of the latest ones. Include the time zone, as in
    /// '2027-01-04 13:00 +01:00' or 2027-01-04T12:00:00.250Z.
    #[arg(long, value_name = "TIME", value_parser = Time::parse)]
    at: Option<Time>,
    /// Show this many locks or, with --at, this many on each side of that time. Locks that may
    /// overlap those are shown too.
    #[arg(long, value_name = "COUNT", default_value = "10", value_parser = parse_limit)]
    limit: NonZeroUsize,
    /// Print a line of JSON for each lock and each gap.
    #[arg(long)]
    json: bool,
}

fn parse_limit(text: &str) -> Result<NonZeroUsize, &'static str> {
    text.parse().map_err(|_| "expected a number of at least 1")
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let Arguments { key, files, at, limit, json } = arguments;
    let mut record = Record::new(at.unwrap_or(Time::MAX), limit.get());

    let mut has_grants = false;
    let mut has_damage = false;
    for path in files {
        let is_stdin = path == Path::new("-");
        let name = if is_stdin { "standard input".to_owned() } else { visible_path(path) };
        let result = match is_stdin {
            true => read(io::stdin().lock(), key, &mut record),
            false => File::open(path).and_then(|it| read(BufReader::new(it), key, &mut record)),
        };
        let (content, damaged_count) =
            result.map_err(|error| format!("cannot read {name}: {error}"))?;

        has_grants |= matches!(content, Content::Grants | Content::MixedGrants);
        has_damage |= damaged_count > 0;
        let warnings = content.warning().map(str::to_owned).into_iter();
        let warnings = warnings.chain((damaged_count > 0).then(|| damage_warning(damaged_count)));
        print_warnings(&warnings.map(|warning| format!("{name} {warning}")).collect::<Vec<_>>());
    }

    if !has_grants {
        return Err("found no lines about grants that this command can read".into());
    }
    if record.locks.is_empty() && !has_damage {
        print_warnings(&[format!(
            "these logs contain no lock of the key {}; check its spelling, and that it began with \
             one of the prefixes in TICKETING_LOG_GRANTS",
            visible(key)
        )]);
    }

    let rows = timeline::rows(&record);
    print_list(&if *json { json_lines(&rows)? } else { format::text(&rows, *at) })?;
    Ok(ExitCode::SUCCESS)
}

/// The warning that follows the name of a file with `count` unreadable lines.
fn damage_warning(count: u64) -> String {
    format!(
        "has {count} line{} that could not be read, so locks may be missing; export the server's \
         lines whole, one per line and not wrapped in JSON or CSV, as `journalctl --output cat` \
         does",
        if count == 1 { "" } else { "s" }
    )
}

/// What a file has turned out to contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    Grants,
    /// Lines of several processes, which can't be told apart because they have no `run`.
    MixedGrants,
    /// Lines about grants, none of which could be parsed.
    UnreadableGrants,
    Binary,
    NoGrants,
}

impl Content {
    /// Judges a file by its first bytes, in case that it has no lines about grants.
    fn of_start(bytes: &[u8]) -> Self {
        if bytes.contains(&0) { Self::Binary } else { Self::NoGrants }
    }

    /// The warning that follows the file's name.
    const fn warning(self) -> Option<&'static str> {
        Some(match self {
            Self::Grants | Self::UnreadableGrants => return None,
            Self::MixedGrants => {
                "has lines from version 0.1.12 that are out of order or from several nodes, so you \
                 will see extra gaps; pass each node's log as a separate file, oldest line first"
            }
            Self::Binary => "is compressed, binary or UTF-16; decompress it, or export it as UTF-8",
            Self::NoGrants => {
                "has no lines about grants; a server only logs them if TICKETING_LOG_GRANTS is \
                 set, and writes them to standard error"
            }
        })
    }
}

/// Adds a file's lines to `record`. Also returns how many lines were damaged or too long. Those are
/// skipped, so they show as gaps.
fn read(mut file: impl BufRead, key: &str, record: &mut Record) -> io::Result<(Content, u64)> {
    let start = file.fill_buf()?;
    check_mark(start).map_err(io::Error::other)?;

    let mut content = Content::of_start(start);
    let mut numbering = Numbering::default();
    let mut damaged_count = 0;

    let mut bytes = Vec::new();
    while file.by_ref().take(LINE_SIZE_BYTES_MAX).read_until(b'\n', &mut bytes)? > 0 {
        let line = if bytes.len() as u64 == LINE_SIZE_BYTES_MAX && !bytes.ends_with(b"\n") {
            file.skip_until(b'\n')?;
            Line::Damaged
        } else {
            Line::parse(&bytes, key)
        };
        bytes.clear();

        match line {
            Line::Numbered(line) => {
                record.add(line, &mut numbering);
                content = if numbering.is_mixed() { Content::MixedGrants } else { Content::Grants };
            }
            Line::Forced(release) => record.add_forced(release),
            Line::Damaged => damaged_count += 1,
            Line::Other => {}
        }
    }

    Ok(match content {
        Content::Binary => (content, 0),
        Content::NoGrants if damaged_count > 0 => (Content::UnreadableGrants, damaged_count),
        _ => (content, damaged_count),
    })
}
