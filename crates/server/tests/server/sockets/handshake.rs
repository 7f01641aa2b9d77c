//! Handshakes that fail. Protocol, "Connection".

use super::rig::Rig;
use crate::support::{
    Client, connect, eventually, handshake, is_ended, many_connections, now, proof, read_hello,
};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;
use ticketing_server::limits::{HANDSHAKE_TIME_MAX, UNAUTHENTICATED_COUNT_MAX};
use ticketing_wire_codec::{Mode, VERDICT_ACCEPTED, VERDICT_REFUSED};

const TOKEN: &str = "a-token-of-this-test";
const OLD_TOKEN: &str = "its-predecessor-token";

#[test]
fn every_hello_has_a_fresh_nonce_and_says_single_mode() {
    let rig = Rig::start(&[]);
    let hellos: Vec<_> =
        (0..3).map(|_| read_hello(&mut connect(rig.address)).expect("a hello")).collect();
    assert!(hellos.iter().all(|hello| hello.mode == Mode::Single));
    assert_ne!(hellos[0].nonce, hellos[1].nonce);
    assert_ne!(hellos[1].nonce, hellos[2].nonce);
}

#[test]
fn a_wrong_token_is_refused() {
    let rig = Rig::start(&["--token", TOKEN]);
    for wrong in [None, Some("another-token-altogether")] {
        let mut stream = connect(rig.address);
        assert_eq!(handshake(&mut stream, wrong).expect("a verdict"), VERDICT_REFUSED);
        assert!(is_ended(&mut stream, 0));
    }
    let mut client = Client::over(connect(rig.address), Some(TOKEN));
    client.take(1, "k", 60);
    assert_eq!(rig.counters().sessions, 1);
}

#[test]
fn every_token_of_the_file_is_accepted() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("tokens");
    std::fs::write(&path, format!("{TOKEN}\n{OLD_TOKEN}\n")).expect("written");
    let rig = Rig::start(&["--token-file", path.to_str().expect("text")]);
    for (number, token) in (1..).zip([TOKEN, OLD_TOKEN]) {
        Client::over(connect(rig.address), Some(token)).take(1, &format!("k{number}"), 60);
    }
    let mut stream = connect(rig.address);
    assert_eq!(handshake(&mut stream, None).expect("a verdict"), VERDICT_REFUSED);
}

#[test]
fn a_replayed_proof_is_refused() {
    let rig = Rig::start(&["--token", TOKEN]);
    let mut first = connect(rig.address);
    let recorded = proof(&read_hello(&mut first).expect("a hello"), Some(TOKEN));
    first.write_all(&recorded).expect("sent");
    let mut verdict = [0];
    first.read_exact(&mut verdict).expect("a verdict");
    assert_eq!(verdict, [VERDICT_ACCEPTED]);
    let mut second = connect(rig.address);
    read_hello(&mut second).expect("a hello");
    second.write_all(&recorded).expect("sent");
    second.read_exact(&mut verdict).expect("a verdict");
    assert_eq!(verdict, [VERDICT_REFUSED]);
    assert!(is_ended(&mut second, 0));
}

#[test]
fn silent_slow_and_invalid_handshakes_end_in_time() {
    let rig = Rig::start(&["--token", TOKEN]);
    let start = now();
    let mut silent = connect(rig.address);
    let mut dripping = connect(rig.address);
    let mut garbage = connect(rig.address);
    garbage.write_all(&[b'G'; 8_000]).expect("sent");
    // The verdict arrives although the client has sent more than a proof.
    assert_eq!(handshake(&mut garbage, Some(TOKEN)).expect("a verdict"), VERDICT_REFUSED);
    assert!(is_ended(&mut garbage, 0));
    for byte in 0..20 {
        // The server may have closed the connection already.
        let _ = dripping.write_all(&[byte]);
        std::thread::sleep(Duration::from_millis(50));
    }
    assert!(is_ended(&mut silent, 28));
    assert!(is_ended(&mut dripping, 28));
    let elapsed = start.elapsed();
    assert!(elapsed >= HANDSHAKE_TIME_MAX, "{elapsed:?}");
    assert!(elapsed < HANDSHAKE_TIME_MAX + Duration::from_secs(10), "{elapsed:?}");
    assert_eq!(rig.counters().sessions, 0);
}

#[test]
fn requests_sent_with_the_proof_are_served() {
    let rig = Rig::start(&[]);
    let mut stream = connect(rig.address);
    let hello = read_hello(&mut stream).expect("a hello");
    let frame = crate::support::acquire(1, 0, 60, "k");
    stream.write_all(&[&proof(&hello, None)[..], &frame].concat()).expect("sent");
    let mut answer = [0; 20];
    stream.read_exact(&mut answer).expect("verdict and grant");
    assert_eq!((answer[0], answer[1]), (VERDICT_ACCEPTED, b'A'));
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn silent_connections_do_not_block_new_clients() {
    let _many_connections = many_connections();
    let rig = Rig::start(&["--max-connections", "10"]);
    let mut early = Client::open(rig.address);
    let mut flood: Vec<TcpStream> = Vec::new();
    for _ in 0..UNAUTHENTICATED_COUNT_MAX + 200 {
        flood.push(connect(rig.address));
        if flood.len().is_multiple_of(1_024) {
            Client::open(rig.address).take(1, &format!("k{}", flood.len()), 60);
        }
    }
    early.take(1, "early", 60);
    // The oldest connections were aborted long before their handshakes timed out.
    for old in &mut flood[..100] {
        assert!(is_ended(old, 28));
    }
    drop(early);
    rig.expect_empty();
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn a_flood_leaves_a_distant_client_time_for_its_proof() {
    let _many_connections = many_connections();
    let rig = Rig::start(&["--max-connections", "10"]);
    let mut distant = connect(rig.address);
    let hello = read_hello(&mut distant).expect("a hello");
    // As many arrive within 200 ms at 20,000 a second.
    let _flood: Vec<TcpStream> = (0..4_000).map(|_| connect(rig.address)).collect();
    distant.write_all(&proof(&hello, None)).expect("sent");
    let mut verdict = [0];
    distant.read_exact(&mut verdict).expect("a verdict");
    assert_eq!(verdict, [VERDICT_ACCEPTED]);
}

#[test]
fn a_connection_beyond_the_limit_gets_no_verdict() {
    let rig = Rig::start(&["--max-connections", "2"]);
    let mut one = Client::open(rig.address);
    let two = Client::open(rig.address);
    let mut third = connect(rig.address);
    // No verdict: a refusal would mean a wrong token.
    assert!(handshake(&mut third, None).is_err());
    one.take(1, "k", 60);
    drop(two);
    eventually("the session is closed", || rig.counters().sessions == 1);
    Client::open(rig.address).take(1, "other", 60);
}
