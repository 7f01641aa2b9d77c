//! Tips for commands and flags that people know from redis-server, etcd and kubectl.

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Unknown words, and the tip for them.
type Habit = (&'static str, &'static str);

/// For the program without a subcommand.
const OF_SERVER: &[Habit] = &[
    ("run serve server start", "to start the server, run it without a subcommand"),
    ("acquire lock ping", "to take a lock or test a connection, use the `ticketing` program"),
    ("del delete unlock", "to free a stuck key, see 'ticketing-server release --help'"),
    ("describe get keys list", "to see who holds locks, use 'ticketing-server locks'"),
    ("endpoint health info member", "to check a server, use 'ticketing-server status'"),
    ("reload", "the server reloads changed token, rights and certificate files within a minute"),
    (
        "restart shutdown stop",
        "use the server's supervisor, or SIGTERM. If it is a single server without a state \
         directory, drain it first. In a cluster, restart one node at a time, and let \
         'ticketing-server status --wait-healthy' succeed on each before you stop the next",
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
];
/// For `status` and `locks`.
const OF_QUERIES: &[Habit] = &[
    (
        "-p --endpoints --host --port --server",
        "choose a local server with '--listen IP:PORT', or a remote one with '--url URL'",
    ),
    ("-o --output --write-out", "for JSON, use '--json'"),
];

/// If the error is about a known word, replaces clap's guesses with the tip for that word.
pub(super) fn add_tip(error: &mut clap::Error, subcommand: Option<&str>) {
    let habits = match subcommand {
        // These have no subcommands, so the unknown word came first, as in `get locks`.
        Some("locks" | "status") if error.kind() == ErrorKind::InvalidSubcommand => OF_SERVER,
        None | Some("check") => OF_SERVER,
        Some("locks" | "status") => OF_QUERIES,
        Some(_) => return,
    };
    let word = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        _ => None,
    };
    let Some(word) = word.map(ToString::to_string) else { return };
    let is_known = |words: &str| words.split(' ').any(|known| known == word);
    let Some((_, tip)) = habits.iter().find(|(words, _)| is_known(words)) else { return };

    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::SuggestedSubcommand);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*tip).into()]));
}
