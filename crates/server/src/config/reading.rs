//! Reads the command line and the environment, and collects all errors in them.

use super::check::{PREFIX, check_client_tls, check_environment, explain, setting_of};
use super::env_file::{self, EnvFiles};
use super::{ConfigError, Settings, dev, habits, help, joined, misplaced_url};
use clap::builder::Resettable;
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command, CommandFactory, Parser};
use std::ffi::OsString;
use ticketing_auth::excerpt;

/// The subcommands to which [`check_client_tls`] applies. `None` stands for running the server.
const SERVER_COMMANDS: [Option<&str>; 2] = [None, Some("check")];
/// Boolean flags that mean `true` when given without a value.
const SWITCHES: [&str; 3] = ["--auto-step-down", "--durable", "--long-holds"];

/// The parsed arguments and all errors. Invalid settings are left out, so that the remaining ones
/// can still be checked.
#[derive(Debug)]
pub(crate) struct Reading<P> {
    /// `None` if the command line couldn't be parsed even without the invalid settings.
    pub(crate) arguments: Option<P>,
    /// All errors. Each message tells the user what to do.
    pub(crate) faults: Vec<ConfigError>,
}

/// Parses the arguments and the process's environment into `P`, a clap parser that contains
/// [`Settings`]. `variables` is only checked for mistakes, such as unknown names. For `--help` and
/// `--version`, prints the text and exits.
///
/// Also returns the value for [`Settings::env_files`], and the variable names of the invalid
/// settings that were left out.
pub(crate) fn read_with_files<P: Parser>(
    arguments: impl Iterator<Item = OsString>,
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> (Reading<P>, EnvFiles, Vec<OsString>) {
    let mut arguments = with_settings_first(&P::command(), arguments);
    let is_dev = dev::is_asked_for(&arguments);
    let mut variables: Vec<_> = variables.collect();
    if is_dev {
        variables.clear();
    }
    let mut faults = check_environment(&variables);
    let mut dropped = unusable_variables(&variables, &mut faults);

    let mut files = if is_dev {
        EnvFiles::default()
    } else {
        EnvFiles::read(&arguments, &variables, &mut faults)
    };
    files.replace(&mut variables);
    files.add_flags(&mut arguments);

    let fault_of =
        |error: &mut clap::Error| ConfigError::Value(explain(error, |name| files.place_of(name)));
    let command = if is_dev { dev::adapt(P::command()) } else { P::command() };
    let mut command = help::hide_secrets(command);
    command = command.mut_args(|arg| match arg.get_env() {
        Some(variable) if dropped.iter().any(|name| name == variable) => arg.env(Resettable::Reset),
        _ => arg,
    });

    let mut matches = loop {
        let mut error = match command.clone().try_get_matches_from(&arguments) {
            Ok(matches) => match misplaced_url::find(&command, &matches) {
                Some(error) => error,
                None => break matches,
            },
            Err(error) if error.exit_code() == 0 => {
                let adapted = help::adapt(command, &arguments).try_get_matches_from(&arguments);
                adapted.err().unwrap_or(error).exit()
            }
            Err(error) => error,
        };

        let subcommand = arguments.iter().skip(1).find_map(|word| command.find_subcommand(word));
        habits::add_tip(&mut error, subcommand.map(Command::get_name));
        let fault = fault_of(&mut error);
        let is_new = !faults.contains(&fault);
        if is_new {
            faults.push(fault);
        }
        match without_fault(command, &mut arguments, &mut dropped, &error) {
            Some(rest) if is_new => command = rest,
            _ => return (Reading { arguments: None, faults }, files, dropped),
        }
    };

    let is_server = SERVER_COMMANDS.contains(&matches.subcommand_name());
    if is_server && !matches.contains_id("tls_cert") {
        faults.extend(check_client_tls(&variables).err());
    }
    if is_dev {
        faults.extend(dev::check(&matches, &arguments));
    }

    let arguments = P::from_arg_matches_mut(&mut matches);
    let arguments = arguments.map_err(|mut error| faults.push(fault_of(&mut error))).ok();
    (Reading { arguments, faults }, files, dropped)
}

/// Returns the names of the `TICKETING_*` variables that clap must not read: those that aren't
/// text, and those that have swallowed a setting, for which this adds an error. If Docker or
/// systemd has read the env file, only the value shows that two lines were joined.
fn unusable_variables(
    variables: &[(OsString, OsString)],
    faults: &mut Vec<ConfigError>,
) -> Vec<OsString> {
    let mut unusable = Vec::new();
    for (name, value) in variables {
        let Some(name) = name.to_str().filter(|name| name.starts_with(PREFIX)) else { continue };
        let fault = joined::fault(name, &value.to_string_lossy());
        if fault.is_some() || value.to_str().is_none() {
            unusable.push(name.into());
        }
        faults.extend(fault.map(|fault| ConfigError::Value(format!("{}: {fault}", excerpt(name)))));
    }
    unusable
}

/// Moves the settings' non-global flags in front of the subcommand, where clap expects them. Making
/// them all global wouldn't work: `release` has its own `--token`, and clap would check `requires`
/// and `conflicts_with` separately on each side of the subcommand.
fn with_settings_first(
    program: &Command,
    arguments: impl Iterator<Item = OsString>,
) -> Vec<OsString> {
    let mut arguments = arguments.peekable();
    let mut first = Vec::from_iter(arguments.next());
    let mut rest = Vec::new();
    let mut command = program;
    while let Some(mut argument) = arguments.next_if(|argument| argument != "--") {
        let text = argument.to_string_lossy().into_owned();
        let long = text.strip_prefix("--").and_then(|flag| flag.split('=').next());
        let flag_of = |command: &Command| {
            let flag = command.get_arguments().find(|arg| long.is_some() && arg.get_long() == long);
            flag.map(Arg::is_global_set)
        };
        let is_setting = match rest.is_empty() || long == Some(env_file::LONG) {
            true => flag_of(program).is_some(),
            false => flag_of(program) == Some(false) && flag_of(command).is_none(),
        };

        let is_value = |next: &OsString| next == "-" || !next.as_encoded_bytes().starts_with(b"-");
        // Rewrite as `--flag=value`, so that a flag without a value can't consume the subcommand.
        if SWITCHES.contains(&&*text) {
            let is_command = |next: &OsString| command.find_subcommand(next).is_some();
            let value = arguments.next_if(|next| is_value(next) && !is_command(next));
            argument.push("=");
            argument.push(value.unwrap_or_else(|| "true".into()));
        } else if is_setting && !text.contains('=') {
            argument.push("=");
            argument.push(arguments.next_if(is_value).unwrap_or_default());
        }

        if is_setting {
            first.push(argument);
        } else {
            command = command.find_subcommand(&text).unwrap_or(command);
            rest.push(argument);
        }
    }

    first.into_iter().chain(rest).chain(arguments).collect()
}

/// Removes the cause of `error`, so that parsing can be retried to find more errors.
///
/// If a required argument is missing, this drops all `requires` rules from `command`. If a setting
/// is invalid, it removes the setting's flag from `arguments`, makes `command` ignore its
/// environment variable, and adds that to `dropped`. Returns `None` for any other error.
fn without_fault(
    command: Command,
    arguments: &mut Vec<OsString>,
    dropped: &mut Vec<OsString>,
    error: &clap::Error,
) -> Option<Command> {
    if error.kind() == ErrorKind::MissingRequiredArgument {
        // This one error lists every unmet `requires` rule, so drop all those rules.
        return Some(command.mut_args(|arg| arg.requires(Resettable::Reset)));
    }

    let flag = error.get(ContextKind::InvalidArg)?.to_string();
    let setting = setting_of(&Settings::command(), &flag)?.clone();
    let long = flag.split(' ').next()?;
    dropped.extend(setting.get_env().map(OsString::from));

    let with_value = format!("{long}=");
    let mut is_value = false;
    arguments.retain(|argument| {
        let is_flag = argument == long;
        let is_both = argument.to_string_lossy().starts_with(&with_value);
        let is_kept = !is_flag && !is_both && !is_value;
        is_value = is_flag;
        is_kept
    });

    Some(command.mut_args(|arg| {
        if arg.get_id() == setting.get_id() { arg.env(Resettable::Reset) } else { arg }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults(arguments: &[&str], variables: &[(&str, &str)]) -> (bool, Vec<String>) {
        let arguments = [&["ticketing-server"], arguments].concat();
        let variables = variables.iter().map(|(name, value)| (name.into(), value.into()));
        let reading =
            read_with_files::<Settings>(arguments.iter().map(OsString::from), variables).0;
        let faults = reading.faults.iter().map(ToString::to_string).collect();
        (reading.arguments.is_some(), faults)
    }

    #[test]
    fn every_fault_is_found_and_the_rest_is_read() {
        let arguments = ["--max-keys", "0", "--threads=many", "--listen", "here", "--log", "info"];
        let variables = [("TICKETING_LISEN", "a"), ("TICKETING_SOLT", "1")];
        let (is_read, faults) = faults(&arguments, &variables);
        assert!(is_read);
        let parts =
            ["TICKETING_LISEN", "TICKETING_SOLT", "--max-keys", "--threads", "expected IP:PORT"];
        assert_eq!(faults.len(), parts.len(), "{faults:#?}");
        for part in parts {
            assert!(faults.iter().any(|fault| fault.contains(part)), "{part}: {faults:#?}");
        }
    }

    #[test]
    fn contradictions_and_missing_partners_do_not_hide_others() {
        let token = "0123456789abcdef";
        let arguments =
            ["--token", token, "--token-file", "f", "--tls-key", "k", "--slot", "x", "--slot=y"];
        let (is_read, faults) = faults(&arguments, &[]);
        assert!(is_read);
        for part in ["--token-file", "--tls-cert", "--slot"] {
            assert!(faults.iter().any(|fault| fault.contains(part)), "{part}: {faults:#?}");
        }
    }

    #[test]
    fn a_command_line_without_sense_has_one_fault() {
        for arguments in [&["--no-such-flag", "1"][..], &["no-such-command"]] {
            let (is_read, faults) = faults(arguments, &[]);
            assert!(!is_read && faults.len() == 1, "{faults:#?}");
        }
    }
}
