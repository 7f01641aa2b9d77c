//! Which tokens count as guessable, so that a server that other hosts can reach refuses them.

use std::path::Path;
use ticketing_auth::TokenList;

const SEED: u64 = 1;
const GENERATED_COUNT: usize = 100_000;
const PASSWORD_COUNT: usize = 10_000;
const PASSWORDS_PER_REFUSAL_MIN: usize = 500;
const RANDOM: &str = "5f0c9be17a3d48e2b6c41d97f08a2e53";
const LETTERS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
/// The size of a Diceware list.
const WORD_COUNT: usize = 7_776;
/// The words that the checks look for, of which a real list has only some.
const KNOWN_WORDS: &str = "application change here key me placeholder prefix replace secret this \
                           token txt vault with your";

/// Numbers from a hash of the seed and a counter.
struct Random(blake3::OutputReader);

impl Random {
    fn new() -> Self {
        println!("seed {SEED}");
        Self(blake3::Hasher::new().update(&SEED.to_be_bytes()).finalize_xof())
    }

    fn indices(&mut self, count: usize, limit: usize) -> impl Iterator<Item = usize> + use<> {
        let mut bytes = vec![0; 2 * count];
        self.0.fill(&mut bytes);
        (0..count).map(move |at| {
            (usize::from(bytes[2 * at]) << 8 | usize::from(bytes[2 * at + 1])) % limit
        })
    }

    fn text(&mut self, alphabet: &str, size: usize) -> String {
        self.indices(size, alphabet.len()).map(|at| char::from(alphabet.as_bytes()[at])).collect()
    }
}

fn in_file(content: &str) -> Option<String> {
    let list = TokenList::from_content(Path::new("tokens"), content.as_bytes()).expect(content);
    list.guessable().map(str::to_owned)
}

/// Counts the refused tokens. A file gets all the checks that a variable gets, and more, but a
/// token that begins with `#` only works in a variable.
fn refused_count(kind: &str, count: usize, generate: impl FnMut() -> String) -> usize {
    let is_refused = |token: &String| match token.starts_with('#') {
        true => TokenList::from_value("TOKEN", token).expect(token).guessable().is_some(),
        false => in_file(token).is_some(),
    };

    let refused_count = std::iter::repeat_with(generate).take(count).filter(is_refused).count();
    println!("{kind}: {refused_count} of {count} refused");
    refused_count
}

#[test]
fn text_that_others_may_know_is_guessable_on_any_line_and_is_not_shown() {
    for (line, cause) in [
        ("$(openssl rand -hex 32)", "a placeholder"),
        ("$(openssl\u{a0}rand\u{a0}-hex\u{a0}32)", "a placeholder"),
        ("${SECRET_OF_THE_SHOP}", "a placeholder"),
        ("\"${SECRET_OF_THE_SHOP}\"", "a placeholder"),
        ("${SECRET} # of the shop", "a placeholder"),
        ("vault:secret/data/locks#token", "a placeholder"),
        ("/run/secrets/token", "a path"),
        ("/run/secrets/token # of the shop", "a path"),
        ("-----BEGIN PRIVATE KEY-----", "a PEM file"),
        ("TICKETING_LISTEN=0.0.0.0:5225", "an env file"),
        ("// the-old-secret-token", "// does not start a comment"),
        ("//\tthe-old-secret-token", "// does not start a comment"),
        ("; the-old-secret-token", "; does not start a comment"),
        (";; the-old-secret-token", "; does not start a comment"),
        ("-- the-old-secret-token", "--  does not start a comment"),
        ("/* the-old-secret-token */", "/* does not start a comment"),
    ] {
        for (content, number) in [(line.to_owned(), 1), (format!("{RANDOM}\r\n{line}\r\n"), 2)] {
            let message = in_file(&content).expect(line);
            assert!(message.contains(&format!("line {number}: ")), "{message}");
            assert!(message.contains(cause) && !message.contains(line), "{message}");
        }
    }
}

#[test]
fn stray_characters_around_a_random_token_only_get_a_warning() {
    for line in [";TOKEN", "//+TOKEN", "'TOKEN'", "TOKEN # new", "# /run/secrets/token\nTOKEN "] {
        let content = line.replace("TOKEN", RANDOM);
        let list = TokenList::from_content(Path::new("tokens"), content.as_bytes()).expect(line);
        assert_eq!((list.guessable(), list.warnings().len()), (None, 1), "{line}");
    }
}

#[test]
fn no_token_from_openssl_in_hex_is_refused() {
    let mut random = Random::new();
    assert_eq!(refused_count("hex", GENERATED_COUNT, || random.text("0123456789abcdef", 64)), 0);
}

#[test]
fn no_token_from_openssl_in_base64_is_refused() {
    let mut random = Random::new();
    let alphabet = format!("{LETTERS}+/");
    // The last character of 32 bytes has only four bits.
    let generate = || random.text(&alphabet, 42) + &random.text("AEIMQUYcgkosw048", 1) + "=";
    assert_eq!(refused_count("Base64", GENERATED_COUNT, generate), 0);
}

#[test]
fn few_passwords_with_symbols_are_refused() {
    let mut random = Random::new();
    let all: String = ('!'..='~').filter(char::is_ascii_punctuation).collect();
    for symbols in ["!@#$%^&*", "!@.-_*", &all] {
        for size in [16, 32] {
            let alphabet = format!("{LETTERS}{symbols}");
            let kind = format!("{size} characters with {symbols}");
            let count = refused_count(&kind, PASSWORD_COUNT, || random.text(&alphabet, size));
            assert!(count * PASSWORDS_PER_REFUSAL_MIN <= PASSWORD_COUNT, "{kind}");
        }
    }
}

#[test]
fn few_phrases_of_random_words_are_refused() {
    let mut random = Random::new();
    let made_up = (0..).map(|at| random.text(&LETTERS[26..52], 3 + at % 7));
    let words: Vec<_> =
        KNOWN_WORDS.split(' ').map(str::to_owned).chain(made_up).take(WORD_COUNT).collect();

    for separator in ["-", " ", ".", "_", ","] {
        let kind = format!("5 words with {separator:?}");
        let generate =
            || Vec::from_iter(random.indices(5, WORD_COUNT).map(|at| &*words[at])).join(separator);
        let count = refused_count(&kind, PASSWORD_COUNT, generate);
        assert!(count * PASSWORDS_PER_REFUSAL_MIN <= PASSWORD_COUNT, "{kind}");
    }
}
