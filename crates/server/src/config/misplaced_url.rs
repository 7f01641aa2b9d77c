//! Rejects a client URL that was passed to the wrong flag or setting, without revealing its token.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, Command};
use ticketing_auth::is_url;

/// The value names of the arguments that accept any text, including a URL.
const FREE_TEXTS: [&str; 4] = ["COMMAND", "KEY", "TOKEN", "URL"];

/// Returns a validation error if clap has accepted a URL as some other value, such as a path.
pub(super) fn find(command: &Command, matches: &ArgMatches) -> Option<clap::Error> {
    let own = command.get_arguments().find_map(|arg| {
        let name = arg.get_value_names()?.first()?.as_str();
        let mut values = matches.try_get_raw(arg.get_id().as_str()).ok()??;
        let url = values.find(|value| is_url(value))?;
        if FREE_TEXTS.contains(&name) {
            return None;
        }

        let flag = arg.get_long().map_or(String::new(), |long| format!("--{long} "));
        let mut error = clap::Error::new(ErrorKind::ValueValidation);
        error.insert(ContextKind::InvalidArg, ContextValue::String(format!("{flag}<{name}>")));
        error.insert(ContextKind::InvalidValue, ContextValue::String(url.display().to_string()));
        Some(error)
    });
    own.or_else(|| {
        let (name, matches) = matches.subcommand()?;
        find(command.find_subcommand(name)?, matches)
    })
}

/// Returns a replacement for clap's error message, if that message would quote a URL.
pub(super) fn explain(error: &clap::Error) -> Option<String> {
    let text = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let argument = text(ContextKind::InvalidArg);
    let place = if is_url(&argument) || is_url(text(ContextKind::InvalidSubcommand)) {
        "an argument".to_owned()
    } else if is_url(text(ContextKind::InvalidValue)) {
        format!("the value of '{argument}'")
    } else {
        return None;
    };
    Some(format!(
        "{place} is a URL, which belongs in a client's TICKETING_URL, or after --url for `status`, \
         `locks` and `release`. To select a local server, use --listen IP:PORT or --admin-socket \
         PATH. For other values, see --help\n"
    ))
}
