//! What random edits and reloads do to the connections that are open.

use super::Rig;
use crate::config::Settings;
use crate::lifecycle::engine_settings::engine_settings;
use crate::limits::{CREDENTIAL_CHECK_PAUSE, CREDENTIAL_READ_TIME_MAX};
use clap::Parser;
use std::time::Duration;
use ticketing_engine::requests::Engine;
use ticketing_lock_core::{Instant, SessionId};
use ticketing_test_models::network::Random;

const SEED_COUNT: u64 = 100;
const STEP_COUNT: usize = 40;
const NOW: Instant = Instant::from_nanos(0);
const KEYS: [&str; 5] = ["a/1", "a/b/1", "b/1", "c/1", "other"];
const TOKENS: [&str; 7] = [
    "the-token-number-0",
    "the-token-number-1",
    "the-token-number-2",
    "the-token-number-3",
    "'the-token-number-1'",
    "'the-token-number-2'",
    "the-token-number-4",
];
const RIGHTS: [&str; 13] = [
    "application a",
    "token the-token-number-0",
    "prefix a/",
    "application b",
    "token the-token-number-1",
    "prefix a/b/",
    "prefix b/",
    "application c",
    "token-file of-c",
    "prefix c/",
    "application d",
    "token the-token-number-3",
    "all-keys",
];
/// The name of each file, and the lines that it may have.
const FILES: [(&str, &[&str]); 3] = [("tokens", &TOKENS), ("rights", &RIGHTS), ("of-c", &TOKENS)];

type Contents = [Vec<&'static str>; FILES.len()];

/// The parts of a server that decide which keys a connection may use.
struct Server {
    rig: Rig,
    engine: Engine,
    sessions: Vec<SessionId>,
}

fn files(contents: &Contents) -> Vec<(&'static str, String)> {
    FILES.iter().zip(contents).map(|((name, _), lines)| (*name, lines.join("\n"))).collect()
}

impl Server {
    fn start(contents: &Contents) -> Self {
        let flags = ["--token-file", "tokens", "--rights-file", "rights"];
        let rig = Rig::start(&files(contents), &flags).expect("valid");
        let engine = Engine::new(&engine_settings(&rig.settings, NOW).expect("random bytes"));
        Self { rig, engine, sessions: Vec::new() }
    }

    fn connect(&mut self, token: &str) {
        if let Some(login) = self.rig.client(token) {
            let session = self.engine.reserve(0).expect("room");
            self.engine.open_as(session, login).expect("no limit");
            self.sessions.push(session);
        }
    }

    /// Returns whether all files are in force.
    fn reload(&mut self, contents: &Contents) -> bool {
        files(contents).iter().for_each(|(name, content)| self.rig.write(name, content));
        self.rig.reload();
        self.rig.faults().is_empty()
    }

    /// Returns the connections that the server ends.
    fn review(&mut self, grace: Duration, now: Instant) -> Vec<SessionId> {
        let tokens = self.rig.tokens();
        self.engine.review_logins(&|id| tokens.accepted(id), grace, now)
    }

    /// For each connection and key, whether the one may use the other.
    fn allowed(&self) -> Vec<bool> {
        let rights = self.sessions.iter().map(|session| self.engine.rights(*session));
        rights
            .flat_map(|it| KEYS.map(|key| it.is_none_or(|it| it.allows(key.as_bytes()))))
            .collect()
    }
}

/// Whether an `application` line is deleted together with further lines of that application. What
/// is left of it is then meant for the one above.
fn hands_over_keys(before: &[&str], after: &[&str]) -> bool {
    let mut sections = before.chunk_by(|_, next| !next.starts_with("application"));
    sections.any(|section| {
        let (name, lines) = (section[0], &section[1..]);
        !after.contains(&name) && !after.windows(lines.len()).any(|kept| kept == lines)
    })
}

#[test]
fn no_open_connection_gains_a_key_by_a_deletion() {
    let mut narrowed_count = 0;
    for seed in 0..SEED_COUNT {
        let mut random = Random::new(seed);
        let mut pick = |count: usize| random.below(count as u64) as usize;
        let mut valid: Contents = [vec![TOKENS[6]], RIGHTS.to_vec(), vec![TOKENS[2]]];
        let mut rig = Server::start(&valid);
        TOKENS.iter().for_each(|token| rig.connect(token));
        for step in 0..STEP_COUNT {
            let (before, mut contents, is_deletion) = (rig.allowed(), valid.clone(), pick(2) == 0);
            for _ in 0..=pick(3) {
                // Most edits are those of the rights file.
                let file = [0, 1, 1, 1, 2][pick(5)];
                let (lines, choice) = (&mut contents[file], FILES[file].1);
                if !is_deletion {
                    lines.insert(pick(lines.len() + 1), choice[pick(choice.len())]);
                } else if !lines.is_empty() {
                    lines.remove(pick(lines.len()));
                }
            }
            let is_accident = is_deletion && !hands_over_keys(&valid[1], &contents[1]);
            let is_valid = rig.reload(&contents);
            // A new connection may come before the open ones have got their present rights.
            rig.connect(TOKENS[pick(TOKENS.len())]);
            let early = rig.allowed();
            rig.review(Duration::MAX, NOW);
            for after in [early, rig.allowed()].iter().filter(|_| is_accident) {
                let changes = || before.iter().zip(after).filter(|(was, is)| was != is);
                let has_gained = changes().any(|(_, is)| *is);
                assert!(!has_gained, "seed {seed}, step {step}: from {valid:?} to {contents:?}");
                narrowed_count += changes().count();
            }
            if is_valid {
                valid = contents;
            } else if rig.reload(&valid) {
                rig.review(Duration::MAX, NOW);
            } else {
                // The edit has added a line `application`, which cannot be deleted alone.
                break;
            }
        }
    }
    assert!(narrowed_count > 500, "deletions took only {narrowed_count} keys away");
}

#[test]
fn by_default_a_removed_token_loses_its_connections_after_two_minutes() {
    let grace = Settings::parse_from(["server"]).removed_token_grace;
    // One reload may find a half-written file, and the next one has to repair that in time.
    let reload_time_max = 2 * CREDENTIAL_CHECK_PAUSE + CREDENTIAL_READ_TIME_MAX;
    assert!(grace > 2 * reload_time_max);

    let with = |tokens: &[&'static str]| [tokens.to_vec(), RIGHTS[..3].to_vec(), Vec::new()];
    let mut rig = Server::start(&with(&TOKENS[1..3]));
    TOKENS[..3].iter().for_each(|token| rig.connect(token));
    assert!(rig.reload(&with(&TOKENS[1..2])));

    let ended = [0, 119, 120].map(|it| rig.review(grace, Instant::from_nanos(it * 1_000_000_000)));
    assert_eq!(ended, [vec![], vec![], vec![rig.sessions[2]]]);
}
