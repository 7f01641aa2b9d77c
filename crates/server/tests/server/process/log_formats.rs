//! The log as JSON, and its priorities for the journal.

use super::rig::{Server, command, end};
use crate::support::{Client, eventually};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::MetadataExt;
use tempfile::NamedTempFile;

/// The server logs its limits and a warning about the placeholder, and then cannot read the file.
const FAILED_START: &str = "--listen 127.0.0.1:0 --token-file /no/${such}";

/// Runs the program to its end. `JOURNAL_STREAM` names its standard error, or another file.
fn log_of(line: &str, format: &str, is_journal: bool) -> String {
    let [log, other] = [(); 2].map(|()| NamedTempFile::new().expect("a file"));
    let journal = fs::metadata(if is_journal { &log } else { &other }).expect("it exists");
    let stream = format!("{}:{}", journal.dev(), journal.ino());
    let variables = [("JOURNAL_STREAM", &*stream), ("TICKETING_LOG_FORMAT", format)];
    let mut command = command(&Vec::from_iter(line.split(' ')), &variables);
    command.stderr(log.reopen().expect("it exists"));
    assert!(!end(command).status.success());
    fs::read_to_string(&log).expect("text")
}

fn objects(log: &str) -> Vec<Value> {
    let objects = log.lines().map(|line| serde_json::from_str::<Value>(line).expect(line));
    let is_complete = |object: &Value| {
        ["timestamp", "level", "message", "target"].iter().all(|name| object[name].is_string())
    };
    objects.inspect(|object| assert!(is_complete(object), "{object}")).collect()
}

#[test]
fn only_the_journal_gets_priorities() {
    for format in ["text", "json"] {
        for (line, expected) in [
            (FAILED_START, &["<3>", "<4>", "<6>"][..]),
            (&format!("{FAILED_START} check"), &["<3>", "<4>"]),
            ("--no-such-flag", &["<3>"]),
        ] {
            let log = log_of(line, format, true);
            let mut priorities: Vec<_> = log.lines().map(|line| &line[..3]).collect();
            priorities.sort_unstable();
            priorities.dedup();
            assert_eq!(priorities, expected, "{log}");
            let log = log_of(line, format, false);
            assert!(!log.lines().any(|line| line.starts_with('<')), "{log}");
        }
    }
}

#[test]
fn a_fatal_error_is_an_object_even_if_the_log_is_off() {
    for (line, words) in [
        (FAILED_START, "cannot be read"),
        (&format!("{FAILED_START} --log off"), "cannot be read"),
        ("--max-keys 0", "--max-keys"),
        ("--no-such-flag", "--no-such-flag"),
    ] {
        let last = objects(&log_of(line, "json", false)).pop().expect("a line");
        assert_eq!(last["level"], "ERROR");
        assert!(last["message"].to_string().contains(words), "{last}");
    }
    let log = log_of("status --max-keys 0", "json", false);
    assert!(log.starts_with("ticketing-server: "), "a command is for people: {log}");
}

#[test]
fn the_format_may_be_written_as_an_env_file_leaves_it() {
    for format in ["json\r", " JSON ", "\"json\""] {
        for (line, words) in [(FAILED_START, "cannot be read"), ("--no-such-flag", "--no-such")] {
            let last = objects(&log_of(line, format, false)).pop().expect("a line");
            assert!(last["message"].to_string().contains(words), "{last}");
        }
    }
    let log = log_of("--listen 127.0.0.1:0", "xml", false);
    assert!(log.contains("expected text or json"), "{log}");
}

#[test]
fn keys_and_fencing_tokens_are_strings() {
    let file = NamedTempFile::new().expect("a file");
    let server = Server::start_logging(&["--log-format=json"], file.reopen().expect("it exists"));
    let mut client = Client::open(server.address());
    let held = [(1, "42"), (2, "\"é\\")].map(|(id, key)| (key, client.take(id, key, 1).get()));
    for (key, token) in held {
        let token = token.to_string();
        eventually("the expiry is logged", || {
            let log = fs::read_to_string(&file).unwrap_or_default();
            let is_expiry = |it: &Value| it["key"] == key && it["token"] == token;
            log.ends_with('\n') && objects(&log).iter().any(is_expiry)
        });
    }
}
