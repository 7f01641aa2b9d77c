//! Generates tables of the handbook from constants.

use std::fmt::Write;
use ticketing_auth::{TOKEN_COUNT_MAX, TOKEN_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MIN};
use ticketing_wire_codec::ErrorCode;
use ticketing_wire_codec::limits::*;

/// Returns the table of error codes.
pub(super) fn error_codes() -> String {
    let mut table = String::from("| code | name | answers | when |\n|---|---|---|---|\n");
    for code in ErrorCode::ALL {
        let answers = match code.request_opcodes() {
            "ARSG" => "all".to_owned(),
            opcodes => opcodes.chars().map(|c| format!("`{c}`")).collect::<Vec<_>>().join(" "),
        };
        let (number, name, causes) = (*code as u8, code.name(), causes(*code));
        writeln!(table, "| {number} | {name} | {answers} | {causes} |")
            .expect("writing to a string succeeds");
    }
    table
}

/// Returns all reasons for which a server sends `code`. [`ErrorCode::text`] only has the main one,
/// because it is part of error messages.
const fn causes(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::BadKey => {
            "a key is invalid or outside the client's [rights](applications.md), or a \
             [renewal](#renew-a-lease) is not allowed. It is also the normal answer to a queue \
             position hint and to a client name"
        }
        ErrorCode::BadLease => "the lease is out of range",
        ErrorCode::NotActive => {
            "the server is starting, joining, stopping, handing over, waiting for old leases, or \
             unable to record the request. An acquire also gets this code during a drain, or if \
             its [client is silent](#silent-waiters)"
        }
        ErrorCode::NoLeader => {
            "the node knows no leader, as during an election or without a majority"
        }
        ErrorCode::BadKeySet => "a set does not have 2 to 16 keys in strictly ascending order",
        ErrorCode::GroupMismatch => {
            "the token is current, but the release does not list exactly the keys of its grant"
        }
        ErrorCode::BadToken => "the token is 0",
    }
}

/// Returns the table of the protocol's limits.
pub(super) fn limits() -> String {
    let row = |name: &str, unit: &str, least: usize, most: usize| {
        format!("| {name} | {unit} | {least} | {most} |\n")
    };
    let exact = |name: &str, size: usize| row(name, "bytes", size, size);
    [
        "| value | unit | minimum | maximum |\n|---|---|---|---|\n".to_owned(),
        row("key", "bytes", KEY_SIZE_BYTES_MIN, KEY_SIZE_BYTES_MAX),
        row("set", "keys", SET_KEY_COUNT_MIN, SET_KEY_COUNT_MAX),
        row("wait", "seconds", 0, WAIT_SECONDS_MAX.into()),
        row("lease", "seconds", LEASE_SECONDS_MIN.into(), LEASE_SECONDS_MAX.into()),
        row("client token", "bytes", TOKEN_SIZE_BYTES_MIN, TOKEN_SIZE_BYTES_MAX),
        row("client tokens in one token file", "tokens", 1, TOKEN_COUNT_MAX),
        row("slot", "number", 0, SLOT_MAX.into()),
        exact("header of a frame", HEAD_SIZE_BYTES),
        exact("hello", HELLO_SIZE_BYTES),
        exact("nonce", NONCE_SIZE_BYTES),
        exact("proof", PROOF_SIZE_BYTES),
        exact("fingerprint", FINGERPRINT_SIZE_BYTES),
    ]
    .concat()
}
