//! Splits a text or JSON line of the log into its fields, which borrow from the line.

use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

/// The length of a time in a text line, such as `2027-01-04T12:00:00.123456Z`.
const TIME_SIZE_BYTES: usize = 27;
/// Enough for the server's own lines.
const USUAL_FIELD_COUNT: usize = 16;

/// The fields of a line, by the names that they have in JSON.
pub(super) struct Fields<'a>(Vec<(Cow<'a, str>, Value<'a>)>);

#[derive(Deserialize)]
#[serde(untagged)]
enum Value<'a> {
    Text(#[serde(borrow)] Cow<'a, str>),
    Number(u64),
    Flag(bool),
    Other(IgnoredAny),
}

impl<'a> Fields<'a> {
    /// `rest` is a JSON object, or looks like `target: message a=1 b="x y"`. In that case, `start`
    /// ends with the time and the level.
    pub(super) fn parse(start: &'a str, rest: &'a str) -> Option<Self> {
        match rest.starts_with('{') {
            true => serde_json::from_str(rest).ok(),
            false => Self::parse_text(start, rest.trim_end()),
        }
    }

    fn parse_text(start: &'a str, rest: &'a str) -> Option<Self> {
        let time = start.split_whitespace().nth_back(1)?;
        let time = time.get(time.len().checked_sub(TIME_SIZE_BYTES)?..)?;
        let (target, rest) = rest.split_once(": ")?;
        let (message, mut rest) = rest.split_at(rest[..rest.find('=')?].rfind(' ')?);

        let mut fields = Vec::with_capacity(USUAL_FIELD_COUNT);
        for (name, value) in [("timestamp", time), ("target", target), ("message", message)] {
            fields.push((name.into(), Value::Text(value.into())));
        }
        while !rest.is_empty() {
            // A name with a space means that another line has been joined to this one.
            let (name, tail) = split_at_first(rest.trim_start(), b"= ");
            let value;
            (value, rest) = split_value(tail.strip_prefix('=')?)?;
            fields.push((name.into(), Value::Text(value)));
        }
        Some(Self(fields))
    }

    fn get(&self, name: &str) -> Option<&Value<'a>> {
        self.0.iter().rfind(|(own, _)| own == name).map(|(_, value)| value)
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        if let Value::Text(text) = self.get(name)? { Some(text) } else { None }
    }

    pub(super) fn value<T: FromStr>(&self, name: &str) -> Option<T> {
        match self.get(name)? {
            Value::Text(text) => text.parse().ok(),
            Value::Number(number) => number.to_string().parse().ok(),
            Value::Flag(flag) => flag.to_string().parse().ok(),
            Value::Other(_) => None,
        }
    }
}

impl<'a> Deserialize<'a> for Fields<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::with_capacity(USUAL_FIELD_COUNT)))
    }
}

impl<'a> Visitor<'a> for Fields<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(mut self, mut map: M) -> Result<Self, M::Error> {
        #[derive(Deserialize)]
        struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

        while let Some((Name(name), value)) = map.next_entry()? {
            self.0.push((name, value));
        }
        Ok(self)
    }
}

/// Splits `text` before the first of these ASCII characters, or at its end.
fn split_at_first<'a>(text: &'a str, ends: &[u8; 2]) -> (&'a str, &'a str) {
    text.split_at(text.bytes().position(|byte| ends.contains(&byte)).unwrap_or(text.len()))
}

/// Splits a field's value from the fields after it. Returns `None` for stray quotes, such as those
/// of an export as CSV, because every key would be misread.
fn split_value(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let (value, rest) = match text.strip_prefix('"') {
        Some(quoted) => unescape(quoted)?,
        None => {
            let (word, rest) = split_at_first(text, b" \"");
            (word.into(), rest)
        }
    };
    (rest.is_empty() || rest.starts_with(' ')).then_some((value, rest))
}

/// Reads a string with Rust's escapes up to its closing quote. Also returns the text after that.
fn unescape(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let (plain, rest) = split_at_first(text, b"\"\\");
    let mut value = Cow::Borrowed(plain);
    let mut characters = rest.chars();
    loop {
        let character = match characters.next()? {
            '"' => return Some((value, characters.as_str())),
            '\\' => match characters.next()? {
                '0' => '\0',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'u' => {
                    let (digits, rest) = characters.as_str().strip_prefix('{')?.split_once('}')?;
                    characters = rest.chars();
                    char::from_u32(u32::from_str_radix(digits, 16).ok()?)?
                }
                other => other,
            },
            other => other,
        };
        value.to_mut().push(character);
    }
}
