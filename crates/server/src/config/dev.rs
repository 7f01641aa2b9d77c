//! What `ticketing-server dev` takes of the settings: no variables, and only some flags.

use super::{ConfigError, Settings};
use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, CommandFactory};
use std::ffi::OsString;

/// The settings whose flags it accepts. It chooses all others itself.
const ACCEPTED: [&str; 7] = [
    "log",
    "max-connections",
    "max-in-flight",
    "max-keys",
    "max-waiters-per-key",
    "memory-limit",
    "threads",
];

/// Whether the command is `dev`. Each setting before it must be one argument, with its value.
pub(super) fn is_asked_for(arguments: &[OsString]) -> bool {
    let is_word = |argument: &&OsString| !argument.as_encoded_bytes().starts_with(b"-");
    arguments.iter().skip(1).find(is_word).is_some_and(|command| command == "dev")
}

/// The program without variables, and with the defaults of a server that runs beside tests.
pub(super) fn adapt(program: Command) -> Command {
    program.mut_args(|setting| {
        let setting = setting.env(Resettable::Reset);
        let is_accepted = setting.get_long().is_some_and(|long| ACCEPTED.contains(&long));
        match setting.get_long() {
            Some("log") => setting.default_value("warn"),
            Some("threads") => setting.default_value("1"),
            _ => setting.hide(!is_accepted),
        }
    })
}

/// A fault for each flag that would have no effect.
pub(super) fn check(matches: &ArgMatches) -> Vec<ConfigError> {
    let settings = Settings::command();
    let given = settings.get_arguments().filter(|setting| {
        matches.value_source(setting.get_id().as_str()) == Some(ValueSource::CommandLine)
    });
    let refused = given.filter_map(clap::Arg::get_long).filter(|long| !ACCEPTED.contains(long));
    let fault = |long| {
        ConfigError::Value(format!(
            "--{long}: `dev` chooses this setting itself; use a flag of `ticketing-server dev \
             --help` after `dev`, or start a server without `dev`"
        ))
    };
    refused.map(fault).collect()
}
