//! Renewals, and the log entries of long holds. Their files are in folders, as those of hints are.

use super::case::{Case, Fields, Topic};
use super::{encode, peer};

const BAD_KEY: u8 = 1;

/// Returns the path in `vectors/` and the content of each file.
pub(super) fn files() -> [(&'static str, String); 2] {
    [
        ("holds/restart.json", renewals().to_json()),
        ("peer/holds.json", peer::json_of("holds", &entries())),
    ]
}

/// The answer is that of a server without long holds.
fn renewal(description: &str, request_id: u64, token: u64, key: &[u8]) -> Case {
    let bytes = encode::release_set(request_id, token, &[b" ".as_slice(), key]);
    let fields = Fields::op(b'G').number("request_id", request_id);
    Case::new(description, "restart-a-lease", "request", &bytes)
        .fields(fields.number("token", token).bytes("key_hex", key))
        .answers(BAD_KEY, &encode::error(request_id, BAD_KEY))
}

pub(super) fn renewals() -> Topic {
    let cases = vec![
        renewal("the smallest values", 1, 1, b"a"),
        renewal("the largest values", u64::MAX, u64::MAX, &[b'k'; 128]),
        renewal("all bytes differ", 0x0102_0304_0506_0708, 0x1112_1314_1516_1718, b"job"),
        renewal("a key that sorts before the marker", 2, 1 << 60, b"\x01"),
        renewal("a key that is not ASCII", 3, 1 << 60, "größe".as_bytes()),
    ];
    Topic::new("restart", cases)
}

/// Both are about token 258 and the key `a`.
fn entries() -> Vec<(&'static str, Vec<u8>)> {
    let (token, key) = (258_u64.to_be_bytes(), [1, 1, b'a']);
    let owner = [9_u64, 300].map(u64::to_be_bytes).concat();
    vec![
        ("entry-004-restart", [&[1, 16][..], &owner, &token, &key].concat()),
        ("entry-005-expire-hold", [&[1, 17][..], &token, &key, &772_u16.to_be_bytes()].concat()),
    ]
}
