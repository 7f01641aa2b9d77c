//! The errors and warnings about token files and variables.

use std::path::Path;
use ticketing_auth::{
    TOKEN_COUNT_MAX, TOKEN_FILE_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MAX, TokenError, TokenFault,
    TokenForms, TokenList,
};

const FIRST: &str = "first-token-of-the-file";
const SECOND: &str = "second-token-of-the-file";

fn parse(content: impl AsRef<[u8]>) -> Result<TokenList, TokenError> {
    TokenList::from_content(Path::new("tokens"), content.as_ref())
}

fn has(list: &TokenList, token: &str) -> bool {
    list.tokens().iter().flat_map(TokenForms::forms).any(|form| form == token.as_bytes())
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
    assert!(TokenList::from_value("TICKETING_TOKEN", FIRST).is_ok());
    let error = |value: &str| TokenList::from_value("TICKETING_TOKEN", value).expect_err("bad");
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
    for (text, kind) in [("/run/secrets/token", "path"), ("'{{secret_token}}'", "placeholder")] {
        for list in [TokenList::from_value("TICKETING_TOKEN", text), parse(text)] {
            let list = list.expect("a token");
            let warnings = list.warnings().concat();
            assert!(warnings.contains(&format!("looks like a {kind}")), "{warnings}");
            assert!(!warnings.contains("secret") && has(&list, text));
        }
    }
}

#[test]
fn a_line_that_is_commented_out_in_another_way_is_a_token_with_a_warning() {
    for marker in ["//", "// ", ";", "; ", "  ;", "/* ", "-- "] {
        let line = format!("{marker}{SECOND}");
        let list = parse(format!("{FIRST}\n{line}\n")).expect("two tokens");
        let warnings = list.warnings().concat();
        assert!(warnings.contains(&format!("line 2: {}", marker.trim())), "{warnings}");
        assert!(warnings.contains("is treated as a token") && !warnings.contains(SECOND));
        assert!(has(&list, &line));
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
    assert!(TokenList::from_file("FILE", &path).is_ok());

    let longest = format!("{}\n", "x".repeat(TOKEN_SIZE_BYTES_MAX));
    std::fs::write(&path, longest.repeat(TOKEN_COUNT_MAX)).expect("written");
    assert!(TokenList::from_file("FILE", &path).is_ok());
    std::fs::write(&path, vec![b'x'; TOKEN_FILE_SIZE_BYTES_MAX + 9]).expect("written");
    let error = TokenList::from_file("FILE", &path).expect_err("too large");
    assert_eq!(error, TokenError::FileTooLarge { path: path.clone() });

    std::fs::remove_file(&path).expect("removed");
    let error = TokenList::from_file("FILE", &path).expect_err("missing").to_string();
    assert!(error.starts_with("FILE: the token file cannot be read"), "{error}");
    assert!(!error.contains(&*path.to_string_lossy()), "{error}");
}
