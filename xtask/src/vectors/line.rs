//! Hints, and the log entries of acquires with a since. Their files are in folders, because they
//! have other fields than those that clients read from the top of `vectors/`.

use super::case::{Case, Fields, Topic};
use super::{encode, peer};

const BAD_KEY: u8 = 1;

/// Returns the path in `vectors/` and the content of each file.
pub(super) fn files() -> [(&'static str, String); 2] {
    [
        ("line/note.json", hints().to_json()),
        ("peer/entries.json", peer::json_of("entries", &entries())),
    ]
}

fn hint(description: &str, request_id: u64, first: u64, now: u64) -> Case {
    let bytes = encode::release(request_id, first, &[&b" "[..], &now.to_be_bytes()].concat());
    let fields = Fields::op(b'R').number("request_id", request_id);
    Case::new(description, "keep-a-place-in-line", "request", &bytes)
        .fields(fields.number("first", first).number("now", now))
        .answers(BAD_KEY, &encode::error(request_id, BAD_KEY))
}

pub(super) fn hints() -> Topic {
    let cases = vec![
        hint("first sent 3.5 s ago", 1, 1_000_000, 4_500_000),
        hint("the smallest values", 1, 1, 0),
        hint("the largest values", u64::MAX, u64::MAX, u64::MAX),
        hint("the greatest age", 2, 1, u64::MAX),
        hint("first sent after now", 3, u64::MAX, 1),
        hint(
            "all bytes differ",
            0x0102_0304_0506_0708,
            0x1112_1314_1516_1718,
            0x2122_2324_2526_2728,
        ),
    ];
    Topic::new("note", cases)
}

/// Encodes an entry with one acquire of session 9, with request id 300, wait 5 and lease 30.
fn entry(keys: &[&[u8]], since: Option<u64>) -> Vec<u8> {
    let mut bytes = vec![1, if since.is_some() { 15 } else { 1 }];
    bytes.extend([9_u64, 300].map(u64::to_be_bytes).concat());
    bytes.extend([5, 30, keys.len() as u8]);
    for key in keys {
        bytes.push(key.len() as u8);
        bytes.extend(*key);
    }
    bytes.extend(since.into_iter().flat_map(u64::to_be_bytes));
    bytes
}

fn entries() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("entry-001-acquire", entry(&[b"a"], None)),
        ("entry-002-acquire-since", entry(&[b"a"], Some((1 << 40) + 258))),
        ("entry-003-acquire-set-since", entry(&[b"a", b"bb"], Some(1))),
    ]
}
