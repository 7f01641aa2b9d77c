//! Detects comments, paths and placeholders that were given as a token by mistake. Such tokens are
//! easy to guess.
//!
//! A generated password can have any character in any position, so the checks look for patterns
//! that random text is unlikely to match.

/// Delimiters that template engines and manuals put around a placeholder's name.
const BRACKETS: [(&str, &str); 11] = [
    ("#{", "}"),
    ("$(", ")"),
    ("%(", ")s"),
    ("((", "))"),
    ("<%=", "%>"),
    ("__", "__"),
    ("%", "%"),
    ("@", "@"),
    ("<", ">"),
    ("[", "]"),
    ("{", "}"),
];
/// Phrases of example configurations, and of what a script prints when it fails to fetch a secret.
/// They are in lower case and without separators.
const PHRASES: [&str; 12] = [
    "changeme",
    "changethis",
    "denied",
    "exception",
    "notfound",
    "placeholder",
    "replaceme",
    "replacewith",
    "securestring",
    "tokenhere",
    "undefined",
    "yourtoken",
];
const EXTENSIONS: [&str; 4] = [".key", ".secret", ".token", ".txt"];
/// A `#` followed by at least this many hex digits is treated as a commented-out token.
const HEX_DIGIT_COUNT_MIN: usize = 32;
/// Shorter words occur in random text too often to count as a sign of a path.
const WORD_SIZE_BYTES_MIN: usize = 4;

/// What a value that was given as a token appears to be instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookalike {
    /// A `#` comment, or a commented-out token.
    Comment,
    /// The path of a file.
    Path,
    /// A placeholder from a template or an example.
    Placeholder,
}

impl Lookalike {
    /// Classifies `text`. Returns `None` if it could be a real token.
    pub fn of(text: &[u8]) -> Option<Self> {
        let text = str::from_utf8(text).ok()?;
        if is_placeholder(text) {
            Some(Self::Placeholder)
        } else if is_comment(text) {
            Some(Self::Comment)
        } else {
            is_path(text).then_some(Self::Path)
        }
    }

    /// Returns a description for use in messages, such as "a path".
    pub const fn name(self) -> &'static str {
        match self {
            Self::Comment => "a comment",
            Self::Path => "a path",
            Self::Placeholder => "a placeholder",
        }
    }
}

fn is_placeholder(text: &str) -> bool {
    let between = |(open, close): (&str, &str)| text.strip_prefix(open)?.strip_suffix(close);
    let is_name = |name| has_only(name, |word| is_word(word) || is_camel_case(word));
    let letters = text.replace(['-', '_'], "").to_ascii_lowercase();
    between(("{{", "}}")).is_some()
        || between(("${", "}")).is_some_and(|inner| inner.contains('_') || is_name(inner))
        || BRACKETS.into_iter().filter_map(between).any(is_name)
        || text.strip_prefix('$').is_some_and(is_words)
        || PHRASES.iter().any(|phrase| letters.contains(phrase))
        || !letters.is_empty() && letters.chars().all(|each| matches!(each, 'x' | '*'))
}

fn is_comment(text: &str) -> bool {
    let rest = text.trim_start_matches('#');
    let is_hex =
        rest.len() >= HEX_DIGIT_COUNT_MIN && rest.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.starts_with('#') && (rest.is_empty() || is_hex || is_words(rest))
}

fn is_path(text: &str) -> bool {
    let has_directory = text.contains(['/', '\\']);
    // Base64 and passwords can contain slashes too, but they mix upper and lower case at random.
    // Base64 has no dots, and a password rarely has a whole word.
    let has_word =
        text.split(is_separator).any(|it| it.len() >= WORD_SIZE_BYTES_MIN && is_word(it));
    let is_tidy = text.to_lowercase() == text || is_words(text);
    let is_not_random = is_tidy || text.contains(['.', '\\']) && has_word;
    let has_extension = EXTENSIONS.iter().any(|extension| text.ends_with(extension));
    text.chars().all(|each| each.is_alphanumeric() || is_separator(each))
        && (has_extension || has_directory && is_not_random)
}

pub(crate) fn is_words(text: &str) -> bool {
    has_only(text, is_word)
}

/// Whether `word` is alphabetic and cased like `shop`, `Shop` or `SHOP`.
fn is_word(word: &str) -> bool {
    word.chars().all(char::is_alphabetic)
        && (word.chars().skip(1).all(char::is_lowercase) || word.to_uppercase() == word)
}

/// Whether `word` is in camel case, like `shopToken`.
fn is_camel_case(word: &str) -> bool {
    let mut syllables = word.split(char::is_uppercase).skip(1);
    word.chars().all(char::is_alphabetic) && syllables.all(|syllable| syllable.len() > 1)
}

/// Whether `text` is non-empty and each part between separators is a number or passes `is_word`.
fn has_only(text: &str, is_word: impl Fn(&str) -> bool) -> bool {
    let is_number = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    !text.is_empty() && text.split(is_separator).all(|word| is_number(word) || is_word(word))
}

pub(crate) fn is_separator(character: char) -> bool {
    "-_.:/\\~".contains(character)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClientToken;
    use crate::unfilled::{is_unfilled_token, other_file};

    #[test]
    fn what_people_write_in_the_place_of_a_token_is_recognised() {
        let old = format!("#{}", "9f86d081".repeat(8));
        let comments = ["#", "#rotated-out", "#Removed_on_2026-12-27", "##OLD", &old];
        let paths = [
            "secrets/shop.token",
            "./shop.token",
            "shop-production.token",
            "/run/secrets/k8s_shop",
            "/Volumes/Secrets/Shop",
            "~/tokens/shop",
            "/tmp/tmp.X8fK2aQ/token",
            r"C:\ProgramData\shop",
            "op://vault/shop/token",
        ];
        let placeholders = [
            "{{shop_token}}",
            "{{.Values.s3Token|quote}}",
            "${SHOP_TOKEN:-}",
            "$SHOP_TOKEN",
            "%SHOP_TOKEN%",
            "<shopTokenValue>",
            "__SHOP_TOKEN__",
            "CHANGE_ME_BEFORE_THE_START",
            "put-your-token-here",
            "xxxxxxxx-xxxx-xxxx",
            "ThrottlingException",
            "PERMISSION_DENIED",
            "ParameterNotFound",
            "shop-token-undefined",
            "System.Security.SecureString",
        ];
        for (texts, kind) in [
            (&comments[..], Lookalike::Comment),
            (&paths, Lookalike::Path),
            (&placeholders, Lookalike::Placeholder),
        ] {
            for text in texts {
                assert_eq!(Lookalike::of(text.as_bytes()), Some(kind), "{text}");
            }
        }
    }

    #[test]
    fn random_tokens_are_tokens_whatever_they_begin_and_end_with() {
        let letters: String = ('a'..='z').chain('A'..='Z').chain('0'..='9').collect();
        let alphabets = [
            "0123456789abcdef".to_owned(),
            format!("{letters}+/"),
            format!("{letters}-_"),
            format!("{letters}!@#$%^&*"),
            ('!'..='~').collect(),
        ];
        let random = ClientToken::none();
        for alphabet in alphabets.iter().map(String::as_bytes) {
            let ends = [*b"##", *b"//", *b"<>", *b"{}", *b"%%", *b"@@"].into_iter();
            let ends: Vec<_> = ends.filter(|[first, _]| alphabet.contains(first)).collect();
            for number in 0..2_000_usize {
                let bytes = random.prove(&(number as u64).to_be_bytes());
                let mut token = bytes.map(|byte| alphabet[usize::from(byte) % alphabet.len()]);
                if let Some([first, last]) = ends.get(number % (ends.len() + 1)) {
                    (token[0], token[token.len() - 1]) = (*first, *last);
                }
                assert_eq!(Lookalike::of(&token), None, "{}", token.escape_ascii());
                let text = str::from_utf8(&token).expect("ASCII");
                assert!(!is_unfilled_token(text) && other_file(text).is_none(), "{text}");
            }
        }
        for token in ["{3F2504E0-4F89-11D3-9A0C-0305E82C3301}", "correct-horse-battery-staple"] {
            assert_eq!(Lookalike::of(token.as_bytes()), None, "{token}");
        }
    }
}
