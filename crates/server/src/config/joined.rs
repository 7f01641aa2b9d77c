//! Finds a setting that has become part of another variable's value. That happens when `echo … >>`
//! appends it to an env file that has no final newline. Messages never quote the value, because the
//! setting may be a token.

use super::Settings;
use super::check::PREFIX;
use super::env_words::{without_quoted, words};
use clap::CommandFactory;
use ticketing_engine::limits::OLD_LEASES_WAIT_SECONDS;

const STATE_DIR: &str = "TICKETING_STATE_DIR";

/// Returns an error message if the `value` of the variable `name`, as it was written, has swallowed
/// one of the server's settings.
pub(super) fn fault(name: &str, value: &str) -> Option<String> {
    let is_ours = name.starts_with(PREFIX);
    let setting = swallowed_setting(value, is_ours)?;

    let further = if name == STATE_DIR || setting == STATE_DIR {
        format!(", and if the server has already run without it, {}", leave_state_dir())
    } else if is_ours {
        String::new()
    } else {
        ", or put that value in quotes if it is meant for another program".into()
    };
    Some(format!(
        "{setting} is part of another variable's value, probably because a line break is missing; \
         put it on its own line{further}"
    ))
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

/// Returns the first setting that `value` assigns outside quotes. Unless the variable `is_ours`, it
/// may pass the setting on to another program, which doesn't count.
fn swallowed_setting(value: &str, is_ours: bool) -> Option<String> {
    let text = without_quoted(&words(value).join(" "));
    text.match_indices(PREFIX).find_map(|(at, _)| {
        let (name, _) = text[at..].split_once('=')?;
        let is_swallowed = is_ours || !is_passed_on(&text[..at]);
        (is_swallowed && is_setting(name)).then(|| name.to_owned())
    })
}

/// Whether an assignment that follows the text `before` is an argument or a list item of its own,
/// as after `env `, `-D`, `--env=`, `--set env.` or `A=1,`.
fn is_passed_on(before: &str) -> bool {
    if let Some(earlier) = before.strip_suffix(' ') {
        // The appended line may begin with `export`.
        return !earlier.ends_with("export") || earlier.ends_with(" export");
    }

    let is_short_option = |word: &str| matches!(word.as_bytes(), [b'-', b'A'..=b'Z' | b'a'..=b'z']);
    let has_option = before.split(' ').any(|word| word.starts_with('-'));
    before.rsplit(' ').next().is_some_and(is_short_option)
        || has_option && before.ends_with(['=', '.', '_'])
        || before.ends_with([',', '{'])
}

fn is_setting(name: &str) -> bool {
    Settings::command().get_arguments().any(|arg| arg.get_env() == Some(name.as_ref()))
}
