//! Tokens, paths and flags as people save and type them.

use super::rig::{Server, run};
use crate::support::{Client, connect, eventually, handshake};
use std::fs::{self, File};
use std::process::Command;
use ticketing_wire_codec::VERDICT_ACCEPTED;

const TOKEN: &str = "s3cr3t-token-of-this-test";
const FREE_PORT: [&str; 2] = ["--listen", "127.0.0.1:0"];

#[test]
fn xargs_can_read_the_output_of_cluster_new() {
    let home = tempfile::tempdir().expect("a directory");
    let out = home.path().join("out").display().to_string();
    for flags in [&[][..], &["--tls", "--operator-token", "--out", &out]] {
        let new = run(&[&["cluster", "new", "--slots", "a,b,c"], flags].concat(), &[]).output;
        let file = home.path().join("cluster.env");
        fs::write(&file, &new).expect("written");

        let words = Command::new("xargs").stdin(File::open(file).expect("ours")).output();
        let words = words.expect("xargs runs");
        assert!(words.status.success(), "{words:?}");
        let words = String::from_utf8(words.stdout).expect("text");
        for setting in new.lines().filter(|line| !line.starts_with('#')) {
            assert!(words.split_whitespace().any(|word| word == setting), "{setting}: {words}");
        }
    }
}

#[test]
fn a_server_accepts_both_forms_of_a_token_but_no_comment_and_warns() {
    let files = tempfile::tempdir().expect("a directory");
    let (tokens, log) = (files.path().join("tokens"), files.path().join("log"));
    let (comment, literal) = ("  # the token of production", format!("\"{TOKEN}\" "));
    fs::write(&tokens, format!("{comment}\n{literal}\n")).expect("written");
    let arguments = ["--token-file", tokens.to_str().expect("text")];
    let server = Server::start_service(&arguments, File::create(&log).expect("a log"));
    let accepts = |token: &str| {
        let verdict = handshake(&mut connect(server.address()), Some(token));
        verdict.expect("a verdict") == VERDICT_ACCEPTED
    };
    assert_eq!([&literal, TOKEN, comment].map(accepts), [true, true, false]);

    fs::write(&tokens, format!("\u{feff}{TOKEN}-2\r\n\r\n")).expect("written");
    server.signal("HUP");
    eventually("the new token is accepted", || accepts(&format!("{TOKEN}-2")));
    let log = || fs::read_to_string(&log).expect("a log");
    eventually("a warning", || log().contains("line 1: the token has a byte order mark"));
    for words in ["tokens=1", "line 2: the token has a quote (\") before it"] {
        assert!(log().contains(words), "{words:?} not in {}", log());
    }
    assert!(!log().contains("s3cr3t"), "{}", log());
}

#[test]
fn an_odd_state_directory_is_used_literally_and_the_start_and_the_check_warn() {
    let files = tempfile::tempdir().expect("a directory");
    let (state, log) = (files.path().join("state\r"), files.path().join("log"));
    let token = format!("{TOKEN}\u{a0}");
    let arguments = ["--state-dir", state.to_str().expect("text"), "--token", &token];
    let server = Server::start_logging(&arguments, File::create(&log).expect("a log"));
    Client::over(connect(server.address()), Some(TOKEN)).take(1, "k", 60);
    server.stop();
    assert!(state.join("locks").exists() && !files.path().join("state").exists());
    let checked = run(&[&FREE_PORT[..], &arguments, &["check"]].concat(), &[]);
    assert!(checked.status.success(), "{}", checked.errors);
    for text in [fs::read_to_string(log).expect("a log"), checked.errors] {
        for words in [r"/state\r has invisible characters", "TICKETING_TOKEN: the token has a no-"]
        {
            assert!(text.contains(words), "{words:?} not in {text}");
        }
    }
}

#[test]
fn the_link_variables_of_kubernetes_do_not_stop_the_start() {
    let environment = [
        ("TICKETING_LISTEN", "127.0.0.1:0"),
        ("TICKETING_SERVER_SERVICE_HOST", "10.96.0.7"),
        ("TICKETING_DB_PORT", "tcp://10.96.0.8:5432"),
        ("TICKETING_PORT_5225_TCP_PROTO", "tcp"),
    ];
    Client::open(Server::start_with(&[], &environment).address()).take(1, "k", 60);
}

#[test]
fn endless_files_are_refused_with_the_limit() {
    let files = ["--token-file=/dev/zero", "--tls-cert=/dev/zero", "--tls-key=/dev/zero"];
    let ended = run(&[&FREE_PORT[..], &files, &["check"]].concat(), &[]);
    assert_eq!(ended.errors.matches("larger than 4194304 bytes").count(), 2, "{}", ended.errors);
}

#[test]
fn settings_may_stand_after_a_command() {
    let new = run(&["cluster", "new", "--slots", "a, b:7000/c, d,", "--window", "1h"], &[]);
    for words in ["within 3600 seconds", "SLOTS=a:5225,b:7000/c:8000,d:5225\n"] {
        assert!(new.output.contains(words), "{words:?} not in {}{}", new.output, new.errors);
    }
    let variables = new.output.lines().filter(|line| !line.starts_with('#'));
    let variables = variables.filter_map(|line| line.split_once('='));
    let variables: Vec<_> = variables.map(|(name, value)| (name, value.to_owned())).collect();
    let files = tempfile::tempdir().expect("a directory");
    let state = files.path().to_str().expect("text");
    let ended = run(&["cluster", "--slot=1", "begin-again", "--state-dir", state], &variables);
    assert!(ended.output.starts_with("Slot 1 has given up"), "{}", ended.errors);

    let both_sides = ["--token", TOKEN, "check", "--token-file", "f"];
    for (arguments, words) in [
        (&both_sides[..], "Use only one of them"),
        (&["cluster", "new", "--slots", "a:1 b:1 c:1"], "separate the addresses with commas"),
        (&["cluster", "new", "--slots", "a,b"], "--slots: lists 2 slots"),
        (&["check", "--state-dir"], "a value is required for '--state-dir"),
        (&["release", "k", "--token", "x"], "--token <FENCING_TOKEN>"),
        (&["release", "k", "--token", "0"], "ticketing-server locks KEY"),
        (&["locks", "--", "--slot", "1"], "unexpected argument '1'"),
    ] {
        let ended = run(&[&FREE_PORT[..], arguments].concat(), &[]);
        assert!(!ended.status.success() && ended.errors.contains(words), "{}", ended.errors);
    }
}
