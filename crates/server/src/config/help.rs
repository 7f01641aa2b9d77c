//! Chooses the settings that each subcommand's help shows. This does not affect parsing.

use super::env_syntax::contains_setting;
use super::secret::may_be_secret;
use clap::Command;
use std::ffi::OsString;
use std::path::Path;
use ticketing_auth::is_misplaced_secret;

/// Hides the settings that are irrelevant to the subcommand in `arguments` from the help. Flags
/// before the subcommand must already have the form `--flag=value`.
pub(super) fn adapt(program: Command, arguments: &[OsString]) -> Command {
    let words = arguments.iter().skip(1).filter_map(|argument| argument.to_str());
    let words: Vec<_> = words.filter(|word| !word.contains('=') && *word != "help").collect();
    let shown: &[&str] = match words[..] {
        ["locks" | "release" | "status", ..] => {
            &["env-file", "listen", "admin-socket", "operator-token-file"]
        }
        ["drain" | "step-down", ..] => &["env-file", "listen", "admin-socket"],
        ["check", ..] => &["env-file"],
        ["init", ..] => &["env-file", "state-dir"],
        ["cluster", "begin-again", ..] => {
            &["env-file", "cluster-id", "cluster-slots", "slot", "state-dir"]
        }
        ["cluster", "show", ..] => &["env-file", "cluster-id", "cluster-slots", "slot"],
        ["certificates" | "cluster" | "dev" | "history", ..] => &[],
        _ => return program,
    };

    program.mut_args(|setting| {
        let Some(&long) = shown.iter().find(|long| setting.get_long() == Some(**long)) else {
            return setting.hide(true);
        };
        let setting = setting.global(true).help_heading("Settings");
        match meaning_for_commands(long) {
            Some(text) => setting.help(text),
            None => setting,
        }
    })
}

/// Alternative help text for settings that mean something different to a command such as `status`
/// than to the server.
fn meaning_for_commands(long: &str) -> Option<&'static str> {
    match long {
        "listen" => Some("Listen address of the server, used to find it on this machine"),
        "admin-socket" => {
            Some("Path of the server's admin socket, if it was started with this setting")
        }
        "operator-token-file" => {
            Some("File with your operator token, for use with --url. The first token is used")
        }
        _ => None,
    }
}

/// Hides a variable's value from the help if it was mistakenly set to a URL or a private key, or if
/// it has swallowed another setting, which may be a token. The path of a file with secrets is only
/// shown if that file exists.
pub(super) fn hide_secrets(command: Command) -> Command {
    command.mut_args(|arg| {
        let variable = arg.get_env().unwrap_or_default().to_string_lossy();
        let is_secret = arg.get_env().and_then(std::env::var_os).is_some_and(|value| {
            // Search the whole value, because a URL may be a later item in a list.
            let text = value.to_string_lossy();
            let path = Path::new(&value);
            text.contains("://")
                || contains_setting(&text)
                || is_misplaced_secret(path)
                || may_be_secret(&variable, path)
        });
        if is_secret { arg.hide_env_values(true) } else { arg }
    })
}
