//! The keys that adapters make of the names of locks, by the rule in `clients/BEHAVIOUR.md`.

use ring::digest::{SHA256, digest};
use serde_json::Value;

pub(super) const FILE_NAME: &str = "inputs/lock-names.json";

/// Leaves room for the `#min` of a minimum-hold key.
const KEY_SIZE_BYTES_MAX: usize = 124;
/// Leaves room for `#` and the digest.
const BEGINNING_SIZE_BYTES_MAX: usize = 59;

/// Returns the note, the prefix and the name of each case.
fn cases() -> Vec<(&'static str, &'static str, String)> {
    let letters = |count| "a".repeat(count);
    vec![
        ("a plain name", "", "daily-report".into()),
        ("a prefix", "shop:", "daily-report".into()),
        ("spaces", "", " daily report ".into()),
        ("line ends", "", "a\r\nb".into()),
        ("an escape is escaped", "", "daily%20report".into()),
        ("a name cannot be a marker", "", "report#min".into()),
        ("the prefix is escaped too", "my shop#", "report".into()),
        ("other characters stay", "", "größe\t/:*?+\"\\".into()),
        ("only a prefix", "shop:", String::new()),
        ("nothing", "", String::new()),
        ("124 bytes", "", letters(124)),
        ("125 bytes", "", letters(125)),
        ("125 bytes with another end", "", letters(124) + "b"),
        ("too long with the prefix", "shop:", letters(120)),
        ("124 bytes once escaped", "", letters(121) + " "),
        ("too long once escaped", "", letters(122) + " "),
        ("bytes count, not characters", "", "ö".repeat(63)),
        ("a character ends at byte 59", "", letters(56) + &"€".repeat(30)),
        ("four bytes across the cut", "", letters(56) + &"🔒".repeat(20)),
        ("an escape across the cut", "", letters(57) + " " + &letters(70)),
    ]
}

fn key(text: &str) -> String {
    let escape = |char| match char {
        ' ' | '\n' | '\r' | '%' | '#' => format!("%{:02X}", u32::from(char)),
        _ => char.to_string(),
    };
    let escaped: String = text.chars().map(escape).collect();
    if escaped.len() <= KEY_SIZE_BYTES_MAX {
        return escaped;
    }
    let beginning = (0..=BEGINNING_SIZE_BYTES_MAX).rev().find_map(|end| escaped.get(..end));
    let hash = digest(&SHA256, escaped.as_bytes());
    let digits: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{}#{digits}", beginning.unwrap_or_default())
}

pub(super) fn to_json() -> String {
    let line = |((note, prefix, name), number): ((&str, &str, String), u32)| {
        let result = match key(&format!("{prefix}{name}")) {
            key if key.is_empty() => r#""expect":"reject""#.to_owned(),
            key => format!(r#""expect":"ok","key":{}"#, Value::from(key)),
        };
        let head = format!(r#""id":"lock-names-{number:03}","note":"{note}""#);
        format!(r#"{{{head},"prefix":"{prefix}","name":{},{result}}}"#, Value::from(name))
    };
    let lines: Vec<String> = cases().into_iter().zip(1..).map(line).collect();
    let head = format!(r#""format":1,"topic":"lock-names","case_count":{}"#, lines.len());
    format!("{{{head},\"cases\":[\n{}\n]}}\n", lines.join(",\n"))
}
