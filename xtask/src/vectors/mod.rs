//! `cargo xtask vectors`: writes the golden vectors with a second encoder.
//!
//! The encoder follows the *Client protocol* page and shares no code with the codec that is tested.

mod case;
mod client_names;
mod encode;
mod handshake;
mod holds;
mod invalid_correlation;
mod invalid_frame;
mod invalid_handshake;
mod invalid_value;
mod line;
mod lock_names;
mod order;
mod peer;
mod replies;
mod requests;
mod token_files;

use crate::TaskResult;
use crate::root::repository;
use case::Topic;
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Fail if a file is out of date, without changing it.
    #[arg(long)]
    pub(crate) check: bool,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let topics = topics();
    if arguments.check {
        check(&topics)?
    } else {
        write(&topics)?
    }
    let case_count: usize = topics.iter().map(Topic::case_count).sum();
    println!("vectors: {case_count} cases in {} files", topics.len());
    Ok(())
}

/// Returns the ID and the bytes of every case of the client protocol.
pub(crate) fn all_bytes() -> Vec<(String, Vec<u8>)> {
    let marked = [line::hints(), holds::renewals(), client_names::frames()];
    topics().iter().chain(&marked).flat_map(Topic::bytes).collect()
}

/// Returns the ID and the bytes of every case of the cluster protocol.
pub(crate) fn all_peer_bytes() -> Vec<(&'static str, Vec<u8>)> {
    peer::cases()
}

fn topics() -> Vec<Topic> {
    vec![
        requests::acquire(),
        requests::release(),
        requests::acquire_set(),
        requests::release_set(),
        replies::single(),
        replies::cluster(),
        handshake::hello(),
        handshake::proof(),
        invalid_frame::requests(),
        invalid_frame::replies(),
        invalid_value::requests(),
        invalid_value::replies(),
        invalid_correlation::replies(),
        invalid_handshake::hello(),
        invalid_handshake::proof(),
        order::requests(),
    ]
}

fn directory() -> PathBuf {
    repository().join("vectors")
}

/// Returns the path in `vectors/` and the content of every file.
fn files(topics: &[Topic]) -> Vec<(String, String)> {
    let others = [
        (peer::FILE_NAME, peer::to_json()),
        (token_files::FILE_NAME, token_files::to_json()),
        (lock_names::FILE_NAME, lock_names::to_json()),
    ];
    let others = others
        .into_iter()
        .chain(line::files())
        .chain(holds::files())
        .chain(client_names::files())
        .map(|(name, content)| (name.to_owned(), content));
    topics.iter().map(|topic| (topic.file_name(), topic.to_json())).chain(others).collect()
}

fn write(topics: &[Topic]) -> TaskResult {
    for (name, content) in files(topics) {
        let path = directory().join(name);
        fs::write(&path, content).map_err(|error| format!("{}: {error}", path.display()))?;
    }
    Ok(())
}

/// Checks that the files have exactly the generated content and that there are no others.
fn check(topics: &[Topic]) -> TaskResult {
    let mut expected = BTreeSet::new();
    for (name, generated) in files(topics) {
        let path = directory().join(&name);
        let content = fs::read_to_string(&path)
            .map_err(|error| format!("{}: {error}; run `cargo xtask vectors`", path.display()))?;
        if content != generated {
            let name = path.display();
            return Err(format!("{name} is out of date; run `cargo xtask vectors`"));
        }
        expected.insert(name);
    }
    for entry in fs::read_dir(directory()).map_err(|error| format!("vectors/: {error}"))? {
        let name = entry.map_err(|error| format!("vectors/: {error}"))?.file_name();
        let name = name.to_string_lossy().into_owned();
        if name.ends_with(".json") && !expected.contains(&name) {
            return Err(format!("vectors/{name} belongs to no topic; remove the file"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_up_to_date() {
        check(&topics()).unwrap();
    }

    #[test]
    fn every_kind_has_enough_cases() {
        let count = |prefixes: &[&str]| -> usize {
            topics()
                .iter()
                .filter(|topic| prefixes.iter().any(|prefix| topic.file_name().starts_with(prefix)))
                .map(Topic::case_count)
                .sum()
        };
        assert!(count(&["request-"]) >= 40);
        assert!(count(&["reply-"]) >= 30);
        assert!(count(&["hello", "proof"]) >= 10);
        assert!(count(&["invalid-"]) >= 60);
        assert!(count(&["order-"]) >= 8);
    }

    #[test]
    fn cases_of_a_topic_are_unique() {
        for topic in topics() {
            let mut seen = BTreeSet::new();
            for case in topic.to_json().lines().filter(|line| line.starts_with("{\"id\"")) {
                let case: serde_json::Value =
                    serde_json::from_str(case.trim_end_matches(',')).expect("a JSON object");
                let mut identity = case.clone();
                for name in ["id", "note", "spec"] {
                    identity.as_object_mut().expect("an object").remove(name);
                }
                assert!(seen.insert(identity.to_string()), "twice: {case}");
            }
        }
    }
}
