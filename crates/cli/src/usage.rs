//! Explains a command line that cannot be parsed.

use crate::args::Arguments;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, CommandFactory};
use ticketing_auth::{excerpt, stray_word};

/// Commands of `ticketing-server` that people try with this program.
const SERVER_COMMANDS: [&str; 9] =
    ["check", "cluster", "dev", "drain", "history", "locks", "release", "status", "step-down"];

/// Words that people know from flock, redis-cli, etcdctl and kubectl: the command in which each is
/// an error (empty for any), the words, and their tip.
const HABITS: &[(&str, &str, &str)] = &[
    ("lock", "-n --nb --nonblock --nonblocking", "to try only once, use '--wait 0s'"),
    ("lock", "-w --timeout", "to limit the wait, use '--wait 30s'"),
    ("lock", "--ttl", "to set when the lock expires, use '--lease 60s'"),
    ("lock", "-E --conflict-exit-code", "to choose that exit code, use '--skip-exit-code CODE'"),
    ("lock", "-c --command", "to run a shell command, end with: -- sh -c 'COMMAND'"),
    ("lock", "-e -x --exclusive", "every lock is exclusive, so leave this flag out"),
    ("lock", "-s --shared", "there are no shared locks; every lock is exclusive"),
    ("ping", "-c", "to set the number of measurements, use '--count COUNT'"),
    (
        "",
        "-a --pass --passwd --password --token",
        "set TICKETING_TOKEN, or save the token in a file and use '--token-file PATH'",
    ),
    (
        "",
        "-p --endpoints --host --port --server",
        "to choose the server, use '--addresses HOST:PORT'",
    ),
    ("", "--cacert", "to trust a CA, use '--tls-ca PATH'"),
    ("", "unlock", "`ticketing lock KEY -- COMMAND` releases the lock when its command ends"),
];

/// Renders a usage error. If the program was run without arguments, the result is the help text.
pub(crate) fn explain(mut error: clap::Error) -> String {
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand)
        && SERVER_COMMANDS.contains(&&**name)
    {
        return format!(
            "ticketing: `{name}` is a server command; run `ticketing-server {name}` on the \
             server's machine\n"
        );
    }
    if let Some(flag) = flag_with_swapped_letters(&error) {
        error.insert(ContextKind::SuggestedArg, ContextValue::String(flag));
    }
    if error.get(ContextKind::SuggestedArg).is_some() {
        error.insert(ContextKind::Suggested, ContextValue::None);
    }
    // clap suggests `--` before a value with a leading hyphen, but here `--` starts the command.
    if error.get(ContextKind::Suggested).is_some_and(|tip| tip.to_string().contains("use '-- ")) {
        error.remove(ContextKind::Suggested);
        if lacks_key() {
            set_tip(&mut error, "to pass a key that begins with a hyphen, use '--key KEY'");
        }
    }
    // clap would suggest `--token-file` or `--pass-token`, which make a secret a path or a key.
    if let Some(tip) = habit(&error) {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        set_tip(&mut error, tip);
    }
    if lacks_separator(&error) {
        // A flag that comes later may belong to the command.
        let is_early = error
            .get(ContextKind::InvalidArg)
            .is_some_and(|unknown| key_count_before(&unknown.to_string()) <= 1);
        let separator = "put '--' before the command, as in 'ticketing lock KEY -- ./job.sh'";
        let tips = habit(&error).filter(|_| is_early).into_iter().chain([separator]);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(tips.map(Into::into).collect()),
        );
    }
    // clap quotes invalid values verbatim, so escape and shorten them.
    let is_stray =
        matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument);
    for kind in [ContextKind::InvalidArg, ContextKind::InvalidSubcommand, ContextKind::InvalidValue]
    {
        if let Some(ContextValue::String(text)) = error.get(kind) {
            let shown = match text.split_once("://") {
                // The URL may contain a token, so show only its scheme. Replace clap's suggestion
                // too, which may quote the URL.
                Some((scheme, _)) => {
                    let shown = format!("{}://...", excerpt(scheme));
                    set_tip(
                        &mut error,
                        "to set the server's URL, use TICKETING_URL or '--url URL'",
                    );
                    shown
                }
                None if is_stray => stray_word(text),
                None => excerpt(text),
            };
            error.insert(kind, ContextValue::String(shown));
        }
    }
    error.render().to_string().replacen("error: ", "ticketing: ", 1)
}

fn set_tip(error: &mut clap::Error, tip: &'static str) {
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
}

/// The tip for an unknown flag or command, if [`HABITS`] has one.
fn habit(error: &clap::Error) -> Option<&'static str> {
    let word = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand)?.to_string(),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg)?.to_string(),
        _ => return None,
    };
    let used = std::env::args_os().nth(1)?;
    HABITS.iter().find_map(|(command, words, tip)| {
        let fits = command.is_empty() || used == *command;
        (fits && words.split(' ').any(|known| known == word)).then_some(*tip)
    })
}

/// Whether all words between `lock` and `--` begin with a hyphen, so that one must be the key.
fn lacks_key() -> bool {
    let mut words = std::env::args_os().skip(2).take_while(|word| word != "--");
    words.all(|word| word.as_encoded_bytes().starts_with(b"-"))
}

/// Counts the words before `flag` that `lock` takes as keys. Without `--`, the second of them is
/// probably the command.
fn key_count_before(flag: &str) -> usize {
    let program = Arguments::command();
    let options = || program.find_subcommand("lock").into_iter().flat_map(Command::get_arguments);
    let takes_value = |name: &str| {
        options()
            .any(|option| option.get_long() == Some(name) && option.get_action().takes_values())
    };

    let words: Vec<_> = std::env::args_os().skip(2).collect();
    let mut words = words.iter().map(|word| word.to_str().unwrap_or_default());
    let mut count = 0;
    while let Some(word) = words.next().filter(|word| word.split('=').next() != Some(flag)) {
        if !word.starts_with('-') || word.starts_with("--key=") {
            count += 1;
        } else if word != "--key" && word.strip_prefix("--").is_some_and(takes_value) {
            words.next();
        }
    }
    count
}

/// Whether `lock` was called without `--`, in the style of `flock`. clap then mistakes the command
/// for more keys, and the command's flags for ours.
fn lacks_separator(error: &clap::Error) -> bool {
    use ErrorKind::{ArgumentConflict, MissingRequiredArgument, UnknownArgument};

    let mut words = std::env::args_os().skip(1);
    matches!(error.kind(), ArgumentConflict | MissingRequiredArgument | UnknownArgument)
        && words.next().is_some_and(|word| word == "lock")
        && words.all(|word| word != "--")
}

/// Suggests a flag with the same letters as the unknown one, such as `--url` for `--ulr`. clap's
/// own suggestions miss such typos in short names.
fn flag_with_swapped_letters(error: &clap::Error) -> Option<String> {
    let letters = |name: &str| {
        let mut letters = name.as_bytes().to_vec();
        letters.sort_unstable();
        letters
    };
    let given = error.get(ContextKind::InvalidArg)?.to_string();
    let given = given.strip_prefix("--")?;
    let program = Arguments::command();
    let command = program.find_subcommand(std::env::args_os().nth(1)?)?;
    let mut flags = command.get_arguments().filter_map(clap::Arg::get_long);
    let flag = flags.find(|flag| *flag != given && letters(flag) == letters(given))?;
    Some(format!("--{flag}"))
}
