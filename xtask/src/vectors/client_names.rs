//! The names of clients: the frames that carry them, and the values that constructors accept.

use super::case::{Case, Fields, Topic};
use super::encode;
use serde_json::Value;

const BAD_KEY: u8 = 1;
const NAME_SIZE_BYTES_MAX: usize = 96;

/// What a client does with a value.
enum Expect {
    /// It sends this name.
    Name(String),
    Off,
    Invalid,
}

/// Returns the path in `vectors/` and the content of each file.
pub(super) fn files() -> [(&'static str, String); 2] {
    [("names/client-name.json", frames().to_json()), ("inputs/client-names.json", inputs_json())]
}

fn frame(description: &str, request_id: u64, name: &str) -> Case {
    let bytes = encode::release(request_id, 1, format!("\n{name}").as_bytes());
    let fields = Fields::op(b'R').number("request_id", request_id);
    Case::new(description, "name-the-client", "request", &bytes)
        .fields(fields.bytes("name_hex", name.as_bytes()))
        .answers(BAD_KEY, &encode::error(request_id, BAD_KEY))
}

pub(super) fn frames() -> Topic {
    let cases = vec![
        frame("the shortest name", 1, "a"),
        frame("a default name", 1, "web-1/42/report.py"),
        frame("the longest name", 1, &"n".repeat(NAME_SIZE_BYTES_MAX)),
        frame("characters of four bytes", 1, &"🔒".repeat(NAME_SIZE_BYTES_MAX / 4)),
        frame("characters that no key may have", 1, "\na b\r"),
        frame("as long as a note", 1, "12345678"),
        frame("the largest request id", u64::MAX, "a"),
    ];
    Topic::new("client-name", cases)
}

/// Returns the note, the value and the result of each case.
fn inputs() -> Vec<(&'static str, String, Expect)> {
    let sent = |note, value: &str, name: &str| (note, value.into(), Expect::Name(name.into()));
    let kept = |note, value: &str| sent(note, value, value);
    let (letters, umlauts) = ("n".repeat(NAME_SIZE_BYTES_MAX), "ö".repeat(NAME_SIZE_BYTES_MAX / 2));
    vec![
        kept("a plain name", "billing-7"),
        kept("slashes and inner spaces stay", "web-1/42/nightly report"),
        sent("outer blanks and a line end", " billing-7\r\n", "billing-7"),
        sent("quotes", "\"billing-7\"", "billing-7"),
        sent("curly quotes and a byte order mark", "\u{feff}“billing-7”", "billing-7"),
        kept("the server escapes inner controls", "a\u{1b}[2J\nb"),
        kept("96 bytes", &letters),
        kept("96 bytes in 48 characters", &umlauts),
        sent("96 bytes after cleaning", &format!(" {letters} "), &letters),
        kept("a name that begins with off", "office"),
        ("no name", "off".into(), Expect::Off),
        ("no name, in another case and quoted", " 'OFF' ".into(), Expect::Off),
        ("empty", String::new(), Expect::Invalid),
        ("only blanks", " \t".into(), Expect::Invalid),
        ("97 bytes", letters + "n", Expect::Invalid),
        ("97 bytes in 49 characters", umlauts + "n", Expect::Invalid),
        ("a URL", "ticketing://0123456789abcdef@locks.example".into(), Expect::Invalid),
    ]
}

/// Returns a JSON string in ASCII, so that a reader of the file sees the invisible characters.
fn quoted(text: &str) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    Value::from(text).to_string().encode_utf16().map(escape).collect()
}

fn inputs_json() -> String {
    let line = |((note, value, expect), number): ((&str, String, Expect), u32)| {
        let result = match expect {
            Expect::Name(name) => format!(r#""ok","name":{}"#, quoted(&name)),
            Expect::Off => quoted("off"),
            Expect::Invalid => quoted("invalid"),
        };
        let head = format!(r#""id":"client-names-{number:03}","note":"{note}""#);
        format!(r#"{{{head},"value":{},"expect":{result}}}"#, quoted(&value))
    };
    let lines: Vec<String> = inputs().into_iter().zip(1..).map(line).collect();
    let head = format!(r#""format":1,"topic":"client-names","case_count":{}"#, lines.len());
    format!("{{{head},\"cases\":[\n{}\n]}}\n", lines.join(",\n"))
}
