//! Sequences of slips in the rights file and its token files, with a reload after each.

use super::super::tokens::roster::{Roster, TokenSettings};
use super::{joined, prove};
use crate::config::Settings;
use clap::Parser;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use ticketing_test_models::network::Random;
use ticketing_test_models::seeds;

const SEED_COUNT: u64 = 200;
const STEP_COUNT: usize = 20;
/// Each application has a token in the rights file, or two in a file with its name.
const NAMES: [&str; 3] = ["shop", "bank", "mail"];

/// The application that owns a token, the token's number, and the application whose keys it opens.
type Access = (&'static str, u8, &'static str);

fn token(name: &str, number: u8) -> String {
    format!("9f2c41d7e0b85a36-{name}-{number}")
}

/// A correct rights file. An application's token line comes before or after its prefix.
fn intended(random: &mut Random) -> Vec<String> {
    let section = |name| {
        let tokens = match random.one_in(2) {
            true => format!("token {}", token(name, 0)),
            false => format!("token-file {name}"),
        };
        let mut lines = [format!("application {name}"), tokens, format!("prefix {name}/")];
        lines[1..].rotate_left(random.below(2) as usize);
        lines
    };
    NAMES.into_iter().flat_map(section).collect()
}

fn slip(lines: &mut Vec<String>, random: &mut Random) {
    let at = random.below(lines.len() as u64 + 1) as usize;
    let application = lines[at..].iter().position(|line| line.starts_with("application"));
    match (random.below(8), application) {
        (0..=2, Some(offset)) => _ = lines.remove(at + offset),
        (3, _) => lines.truncate(at),
        (4, _) if at < lines.len() => lines[at].insert_str(0, "# "),
        (5, _) if at < lines.len() => lines[at].insert_str(0, "// "),
        _ => lines.insert(at, "rotated after the leak".into()),
    }
}

fn access(roster: &Roster) -> BTreeSet<Access> {
    let mut found = BTreeSet::new();
    for (owner, number) in NAMES.into_iter().flat_map(|name| [(name, 0), (name, 1)]) {
        let rights = roster.tokens.find(b"message", &prove(&token(owner, number)));
        let rights = rights.and_then(|login| login.rights);
        let allows = |name: &&str| rights.iter().any(|it| it.allows(format!("{name}/").as_bytes()));
        found.extend(NAMES.into_iter().filter(allows).map(|keys| (owner, number, keys)));
    }
    found
}

/// Reads the rights file's `lines`, and a token file with the text `tokens` for each application.
fn reload(before: &Roster, lines: &[String], tokens: &[String; NAMES.len()]) -> Roster {
    static SETTINGS: LazyLock<TokenSettings> = LazyLock::new(|| {
        TokenSettings::new(&Settings::parse_from(["server", "--rights-file=rights"]))
    });
    before.reloaded(&SETTINGS, &mut |path| {
        let application = NAMES.iter().position(|name| path == *name);
        Ok(application.map_or(lines.join("\n"), |at| tokens[at].clone()).into())
    })
}

/// Starts with these rights, and with token files that list every token.
fn start(lines: &[String]) -> Roster {
    let tokens = NAMES.map(|name| format!("{}\n{}\n", token(name, 0), token(name, 1)));
    reload(&Roster::default(), lines, &tokens)
}

/// Whether the `application` line is gone, and another line of that application is left.
fn has_lost_application(accepted: &[String], lines: &[String]) -> bool {
    NAMES.iter().any(|name| {
        let heading = format!("application {name}");
        let is_token_line = |line: &String| line.starts_with("token") && line.contains(name);
        accepted.contains(&heading) && !lines.contains(&heading) && lines.iter().any(is_token_line)
    })
}

fn check(seed: u64) {
    let mut random = Random::new(seed);
    let intended = intended(&mut random);
    let mut server = start(&intended);
    let mut tokens = NAMES.map(|name| token(name, 0));
    let mut accepted = intended.clone();
    let mut lines = intended.clone();

    for step in 0..STEP_COUNT {
        match random.below(6) {
            0 => lines = accepted.clone(),
            1 => lines = intended.clone(),
            _ => {}
        }
        (0..random.below(3)).for_each(|_| slip(&mut lines, &mut random));
        let at = random.below(NAMES.len() as u64) as usize;
        let [old, new] = [0, 1].map(|number| token(NAMES[at], number));
        tokens[at] = [&old, &new, "", "Bad Gateway"][random.below(4) as usize].into();
        server = reload(&server, &lines, &tokens);

        let case = format!("step {step}: from {accepted:?} to {lines:?}");
        let is_valid = start(&lines).faults.is_empty() && !has_lost_application(&accepted, &lines);
        if is_valid && !joined(&server.faults).contains("taken over") {
            accepted = lines.clone();
        }

        let listed = access(&start(&accepted));
        let in_force = access(&server);
        assert!(in_force.is_subset(&listed), "{case}: {in_force:?}");
        for (owner, _, keys) in in_force.into_iter().filter(|_| !lines.is_empty()) {
            let has = |start: &str, name| {
                lines.iter().any(|line| line.starts_with(start) && line.contains(name))
            };
            assert!(has("token", owner) && has("prefix", keys), "{case}: {owner} has {keys}");
        }
    }
}

#[test]
fn a_token_only_has_keys_that_a_valid_file_gave_it_and_that_are_still_listed() {
    seeds::run(SEED_COUNT, check);
}
