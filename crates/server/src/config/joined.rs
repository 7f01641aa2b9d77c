//! Finds a setting that has become part of another variable's value, or of a comment. That happens
//! when `echo … >>` appends it to an env file that has no final newline. Messages never quote the
//! line, because the setting may be a token.

use super::Settings;
use super::check::PREFIX;
use super::env_words::{before_comment, split_comment, without_quoted};
use clap::CommandFactory;
use ticketing_engine::limits::OLD_LEASES_WAIT_SECONDS;

pub(super) const STATE_DIR: &str = "TICKETING_STATE_DIR";

/// Returns an error message if the `value` of the variable `name`, as it was written, or the
/// comment after it has swallowed one of the server's settings.
pub(super) fn fault(name: &str, value: &str) -> Option<String> {
    // Only a systemd unit has such lines. In an env file, they set a variable of this name.
    if name == "EnvironmentFile" {
        return Some(format!(
            "`EnvironmentFile=` only works in a systemd unit, so that file is not read; delete \
             this line, and copy the file's settings here if you need them. If that changes \
             {STATE_DIR}, and the server has already run with this file, {}",
            leave_state_dir()
        ));
    }
    if name == "Environment"
        && let assignments = before_comment(value)
        && let Some(setting) = find_setting(assignments, |_| true)
    {
        return Some(format!(
            "{setting} is not set by this line, because `Environment=` only works in a systemd \
             unit; leave out `Environment=` and the quotes around the setting, and put each \
             setting on its own line{}",
            precaution(assignments.contains(STATE_DIR))
        ));
    }

    let plain = without_quoted(value);
    let (value, comment) = split_comment(&plain);
    let Some(setting) = find_setting(value, |_| true) else { return fault_in_comment(comment) };

    // In one of our own variables, quotes would only hide the mistake.
    let quotes = match name.starts_with(PREFIX) {
        true => "",
        false => ", or put that value in quotes if it is meant for another program",
    };
    Some(format!(
        "{setting} is part of another variable's value, probably because a line break is missing; \
         put it on its own line{quotes}{}",
        precaution(name == STATE_DIR || setting == STATE_DIR)
    ))
}

/// Returns an error message if a setting directly follows a word or a sentence of `comment`.
pub(super) fn fault_in_comment(comment: &str) -> Option<String> {
    // Letters without case don't count, because Chinese and Japanese have no spaces between words.
    let ends_word =
        |last: char| last.is_lowercase() || last.is_uppercase() || matches!(last, '0'..='9' | '.');
    let setting = find_setting(&without_quoted(comment), |before| before.ends_with(ends_word))?;

    Some(format!(
        "{setting} is part of a comment, probably because a line break is missing; put it on its \
         own line, or put it in quotes if it belongs to the comment{}",
        precaution(setting == STATE_DIR)
    ))
}

/// The sentence that follows a remedy, if that remedy changes the state directory.
pub(super) fn precaution(changes_state_dir: bool) -> String {
    match changes_state_dir {
        true => format!(
            ". That changes {STATE_DIR}, so if the server has already run with this file, {}",
            leave_state_dir()
        ),
        false => String::new(),
    }
}

/// How to leave a wrong state directory safely. Moving that directory isn't safe, because the
/// intended one may have live locks too.
pub(super) fn leave_state_dir() -> String {
    format!(
        "keep it stopped for {OLD_LEASES_WAIT_SECONDS} s so that its leases expire. In a cluster, \
         instead restart one node at a time with an empty directory, while all the others are \
         healthy"
    )
}

/// Returns the first setting that is followed by `=`, and for which the text before it `counts`.
fn find_setting(text: &str, counts: impl Fn(&str) -> bool) -> Option<String> {
    text.match_indices(PREFIX).find_map(|(at, _)| {
        let (name, _) = text[at..].split_once('=')?;
        (counts(&text[..at]) && is_setting(name)).then(|| name.to_owned())
    })
}

fn is_setting(name: &str) -> bool {
    Settings::command().get_arguments().any(|arg| arg.get_env() == Some(name.as_ref()))
}

/// Whether `text` has the name of a setting in any spelling, such as `ticketing.token`.
pub(super) fn mentions_setting(text: &str) -> bool {
    let text = text.to_ascii_uppercase().replace(['-', '.'], "_");
    let is_in_name = |each: char| each.is_ascii_alphanumeric() || each == '_';
    let mut names = text.match_indices(PREFIX).map(|(at, _)| &text[at..]);
    names.any(|rest| rest.split(|each| !is_in_name(each)).next().is_some_and(is_setting))
}
