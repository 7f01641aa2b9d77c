//! Runs token proofs against `vectors/`.

use serde_json::Value;
use std::path::Path;
use ticketing_auth::{ClientToken, PROOF_SIZE_BYTES, SINGLE_FINGERPRINT, operator_fingerprint};

fn unhex(text: &Value) -> Vec<u8> {
    base16ct::lower::decode_vec(text.as_str().expect("a text")).expect("hex digits")
}

fn cases(topic: &str) -> Vec<Value> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../vectors").join(topic);
    let text = std::fs::read_to_string(path).expect("a vector file");
    let file: Value = serde_json::from_str(&text).expect("JSON");
    let cases = file["cases"].as_array().expect("cases").clone();
    assert_eq!(file["case_count"], cases.len());
    cases.into_iter().filter(|case| case["direction"] == "proof").collect()
}

fn proof(case: &Value) -> [u8; PROOF_SIZE_BYTES] {
    unhex(&case["hex"]).try_into().expect("a proof of 32 bytes")
}

#[test]
fn proofs_match_the_vectors() {
    for case in cases("proof.json") {
        let token = match unhex(&case["fields"]["token_hex"]) {
            bytes if bytes.is_empty() => ClientToken::none(),
            bytes => ClientToken::new(&bytes).expect("a valid token"),
        };
        let message = unhex(&case["fields"]["message_hex"]);
        assert_eq!(token.prove(&message), proof(&case), "{}", case["id"]);
    }
}

#[test]
fn invalid_proofs_are_rejected() {
    for case in cases("invalid-proof.json") {
        let token = ClientToken::new(&unhex(&case["fields"]["token_hex"])).expect("a valid token");
        let message = unhex(&case["fields"]["message_hex"]);
        assert!(token.accepts(&message, &token.prove(&message)), "{}", case["id"]);
        assert!(!token.accepts(&message, &proof(&case)), "{}", case["id"]);
    }
}

#[test]
fn the_fingerprint_in_single_mode_matches_the_vectors() {
    let single = cases("proof.json").into_iter().filter(|case| case["mode"] == "single");
    let mut count = 0;
    for case in single {
        assert_eq!(unhex(&case["fields"]["fingerprint_hex"]), SINGLE_FINGERPRINT);
        count += 1;
    }
    assert!(count > 0);
}

/// The server and its commands share this function, so they would agree on a wrong value too.
/// See "Operators" in the client protocol.
#[test]
fn the_operators_fingerprint_is_the_hash_of_its_name_and_the_servers_fingerprint() {
    let fingerprint = std::array::from_fn(|at| at as u8);
    let expected = "d79076592792c09ff06b1157b3b3a00ceed80a3462060b726cea32932907b0fc";
    assert_eq!(base16ct::lower::encode_string(&operator_fingerprint(&fingerprint)), expected);
}
