//! The cryptography that the program is built with, and clients that share none of it.

use super::rig::{PROGRAM, Server};
use crate::certificate::Certificate;
use crate::support::eventually;
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider, kx_group};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use std::fs;
use std::path::Path;

#[test]
fn the_log_names_what_a_client_and_the_server_do_not_share() {
    let all = default_provider().signature_verification_algorithms;
    let at = all.mapping.iter().position(|(scheme, _)| *scheme == rustls::SignatureScheme::ED25519);
    let at = at.expect("a known scheme");
    let only_ed25519 = WebPkiSupportedAlgorithms { mapping: &all.mapping[at..=at], ..all };

    for (provider, words) in [
        (
            CryptoProvider { kx_groups: vec![kx_group::MLKEM1024], ..default_provider() },
            "none of this server's key exchanges",
        ),
        (
            CryptoProvider {
                signature_verification_algorithms: only_ed25519,
                cipher_suites: vec![cipher_suite::TLS13_AES_128_GCM_SHA256],
                ..default_provider()
            },
            "no signature scheme",
        ),
    ] {
        let certificate = Certificate::new();
        let arguments = certificate.arguments();
        let log = tempfile::NamedTempFile::new().expect("a file");
        let arguments = arguments.each_ref().map(String::as_str);
        let server = Server::start_logging(&arguments, log.reopen().expect("ours"));

        let mut stream = certificate.connect_with(server.address(), provider);
        stream.conn.complete_io(&mut stream.sock).expect_err("no handshake");
        eventually(words, || fs::read_to_string(log.path()).expect("a log").contains(words));
    }
}

/// That source of entropy aborts the process if a timing test fails. `.cargo/config.toml` turns it
/// off, so this fails for a program that was built without that file.
#[test]
fn the_program_has_no_jitter_entropy() {
    let program = fs::read(Path::new(PROGRAM)).expect("the program");
    let program = String::from_utf8_lossy(&program);
    assert!(program.contains("_RAND_bytes"), "the program has no symbols of AWS-LC");
    assert!(!program.contains("jent_read_entropy"));
}
