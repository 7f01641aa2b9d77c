//! Tips for commands and flags that people know from redis-server, etcd and kubectl.

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Unknown words, and the tip for them.
const HABITS: &[(&str, &str)] = &[
    ("run serve server start", "to start the server, run it without a subcommand"),
    ("acquire lock ping", "to take a lock or test a connection, use the `ticketing` program"),
    ("del delete unlock", "to free a stuck key, see 'ticketing-server release --help'"),
    ("describe get keys list", "to see who holds locks, use 'ticketing-server locks'"),
    ("endpoint health info member", "to check a server, use 'ticketing-server status'"),
    (
        "restart shutdown stop",
        "stop the server with its supervisor or SIGTERM; without a state directory, drain it first",
    ),
    (
        "-p --bind --host --listen-client-urls --port",
        "set the address and port with '--listen 127.0.0.1:5225'",
    ),
    ("--data-dir --dir", "the server keeps its files in '--state-dir PATH'"),
    ("--appendonly", "to keep locks across a crash, use '--durable' with '--state-dir PATH'"),
    ("--password --requirepass", "save a token in a file, and use '--token-file PATH'"),
    ("-c -f --config --config-file", "to read NAME=VALUE settings, use '--env-file PATH'"),
    ("-d --daemonize", "the server runs in the foreground, so start it with a supervisor"),
    ("--endpoints --server", "`status`, `locks` and `release` take '--url URL'"),
    ("-o --output --write-out", "`status` and `locks` take '--json'"),
];

/// If the error is about a word of the table, replaces clap's guesses with the table's tip.
pub(super) fn add_tip(error: &mut clap::Error) {
    let word = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        _ => None,
    };
    let Some(word) = word.map(ToString::to_string) else { return };
    let is_known = |words: &str| words.split(' ').any(|known| known == word);
    let Some((_, tip)) = HABITS.iter().find(|(words, _)| is_known(words)) else { return };

    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::SuggestedSubcommand);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*tip).into()]));
}
