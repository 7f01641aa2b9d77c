//! The settings of `ticketing-server dev`, which ignores environment variables and accepts only
//! some flags.

use super::values::parse_switch;
use super::{ConfigError, Settings, env_file};
use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, CommandFactory};
use std::ffi::OsString;

/// The settings that `dev` accepts as flags. It chooses all other settings itself.
const ACCEPTED: [&str; 9] = [
    "listen",
    "log",
    "long-holds",
    "max-connections",
    "max-in-flight",
    "max-keys",
    "max-waiters-per-key",
    "memory-limit",
    "threads",
];

/// Whether the subcommand is `dev`. Flags before it must already have the form `--flag=value`.
pub(super) fn is_asked_for(arguments: &[OsString]) -> bool {
    let is_word = |argument: &&OsString| !argument.as_encoded_bytes().starts_with(b"-");
    arguments.iter().skip(1).find(is_word).is_some_and(|command| command == "dev")
}

/// Adapts the parser for `dev`: ignores environment variables, hides unsupported flags, and changes
/// the defaults to the log level `warn` and a free port.
pub(super) fn adapt(program: Command) -> Command {
    program.mut_args(|setting| {
        let setting = setting.env(Resettable::Reset);
        let is_accepted = setting.get_long().is_some_and(|long| ACCEPTED.contains(&long));
        match setting.get_long() {
            Some("listen") => setting.default_value("127.0.0.1:0"),
            Some("log") => setting.default_value("warn"),
            _ => setting.hide(!is_accepted),
        }
    })
}

/// Returns warnings about [`ACCEPTED`] settings that are given only as environment variables, which
/// `dev` ignores. `TICKETING_LISTEN` gets none, because it is usually meant for the real server.
pub(crate) fn ignored_by_dev(
    arguments: impl Iterator<Item = OsString>,
    variable: impl Fn(String) -> Option<OsString>,
) -> impl Iterator<Item = String> {
    let own: Vec<_> = arguments.take_while(|argument| argument != "--").collect();
    ACCEPTED.into_iter().filter(|long| *long != "listen").filter_map(move |long| {
        let flag = format!("--{long}");
        let name = format!("TICKETING_{}", long.to_uppercase().replace('-', "_"));
        let value = variable(name.clone())?;
        let is_default =
            long == "long-holds" && parse_switch(&value.to_string_lossy()) == Ok(false);
        let is_given =
            own.iter().any(|word| word.to_string_lossy().split('=').next() == Some(&flag));
        (!is_default && !is_given).then(|| format!("`dev` ignores {name}; pass {flag} instead"))
    })
}

/// Returns an error for each flag that `dev` doesn't accept, and for `--` without a command.
pub(super) fn check(matches: &ArgMatches, arguments: &[OsString]) -> Vec<ConfigError> {
    let settings = Settings::command();
    let given = settings.get_arguments().filter(|setting| {
        matches.value_source(setting.get_id().as_str()) == Some(ValueSource::CommandLine)
    });
    let refused = given.filter_map(clap::Arg::get_long).filter(|long| !ACCEPTED.contains(long));
    let fault = |long| {
        ConfigError::Value(format!(
            "--{long}: `dev` chooses this setting itself; remove the flag (see `ticketing-server \
             dev --help`), or start a server without `dev`"
        ))
    };
    let mut faults: Vec<_> = refused.map(fault).collect();

    if matches.try_contains_id(env_file::LONG).is_ok_and(|is_given| is_given) {
        let fault = "--env-file: `dev` does not read environment variables or env files; use its \
                     flags, or leave out `dev`";
        faults.push(ConfigError::Value(fault.into()));
    }

    // Otherwise a script that runs `dev -- $COMMAND` with an empty variable would hang for ever.
    if arguments.iter().skip_while(|argument| *argument != "--").count() == 1 {
        faults.push(ConfigError::Value("no command follows `--`; add one, or remove `--`".into()));
    }
    faults
}
