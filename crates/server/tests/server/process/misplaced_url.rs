//! A URL of the clients, given to the server's program.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::process::{Command, Stdio};
use ticketing_test_servers::output_of;

const URL: &str = "ticketings://s3cr3t-0123456789,s3cr3t@127.0.0.1:1?ca=ca.pem";

/// Returns whether the program has succeeded, and all that it has printed.
fn run(arguments: &[&str], variables: &[(&str, &str)]) -> (bool, String) {
    let home = tempfile::tempdir().expect("a directory");
    // With a file in the place of this user's socket, that of an installed service is not asked.
    let user = home.path().metadata().expect("it exists").uid();
    let sockets = home.path().join(format!("ticketing-{user}"));
    DirBuilder::new().mode(0o700).create(&sockets).expect("the directory is ours");
    fs::write(sockets.join("5225"), "").expect("the directory is ours");
    let mut command = Command::new(env!("CARGO_BIN_EXE_ticketing-server"));
    command.args(arguments).current_dir(&home).env_clear().env("TMPDIR", home.path());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let output = output_of(command.envs(variables.iter().copied()).spawn().expect("it runs"));
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    assert!(!text.contains("s3cr3t"), "{arguments:?} {variables:?}: {text}");
    (output.status.success(), text)
}

#[test]
fn no_argument_takes_a_url() {
    for arguments in [
        &[URL][..],
        &["status", URL],
        &["status", "--admin-socket", URL],
        &["check", "--listen", URL],
        &["cluster", "new", "--slots", URL],
        &["release", "k", "--token", URL],
    ] {
        let (is_success, text) = run(arguments, &[]);
        assert!(!is_success && text.contains("TICKETING_URL"), "{arguments:?}: {text}");
    }
    let pasted = format!("TICKETING_URL={URL}");
    assert!(!run(&["status", &pasted], &[]).0);
    assert!(!run(&["check", "--listen", "127.0.0.1:0", "--token-file", &pasted], &[]).0);
}

#[test]
fn no_variable_but_a_token_takes_a_url() {
    let definition = ticketing_server::definition();
    for name in definition.get_arguments().filter_map(|arg| arg.get_env()?.to_str()) {
        let variables = [("TICKETING_LISTEN", "127.0.0.1:0"), (name, URL)];
        let (is_success, text) = run(&["cluster", "show"], &variables);
        let is_refused = text.contains("TICKETING_URL") && text.contains(name);
        assert!(!is_success && is_refused != name.ends_with("_TOKEN"), "{name}: {text}");
        assert!(run(&["--help"], &variables).0);
    }
}

#[test]
fn commands_say_which_server_they_ask_if_the_url_names_another() {
    let warns = |arguments: &[&str], variables: &[(&str, &str)]| {
        run(arguments, variables).1.contains("asking the server at 127.0.0.1:5225, not the one in")
    };
    let other = ("TICKETING_URL", URL);
    for arguments in [&["locks"][..], &["status"], &["release", "k", "--token", "1"]] {
        assert!(warns(arguments, &[other]), "{arguments:?}");
        assert!(!warns(arguments, &[]), "{arguments:?}");
    }
    assert!(warns(&["status"], &[("TICKETING_URL", "ticketing://localhost@a.example")]));
    for same in ["ticketing://localhost", "'ticketings://s3cr3t@127.0.0.1:5225/?ca=a'"] {
        assert!(!warns(&["status"], &[("TICKETING_URL", same)]), "{same}");
    }
    assert!(!warns(&["status", "--listen=127.0.0.1:5225"], &[other]));
    assert!(!warns(&["status", "--admin-socket", "socket"], &[other]));
    assert!(!warns(&["status"], &[other, ("TICKETING_LISTEN", "127.0.0.1:5225")]));
}
