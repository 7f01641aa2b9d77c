//! Runs the readers of client and peer tokens against `vectors/auth/token-files.json`.

use serde_json::Value;
use std::path::Path;
use ticketing_auth::{ClientToken, PeerSide, PeerTokens, TokenError, TokenList};

fn unhex(text: &Value) -> Vec<u8> {
    base16ct::lower::decode_vec(text.as_str().expect("a text")).expect("hex digits")
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().expect("a list").iter()
}

fn cases() -> Vec<Value> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../vectors/auth/token-files.json");
    let text = std::fs::read_to_string(path).expect("a vector file");
    let file: Value = serde_json::from_str(&text).expect("JSON");
    let cases: Vec<_> = items(&file["cases"]).cloned().collect();
    assert_eq!(file["case_count"], cases.len());
    cases
}

fn read(case: &Value) -> Result<TokenList, TokenError> {
    let bytes = unhex(&case["hex"]);
    match case["source"].as_str() {
        Some("file") => TokenList::from_content(Path::new("tokens"), &bytes),
        _ => TokenList::from_value("VARIABLE", str::from_utf8(&bytes).expect("text")),
    }
}

fn expected_forms(case: &Value) -> Vec<Vec<Vec<u8>>> {
    items(&case["tokens_hex"]).map(|forms| items(forms).map(unhex).collect()).collect()
}

#[test]
fn every_case_gives_its_forms_and_messages() {
    for case in cases() {
        let (forms, messages) = match read(&case) {
            Ok(list) => {
                let tokens = list.tokens().iter();
                let forms = tokens.map(|token| token.forms().map(<[u8]>::to_vec).collect());
                (forms.collect::<Vec<Vec<_>>>(), list.warnings().to_vec())
            }
            Err(error) => (Vec::new(), vec![error.to_string()]),
        };
        assert_eq!(forms, expected_forms(&case), "{}", case["note"]);
        assert_eq!(messages.len(), items(&case["messages"]).count(), "{case}: {messages:?}");
        for (message, part) in messages.iter().zip(items(&case["messages"])) {
            assert!(message.contains(part.as_str().expect("a text")), "{case}: {message}");
            assert!(!message.contains("s3cr3t"), "{message}");
        }
    }
}

#[test]
fn clients_try_the_literal_form_of_the_first_token_first() {
    for case in cases().iter().filter(|case| case["expect"] == "ok") {
        let tried = read(case).expect("tokens").newest_forms();
        let id = |form: &Vec<u8>| ClientToken::new(form).expect("a token").id();
        let expected = expected_forms(case);
        assert!(tried.iter().map(ClientToken::id).eq(expected[0].iter().map(id)), "{case}");
    }
}

#[test]
fn peers_accept_all_forms_and_try_the_literal_ones_first() {
    for case in cases().iter().filter(|case| case["expect"] == "ok") {
        let list = read(case).expect("tokens");
        let peer = PeerTokens::new(list.tokens());
        let tokens = expected_forms(case);
        let nth = |at: usize| tokens.iter().filter_map(move |forms| forms.get(at));
        let forms: Vec<_> = nth(0).chain(nth(1)).collect();
        assert_eq!(peer.form_count(), forms.len(), "{case}");
        for (index, form) in forms.into_iter().enumerate() {
            let key = blake3::derive_key("ticketing peer token v1", form);
            let proof = *blake3::keyed_hash(&key, b"Dhellos").as_bytes();
            assert_eq!(peer.prove(index, PeerSide::Dialer, b"hellos"), proof, "{case}");
            assert_eq!(peer.verify(PeerSide::Dialer, b"hellos", &proof), Some(index), "{case}");
        }
    }
}
