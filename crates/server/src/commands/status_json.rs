//! Converts a server's status text to JSON. The command does this itself, so that it works with
//! servers of any version.

use crate::admin::client::status_text::StatusText;
use serde_json::{Map, Value, json};

/// Status fields that are always strings, even if their values look like numbers.
const TEXTS: [&str; 4] = ["checksum", "most_keys_application", "most_keys_name", "version"];

/// Converts the status to an object with a field for each line. Lines that can occur repeatedly,
/// such as `fault`, are collected in one field. If any other line is repeated, the first one wins.
pub(crate) fn status_json(status: &StatusText) -> Value {
    let mut fields = Map::new();
    let mut files = Map::new();
    let mut faults = Vec::new();
    let mut members = Vec::new();
    let mut applications = Vec::new();
    let mut tokens = Vec::new();
    let mut warnings = Vec::new();
    let mut differences = Vec::new();

    for (name, rest) in status.fields() {
        match name {
            "fault" => faults.push(rest),
            "differs" => differences.push(pairs(rest)),
            "member" => members.push(pairs(rest)),
            "application" => applications.push(pairs(rest)),
            "token" => tokens.push(pairs(rest)),
            "warning" => warnings.push(rest),
            _ if fields.contains_key(name) || files.contains_key(name) => {}
            "leader_slot" if rest == "none" => drop(fields.insert(name.into(), Value::Null)),
            "operators" => drop(fields.insert(name.into(), rest.split(',').collect())),
            _ if name.starts_with("TICKETING_") => drop(files.insert(name.into(), pairs(rest))),
            _ if TEXTS.contains(&name) => drop(fields.insert(name.into(), rest.into())),
            _ => drop(fields.insert(name.into(), typed(rest))),
        }
    }

    fields.insert("differences".into(), differences.into());
    fields.insert("faults".into(), faults.into());
    fields.insert("files".into(), files.into());
    fields.insert("members".into(), members.into());
    fields.insert("applications".into(), applications.into());
    fields.insert("tokens".into(), tokens.into());
    fields.insert("warnings".into(), warnings.into());
    fields.into()
}

/// Parses space-separated `name=value` pairs into a JSON object.
fn pairs(text: &str) -> Value {
    let pairs = text.split(' ').filter_map(|word| word.split_once('='));
    let field = |(name, value): (&str, &str)| match name {
        "names" | "settings" => (name.to_owned(), value.split_terminator(',').collect()),
        "application" | "name" => (name.to_owned(), value.into()),
        _ => (name.to_owned(), typed(value)),
    };
    Value::Object(pairs.map(field).collect())
}

fn typed(text: &str) -> Value {
    match serde_json::from_str(text) {
        Ok(value @ (Value::Bool(_) | Value::Number(_))) => value,
        _ => json!(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert(text: &str) -> Value {
        status_json(&StatusText::parse(text.into()).expect("a status"))
    }

    #[test]
    fn the_first_line_of_a_single_valued_field_wins() {
        let first = "mode single\nready false\nTICKETING_TOKEN_FILE tokens=1\n";
        let repeated = format!("{first}ready true\nTICKETING_TOKEN_FILE tokens=2\n");
        assert_eq!(convert(&repeated), convert(first));
    }

    #[test]
    fn operators_are_a_list_of_names() {
        assert_eq!(convert("mode single\noperators 7\n")["operators"], json!(["7"]));
        assert_eq!(convert("mode single\noperators a,true\n")["operators"], json!(["a", "true"]));
    }

    #[test]
    fn values_have_types_and_repeated_lines_are_lists() {
        let text = "mode cluster\nready false\nterm 7\nleader_slot none\n\
            checksum 1234567890123e45\nwaiting_for the election of a leader\n\
            member slot=0 voter=true\nmember slot=1 voter=false lag=3\n\
            memory_left_for_locks_megabytes 18446744073709551615\nversion 1.0\n\
            fault one \"thing\"\nfault 2\nTICKETING_TOKEN_FILE tokens=2\n\
            TICKETING_TLS_CERT ended=2020-01-01 days_left=-3 names=a.example,::1\n\
            differs slot=2 settings=tls,rights\n\
            warning odd\napplication name=7 connections=2\ntoken application=7 connections=2\n";
        let expected = json!({
            "mode": "cluster", "ready": false, "term": 7, "leader_slot": null,
            "checksum": "1234567890123e45", "waiting_for": "the election of a leader",
            "members": [{"slot": 0, "voter": true}, {"slot": 1, "voter": false, "lag": 3}],
            "memory_left_for_locks_megabytes": u64::MAX, "version": "1.0",
            "differences": [{"slot": 2, "settings": ["tls", "rights"]}],
            "faults": ["one \"thing\"", "2"],
            "warnings": ["odd"], "applications": [{"name": "7", "connections": 2}],
            "tokens": [{"application": "7", "connections": 2}],
            "files": {
                "TICKETING_TOKEN_FILE": {"tokens": 2},
                "TICKETING_TLS_CERT":
                    {"ended": "2020-01-01", "days_left": -3, "names": ["a.example", "::1"]},
            },
        });
        assert_eq!(convert(text), expected);
        let bare = json!({
            "mode": "single", "differences": [], "faults": [], "files": {}, "members": [],
            "applications": [], "tokens": [], "warnings": [],
        });
        assert_eq!(convert("mode single\n"), bare);
    }
}
