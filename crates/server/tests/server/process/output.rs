//! Standard output and error on a full disk, a closed pipe or a blocked one.

use super::rig::{Server, run_into};
use crate::support::{Client, acquire, connect, handshake, id, now, release};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::Duration;
use ticketing_wire_codec::Reply;

/// An output to which every write fails.
fn full() -> Stdio {
    File::options().write(true).open("/dev/full").expect("a device of Linux").into()
}

/// An output whose reader has closed it.
fn closed() -> Stdio {
    ticketing_test_servers::closed_pipe().expect("a pipe").into()
}

/// An output whose reader is blocked and whose buffer is full.
pub(super) fn hung() -> (UnixStream, Stdio) {
    let (reader, mut writer) = UnixStream::pair().expect("a pair");
    writer.set_nonblocking(true).expect("a socket option");
    for chunk in [&[b'x'; 4096][..], b"x"] {
        let error = loop {
            if let Err(error) = writer.write(chunk) {
                break error;
            }
        };
        assert_eq!(error.kind(), ErrorKind::WouldBlock);
    }
    writer.set_nonblocking(false).expect("a socket option");
    (reader, OwnedFd::from(writer).into())
}

/// Makes the server log a warning, checks that it serves, and stops it.
fn warn_serve_and_stop(server: Server) {
    let mut client = Client::open(server.address());
    let token = client.take(1, "k", 60);
    assert!(handshake(&mut connect(server.address()), None).is_err());
    client.send(&release(2, token, "k"));
    assert_eq!(client.receive(), Reply::Released { request_id: id(2) });
    client.send(&acquire(3, 0, 60, "k"));
    assert!(matches!(client.receive(), Reply::Granted { .. }));
    let start = now();
    server.stop();
    assert!(start.elapsed() < Duration::from_secs(8), "{:?}", start.elapsed());
}

const ONE_CLIENT: [&str; 4] = ["--max-connections", "1", "--threads", "2"];

#[test]
fn a_server_survives_an_unwritable_log() {
    for log in [full(), closed()] {
        warn_serve_and_stop(Server::start_into(&ONE_CLIENT, Stdio::null(), log));
    }
}

#[test]
fn a_stuck_log_reader_delays_neither_clients_nor_the_stop() {
    let (_reader, log) = hung();
    warn_serve_and_stop(Server::start_into(&ONE_CLIENT, Stdio::null(), log));
}

#[test]
fn a_server_serves_without_a_reader_for_its_start_line() {
    let (_reader, hung) = hung();
    for output in [full(), closed(), hung] {
        warn_serve_and_stop(Server::start_into(&ONE_CLIENT, output, Stdio::null()));
    }
}

#[test]
fn a_failed_start_sets_the_exit_code_without_a_readable_log() {
    let taken = Server::start(&[]);
    let taken = taken.address().to_string();
    for (arguments, code) in [(["--max-keys", "0"], 78), (["--listen", &taken], 1)] {
        for log in [full(), closed()] {
            assert_eq!(run_into(&arguments, Stdio::null(), log).status.code(), Some(code));
        }
    }
    let (_reader, log) = hung();
    let ended = run_into(&["--listen", &taken], Stdio::null(), log);
    assert_eq!(ended.status.code(), Some(1));
}

#[test]
fn a_command_fails_if_its_output_cannot_be_written() {
    let new = ["cluster", "new", "--slots", "a:1,b:1,c:1"];
    for output in [full(), closed()] {
        let ended = run_into(&new, output, Stdio::piped());
        assert_eq!(ended.status.code(), Some(1), "{}", ended.errors);
        let message = "ticketing-server: cannot write to standard output: ";
        assert!(ended.errors.starts_with(message), "{}", ended.errors);
    }
    assert_eq!(run_into(&new, closed(), closed()).status.code(), Some(1));
}
