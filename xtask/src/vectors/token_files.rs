//! Token files and token variables as people write them, and the tokens that they give.

use base16ct::lower::encode_string as hex;
use serde::Serialize;

/// The path in `vectors/`. The clients' tests take every file of that folder itself for protocol.
pub(super) const FILE_NAME: &str = "auth/token-files.json";

const NEW: &str = "s3cr3t-0123456789-new";
const OLD: &str = "s3cr3t-0123456789-old";
const BOM: &str = "\u{feff}";
/// One byte too short for a token.
const SHORT: &str = "s3cr3t-01234567";
/// Parts of the errors about files that are not text.
const NUL: &str = "line 1: found a NUL byte";
const UTF16: &str = "line 1: the file is UTF-16";
const UNDECODABLE: &str = "line 1: not valid UTF-8";
/// The outcome of a file that a client refuses.
const REJECT: &str = "reject";

/// `vectors/README.md` describes the fields.
#[derive(Serialize)]
struct Case {
    id: String,
    note: &'static str,
    source: &'static str,
    hex: String,
    expect: &'static str,
    tokens_hex: Vec<Vec<String>>,
    messages: Vec<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    client_outcomes: Vec<String>,
}

fn file(note: &'static str, content: impl AsRef<[u8]>) -> Case {
    let (id, hex) = (String::new(), hex(content.as_ref()));
    Case {
        id,
        note,
        source: "file",
        hex,
        expect: "reject",
        tokens_hex: vec![],
        messages: vec![],
        client_outcomes: vec![REJECT.into()],
    }
}

fn variable(note: &'static str, value: impl AsRef<[u8]>) -> Case {
    Case { source: "variable", ..file(note, value) }
}

impl Case {
    /// Adds a token with one form.
    fn gives(mut self, token: impl AsRef<[u8]>) -> Self {
        self.expect = "ok";
        self.tokens_hex.push(vec![hex(token.as_ref())]);
        if self.tokens_hex.len() == 1 { self.client_uses(token) } else { self }
    }

    /// Adds a second form to the last token.
    fn or(mut self, cleaned: impl AsRef<[u8]>) -> Self {
        self.tokens_hex.last_mut().expect("a token").push(hex(cleaned.as_ref()));
        if self.tokens_hex.len() == 1 { self.client_uses(cleaned) } else { self }
    }

    /// Sets the token of the clients that use only one form. By default, that is the last form of
    /// the first token.
    fn client_uses(self, token: impl AsRef<[u8]>) -> Self {
        Self { client_outcomes: vec![hex(token.as_ref())], ..self }
    }

    fn not_for_clients(self) -> Self {
        Self { client_outcomes: vec![], ..self }
    }

    fn says(mut self, part: &'static str) -> Self {
        self.messages.push(part);
        self
    }
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

fn lines() -> Vec<Case> {
    let two = |note, content: String| file(note, content).gives(NEW).gives(OLD);
    let one = |note, content: String| file(note, content).gives(NEW);
    let blanks = " ".repeat(20);
    vec![
        two("LF", format!("{NEW}\n{OLD}\n")),
        two("no final line end", format!("{NEW}\n{OLD}")),
        two("CRLF", format!("{NEW}\r\n{OLD}\r\n")),
        two("CR", format!("{NEW}\r{OLD}\r")),
        two("blank lines", format!("\n{NEW}\n \t\r\n{OLD}\n\n")),
        one("a blank line as long as a token", format!("{blanks}\n{NEW}\n")),
        one("Ctrl-Z as the last line", format!("{NEW}\r\n\x1a")),
        one("a comment", format!("# the production token\n{NEW}\n")),
        one("an indented comment", format!("  # the production token\n{NEW}\n")),
        one("a comment after a tab", format!("{NEW}\n\t# the production token\n")),
        one("a BOM before a comment", format!("{BOM}# the production token\n{NEW}\n")),
        one("a no-break space before a comment", format!("\u{a0}# the production token\n{NEW}")),
        one("a ruler", format!("####################\n{NEW}\n")),
        file(
            "Latin-1 before a comment",
            [b"\xa0 # ge\xe4ndert am Montag\n", NEW.as_bytes()].concat(),
        )
        .says(UNDECODABLE),
        one("a token after #", format!("{NEW}\n#{OLD}\n")).says("line 2: it begins with #"),
        file("only a comment", "  # the production token\n").says("line 1: the line begins with #"),
        file("empty", "").says("is empty"),
        file("only a BOM and blank lines", format!("{BOM}\r\n \r\n")).says("is empty"),
        file("only blanks, as long as a token", &blanks).says("is empty"),
        file("a short line", format!("{NEW}\r\n\r\n short \r\n"))
            .says("line 3: the token has 5")
            .client_uses(NEW),
        file("the line end does not count", "s3cr3t-01234567\r\n").says("has 15 bytes"),
        file("17 tokens", format!("{NEW}\n").repeat(17)).says("too large").client_uses(NEW),
        variable("plain", NEW).gives(NEW),
        variable("a final LF", format!("{NEW}\n")).gives(NEW),
        variable("the CR of an env file", format!("{NEW}\r")).gives(NEW),
        variable("a blank line after it", format!("{NEW}\r\n\r\n")).gives(NEW),
        variable("a variable has no comments", format!("#{NEW}")).gives(format!("#{NEW}")),
        variable("two lines", format!("{NEW}\n{OLD}")).says("line break"),
        variable("empty quotes", "\"\"").says("the token is empty"),
    ]
}

/// Each of these gives the same token in a file and in a variable.
fn surroundings() -> Vec<Case> {
    let with_two_forms = [
        ("a BOM", format!("{BOM}{NEW}"), r"a byte order mark (\u{feff}) before it"),
        ("a trailing space", format!("{NEW} "), "a space after it"),
        ("a leading tab", format!("\t{NEW}"), r"a tab (\t) before it"),
        ("a no-break space", format!("{NEW}\u{a0}"), r"a no-break space (\u{a0}) after it"),
        ("a zero-width space", format!("{NEW}\u{200b}"), r"\u{200b} after it"),
        ("double quotes", format!("\"{NEW}\""), "a quote (\") before it"),
        ("single quotes and spaces", format!(" '{NEW}' "), "a quote ('), a space after it"),
        ("curly quotes", format!("\u{201c}{NEW}\u{201d}"), "a quote (\u{201d}) after it"),
    ];
    let with_one_form = [
        ("too short without its quotes", "'s3cr3t-0123456'".into(), Some("use a longer token")),
        ("a comment after it", format!("{NEW} # new"), Some("a # after a space")),
        ("an invisible character inside", format!("{NEW}\u{200b}x"), Some(r"\u{200b} inside")),
        ("spaces inside", "s3cr3t words of a phrase".into(), None),
        ("one quote", format!("\"{NEW}"), None),
    ];
    let both = |note, line: &str| [file(note, format!("{line}\r\n")), variable(note, line)];
    let mut cases = Vec::new();
    for (note, line, part) in with_two_forms {
        cases.extend(both(note, &line).map(|case| case.gives(&line).or(NEW).says(part)));
    }
    for (note, line, part) in with_one_form {
        let says = |case: Case| Case { messages: Vec::from_iter(part), ..case.gives(&line) };
        cases.extend(both(note, &line).map(says));
    }

    let line = format!("TICKETING_TOKEN={NEW}");
    let [in_file, in_variable] = both("a line of an env file", &line).map(|case| case.gives(&line));
    cases.extend([in_file.says("looks like an env file"), in_variable.says("name of a variable")]);
    cases
}

fn encodings() -> Vec<Case> {
    let little = |text: String| utf16(&text, u16::to_le_bytes);
    let big = |text: String| utf16(&text, u16::to_be_bytes);
    let random: Vec<u8> = (0x80..0x90).collect();
    let around = |before: &[u8], after: &[u8]| [before, NEW.as_bytes(), after].concat();
    vec![
        file("UTF-16 from PowerShell", little(format!("{BOM}{NEW}\r\n"))).says(UTF16),
        file("UTF-16BE", big(format!("{BOM}{NEW}\r\n{OLD}\r\n"))).says(UTF16),
        file("UTF-16 without a BOM", little(NEW.into())).says(NUL),
        file("UTF-16 without a zero byte", little(format!("{BOM}{}", "\u{9501}".repeat(16))))
            .says(UTF16),
        file(
            "UTF-16 appended to UTF-8",
            [format!("{NEW}\n").into(), little(format!("{OLD}\r\n"))].concat(),
        )
        .says("line 2: found a NUL byte"),
        file(
            "UTF-8 appended to UTF-16, without a line end",
            [little(format!("{BOM}{NEW}\r\n")), format!("{OLD}1").into()].concat(),
        )
        .says(UTF16),
        file("UTF-8 appended to an empty UTF-16 file", around(b"\xff\xfe# new\n", b"")).says(UTF16),
        file("a comment in Latin-1", around(b" # ge\xe4ndert\n", b"\n# \xe4")).gives(NEW),
        file("a BOM before a comment in Latin-1", around(b"\xef\xbb\xbf# \xe4\n", b"")).gives(NEW),
        file("a token in Latin-1", around(b"", b"\xe4\n")).says(UNDECODABLE),
        file("random bytes", &random).says(UNDECODABLE),
        file("a zero byte", format!("{NEW}\0")).says(NUL),
    ]
}

/// Files in which cleaning too little or too much gives a token that the server doesn't accept.
fn limits_of_cleaning() -> Vec<Case> {
    let cleaned =
        |note, line: String| file(note, &line).gives(&line).or(NEW).says("both the exact");
    let literal = |note, line: String| file(note, &line).gives(&line).says("use a longer token");
    let blanks = "\u{a0}".repeat(8);
    vec![
        cleaned("single curly quotes", format!("\u{2018}{NEW}\u{2019}")),
        cleaned("blanks on both sides of quotes", format!("\u{200b}\"\u{a0}{NEW} \"\u{e0001}")),
        file("two pairs of quotes", format!("\"'{NEW}'\""))
            .gives(format!("\"'{NEW}'\""))
            .or(format!("'{NEW}'"))
            .says("both the exact"),
        file("a line of invisible characters", format!("\u{200b}\u{a0}\n{NEW}\n")).gives(NEW),
        file("# inside quotes", format!("\"#{NEW}\""))
            .gives(format!("\"#{NEW}\""))
            .or(format!("#{NEW}"))
            .says("both the exact"),
        file("a last byte that is a blank in Latin-1", format!("{NEW}à")).gives(format!("{NEW}à")),
        literal("too short without its no-break space", format!("{SHORT}\u{a0}")),
        literal("too short without its curly quotes", format!("\u{201c}{SHORT}\u{201d}")),
        literal("too short without its BOM", format!("{BOM}{SHORT}")),
        file("only no-break spaces, as long as a token", &blanks).says("is empty"),
        file("too short in both forms", "\u{201c}s3cr3t\u{201d}").says("has 6 bytes"),
        variable("only blanks, as long as a token", " ".repeat(20)).says("the token is empty"),
    ]
}

/// Returns the content of the file, with one line per case.
pub(super) fn to_json() -> String {
    let cases =
        lines().into_iter().chain(surroundings()).chain(encodings()).chain(limits_of_cleaning());
    let line = |(index, case): (usize, Case)| {
        let case = if case.source == "file" { case } else { case.not_for_clients() };
        let case = Case { id: format!("token-files-{:03}", index + 1), ..case };
        serde_json::to_string(&case).expect("a case has only string keys")
    };
    let lines: Vec<_> = cases.enumerate().map(line).collect();
    format!(
        "{{\"format\":1,\"topic\":\"token-files\",\"case_count\":{},\"cases\":[\n{}\n]}}\n",
        lines.len(),
        lines.join(",\n")
    )
}
