//! The client tokens that a server accepts. More than one allows rotation.

use crate::error::TokenError;
use crate::token::{ClientToken, PROOF_SIZE_BYTES};
use crate::token_list::{TokenForms, TokenList};
use std::path::Path;

/// The accepted tokens, in order. If authentication is disabled, this holds only the empty token.
#[derive(Clone, Debug)]
pub struct TokenSet {
    /// The forms of each token, literal before cleaned. There is at least one token, and each has
    /// at least one form.
    tokens: Vec<Vec<ClientToken>>,
    /// The line number of each token.
    lines: Vec<usize>,
    warnings: Vec<String>,
    guessable: Option<String>,
    is_required: bool,
}

impl TokenSet {
    /// Disables authentication. Only for loopback addresses.
    pub fn none() -> Self {
        let tokens = vec![vec![ClientToken::none()]];
        Self { tokens, lines: vec![1], warnings: Vec::new(), guessable: None, is_required: false }
    }

    /// Reads one token from a variable or argument, which messages refer to as `name`.
    ///
    /// # Errors
    /// Fails if the token is too short or too long, or has several lines.
    pub fn from_value(name: &str, value: &str) -> Result<Self, TokenError> {
        TokenList::from_value(name, value).map(Self::new)
    }

    /// Reads the tokens from a file with one token per line, in order. Blank lines and lines
    /// that begin with `#` are skipped. A file that doesn't exist is named by its `setting`.
    ///
    /// # Errors
    /// Fails if the file cannot be read, is empty or too large, or contains an invalid token.
    pub fn from_file(setting: &str, path: &Path) -> Result<Self, TokenError> {
        TokenList::from_file(setting, path).map(Self::new)
    }

    /// Like [`Self::from_file`], for content that was already read.
    /// `path` is only used in messages.
    ///
    /// # Errors
    /// Fails if the content is empty or too large, or contains an invalid token.
    pub fn from_content(path: &Path, content: &[u8]) -> Result<Self, TokenError> {
        TokenList::from_content(path, content).map(Self::new)
    }

    pub(crate) fn new(list: TokenList) -> Self {
        let key = |form| ClientToken::new(form).expect("the list has only valid forms");
        let tokens = list.tokens().iter().map(TokenForms::forms);
        let tokens = tokens.map(|forms| forms.map(key).collect()).collect();
        let lines = list.tokens().iter().map(TokenForms::line).collect();
        let guessable = list.guessable().map(str::to_owned);
        Self { tokens, lines, warnings: list.warnings().to_vec(), guessable, is_required: true }
    }

    /// Returns the newest (first) token exactly as it was written. If that [form](TokenForms) is
    /// invalid, returns the token without its surrounding quotes and blanks.
    pub fn newest(&self) -> &ClientToken {
        &self.newest_forms()[0]
    }

    /// Returns the newest token's literal and cleaned [forms](TokenForms), in the order in which a
    /// client tries them. Most tokens have only one form.
    pub fn newest_forms(&self) -> &[ClientToken] {
        &self.tokens[0]
    }

    /// Returns the number of tokens, at least one.
    /// A token with two [forms](TokenForms) counts once.
    pub fn count(&self) -> usize {
        self.tokens.len()
    }

    /// Returns the [warnings](TokenList::warnings) about the file or variable.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// See [`TokenList::guessable`].
    pub fn guessable(&self) -> Option<&str> {
        self.guessable.as_deref()
    }

    /// Whether clients must authenticate.
    pub fn is_required(&self) -> bool {
        self.is_required
    }

    /// Whether the proof was made with an accepted token. Checks all tokens, so that the time it
    /// takes does not reveal which one matched.
    pub fn verify(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> bool {
        self.find(message, proof).is_some()
    }

    /// Like [`Self::verify`], but returns the matching token, in the form that made the proof.
    pub fn find(&self, message: &[u8], proof: &[u8; PROOF_SIZE_BYTES]) -> Option<&ClientToken> {
        let matching = self.tokens.iter().flatten().filter(|form| form.accepts(message, proof));
        matching.fold(None, |_, form| Some(form))
    }

    /// Returns a list of [ids](ClientToken::id) per token, with one id for each [form](TokenForms).
    pub fn ids(&self) -> Vec<Vec<[u8; PROOF_SIZE_BYTES]>> {
        self.tokens.iter().map(|forms| forms.iter().map(ClientToken::id).collect()).collect()
    }

    /// Returns each token's line number, starting at 1.
    pub fn lines(&self) -> &[usize] {
        &self.lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::TokenFault;
    use crate::limits::{TOKEN_COUNT_MAX, TOKEN_FILE_SIZE_BYTES_MAX};

    const FIRST: &str = "first-token-of-the-file";
    const SECOND: &str = "second-token-of-the-file";

    fn parse(content: impl AsRef<[u8]>) -> Result<TokenSet, TokenError> {
        TokenSet::from_content(Path::new("tokens"), content.as_ref())
    }

    fn token(text: &str) -> ClientToken {
        ClientToken::new(text.as_bytes()).expect("a valid token")
    }

    #[test]
    fn every_token_of_a_file_is_accepted_and_the_first_is_the_newest() {
        let set = parse(format!("{FIRST}\n{SECOND}\n")).expect("two tokens");
        assert!(set.is_required());
        assert!(set.verify(b"m", &token(FIRST).prove(b"m")));
        assert!(set.verify(b"m", &token(SECOND).prove(b"m")));
        assert_eq!(set.newest().prove(b"m"), token(FIRST).prove(b"m"));
    }

    #[test]
    fn other_tokens_messages_and_proofs_are_rejected() {
        let set = parse(FIRST).expect("one token");
        let mut proof = token(FIRST).prove(b"m");
        assert!(set.verify(b"m", &proof));
        assert!(!set.verify(b"n", &proof));
        assert!(!set.verify(b"m", &token(SECOND).prove(b"m")));
        assert!(!set.verify(b"m", &ClientToken::none().prove(b"m")));
        proof[31] ^= 1;
        assert!(!set.verify(b"m", &proof));
    }

    #[test]
    fn without_authentication_only_the_empty_token_is_accepted() {
        let set = TokenSet::none();
        assert!(!set.is_required());
        assert!(set.verify(b"m", &ClientToken::none().prove(b"m")));
        assert!(!set.verify(b"m", &token(FIRST).prove(b"m")));
    }

    #[test]
    fn errors_in_files_name_the_file_the_line_and_the_remedy() {
        for (content, text) in [
            (String::new(), "token file tokens is empty; add one token per line"),
            ("\n".into(), "token file tokens is empty; add one token per line"),
            (
                format!("{FIRST}\nshort\n"),
                "token file tokens: line 2: the token has 5 bytes, but needs at least 16; use a \
                 longer one, such as 32 random bytes in hex",
            ),
            (
                "\n# changed by the operator\n".into(),
                "token file tokens: line 2: the line begins with #, so it is a comment, and the \
                 file has no token; add a token that does not begin with #",
            ),
            (
                format!("{FIRST}\n").repeat(TOKEN_COUNT_MAX + 1),
                "token file tokens is too large; the limit is 16 tokens of up to 4096 bytes, one \
                 per line",
            ),
        ] {
            assert_eq!(parse(&content).expect_err("refused").to_string(), text, "{content:?}");
        }
        assert!(parse(format!("{FIRST}\n").repeat(TOKEN_COUNT_MAX)).is_ok());
    }

    #[test]
    fn a_value_is_one_token_and_errors_name_the_variable() {
        assert!(TokenSet::from_value("TICKETING_TOKEN", FIRST).is_ok());
        let error = |value: &str| TokenSet::from_value("TICKETING_TOKEN", value).expect_err("bad");
        assert_eq!(
            error("").to_string(),
            "TICKETING_TOKEN: the token is empty; set a token, or unset it to run without one \
             on loopback"
        );
        assert_eq!(
            error(&format!("{FIRST}\n{SECOND}")),
            TokenError::Value { name: "TICKETING_TOKEN".into(), fault: TokenFault::LineBreak }
        );
    }

    #[test]
    fn a_path_or_a_placeholder_is_a_token_with_a_warning() {
        for (text, kind) in [("/run/secrets/token", "path"), ("'{{secret_token}}'", "placeholder")]
        {
            for set in [TokenSet::from_value("TICKETING_TOKEN", text), parse(text)] {
                let set = set.expect("a token");
                let warnings = set.warnings().concat();
                assert!(warnings.contains(&format!("looks like a {kind}")), "{warnings}");
                assert!(!warnings.contains("secret") && set.verify(b"m", &token(text).prove(b"m")));
            }
        }
    }

    #[test]
    fn a_line_that_is_commented_out_in_another_way_is_a_token_with_a_warning() {
        for marker in ["//", "// ", ";", "; ", "  ;", "/* ", "-- "] {
            let line = format!("{marker}{SECOND}");
            let set = parse(format!("{FIRST}\n{line}\n")).expect("two tokens");
            let warnings = set.warnings().concat();
            assert!(warnings.contains(&format!("line 2: {}", marker.trim())), "{warnings}");
            assert!(warnings.contains("is treated as a token") && !warnings.contains(SECOND));
            assert!(set.verify(b"m", &token(&line).prove(b"m")));
        }

        let warnings = |text| parse(text).expect("a token").warnings().concat();
        assert_eq!(warnings("//Vk3mQ9xTz7LpW2bYc8Rg=="), "");
        assert!(warnings("//HnVk3mQ9xTz7LpW2bYc8Rg==").contains("is treated as a token"));
    }

    #[test]
    fn files_up_to_the_size_limit_are_read() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("token");
        std::fs::write(&path, format!("{FIRST}\n{SECOND}\n")).expect("written");
        assert!(TokenSet::from_file("FILE", &path).is_ok());

        let longest = format!("{}\n", "x".repeat(crate::TOKEN_SIZE_BYTES_MAX));
        std::fs::write(&path, longest.repeat(TOKEN_COUNT_MAX)).expect("written");
        assert!(TokenSet::from_file("FILE", &path).is_ok());
        std::fs::write(&path, vec![b'x'; TOKEN_FILE_SIZE_BYTES_MAX + 9]).expect("written");
        let error = TokenSet::from_file("FILE", &path).expect_err("too large");
        assert_eq!(error, TokenError::FileTooLarge { path: path.clone() });

        std::fs::remove_file(&path).expect("removed");
        let error = TokenSet::from_file("FILE", &path).expect_err("missing").to_string();
        assert!(error.starts_with("FILE: the token file cannot be read"), "{error}");
        assert!(!error.contains(&*path.to_string_lossy()), "{error}");
    }
}
