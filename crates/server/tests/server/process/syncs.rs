//! What a power cut would leave of a state directory, judged by the program's system calls.

use super::rig::{PROGRAM, Server, end};
use crate::support::{Client, eventually};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// Keeps the program's process id, and lists its successful calls with the paths of their files.
const STRACE_OPTIONS: &str = "--daemonize --follow-forks --decode-fds=path --successful-only \
     --string-limit=0 --trace=/^(mkdir|open|rename|p?write|f.*sync)";
/// A start needs neither of these files.
const DISPENSABLE: [&str; 2] = ["lock", "clients"];

#[test]
#[ignore = "it needs strace; .ci/checks/published.sh runs it"]
fn under_strace_a_new_directory_and_its_records_are_synced() {
    for is_durable in [false, true] {
        let home = tempfile::tempdir().expect("a directory");
        let home = home.path().canonicalize().expect("it exists");
        let traced = |name: &str, arguments: &[&str]| {
            let mut command = Command::new("strace");
            command.args(STRACE_OPTIONS.split(' ')).arg("--output").arg(home.join(name));
            command.arg(PROGRAM).args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
            command.env_remove("TICKETING_TEST_SERVER");
            command.env("TICKETING_STATE_DIR", home.join("new/below"));
            command.env("TICKETING_DURABLE", is_durable.to_string());
            command
        };

        let ended = end(traced("init", &["init"]));
        assert!(ended.status.success(), "{}", ended.errors);
        assert_synced(&home, "init");

        let command = traced("run", &["--listen=127.0.0.1:0"]);
        let server = Server::start_exactly(command, Stdio::null());
        Client::open(server.address()).take(1, "k", 250);
        // Only a durable server syncs the locks that it saves at a stop.
        if is_durable {
            server.stop();
        } else {
            server.kill();
        }
        assert_synced(&home, "run");
    }
}

/// Replays a trace. A file must be on disk before it is renamed, all other files before `state`
/// is overwritten, and everything before the program ends.
fn assert_synced(home: &Path, name: &str) {
    let read = || fs::read_to_string(home.join(name)).expect("a trace");
    eventually("strace has seen the end", || {
        let trace = read();
        let process = trace.split(' ').next().unwrap_or_default();
        trace.lines().any(|line| line.split_whitespace().take(2).eq([process, "+++"]))
    });
    let trace = read();

    let mut unsynced = BTreeSet::new();
    let mut has_written_state = false;
    for line in trace.lines() {
        let Some((call, arguments)) = line.split_once('(') else { continue };
        let mut paths = arguments.split(['"', '<', '>']).map(Path::new);
        let Some(path) = paths.find(|path| path.starts_with(home)) else { continue };
        let parent = path.parent().expect("it is below the root");
        if DISPENSABLE.iter().any(|name| path.ends_with(name)) {
            continue;
        }

        if call.ends_with("sync") {
            unsynced.remove(path);
        } else if call.contains("write") {
            unsynced.insert(path);
            assert!(!path.ends_with("state") || unsynced.len() == 1, "{unsynced:?} at {line}");
            has_written_state |= path.with_extension("").ends_with("state");
        } else if call.contains("rename") {
            assert!(!unsynced.contains(path), "unsynced at {line}");
            unsynced.insert(parent);
        } else if call.contains("mkdir") || arguments.contains("O_CREAT") {
            unsynced.insert(parent);
        }
    }
    assert!(has_written_state && unsynced.is_empty(), "{unsynced:?} after\n{trace}");
}
