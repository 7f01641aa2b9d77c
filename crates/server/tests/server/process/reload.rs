//! SIGHUP has the files of tokens and certificates read again.

use super::disk::pipe;
use super::rig::Server;
use crate::support::{Client, connect, eventually, handshake};
use std::fs::{self, File};
use std::process::Stdio;
use ticketing_wire_codec::VERDICT_ACCEPTED;

const OLD_TOKEN: &str = "the-old-token-of-this-test";
const NEW_TOKEN: &str = "the-new-token-of-this-test";

#[test]
fn a_hangup_reloads_a_service() {
    let files = tempfile::tempdir().expect("a directory");
    let (tokens, log) = (files.path().join("tokens"), files.path().join("log"));
    fs::write(&tokens, OLD_TOKEN).expect("written");
    let arguments = ["--token-file", tokens.to_str().expect("text")];
    let server = Server::start_service(&arguments, File::create(&log).expect("a log"));
    let mut client = Client::over(connect(server.address()), Some(OLD_TOKEN));
    client.take(1, "k", 60);

    fs::write(&tokens, format!("{NEW_TOKEN}\n{OLD_TOKEN}\n")).expect("written");
    server.signal("HUP");
    eventually("the new token is accepted", || {
        let verdict = handshake(&mut connect(server.address()), Some(NEW_TOKEN));
        verdict.expect("a verdict") == VERDICT_ACCEPTED
    });
    client.take(2, "other", 60);
    server.stop();
    let log = fs::read_to_string(log).expect("a log");
    for words in ["in use: TICKETING_TOKEN_FILE tokens=1", "in use: TICKETING_TOKEN_FILE tokens=2"]
    {
        assert!(log.contains(words), "{words:?} not in {log}");
    }
    assert!(!log.contains("-token-of-this-test"), "{log}");
}

#[test]
fn a_hangup_does_not_end_a_service_that_is_starting() {
    let home = tempfile::tempdir().expect("a directory");
    // The start waits for the other end.
    pipe(&home.path().join("state"));
    let arguments = ["--state-dir", home.path().to_str().expect("text")];
    let server = Server::start_into(&arguments, Stdio::null(), Stdio::null());
    server.signal("HUP");
    server.signal("TERM");
    assert_eq!(server.wait().code(), Some(1), "it gives the start up by itself");
}

#[test]
fn a_hangup_does_no_harm_to_a_service_without_files() {
    let server = Server::start_service(&[], Stdio::null());
    for request in 1..4 {
        server.signal("HUP");
        Client::open(server.address()).take(request, &format!("k{request}"), 60);
    }
    server.stop();
}
