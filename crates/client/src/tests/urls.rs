//! URLs and variables: the table that all clients share, and properties of the parser.

use crate::config::environment::Environment;
use crate::config::settings::{Settings, TokenSource};
use crate::{Broker, BrokerBuilder, Error, Fingerprint, Tls, url_without_token};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use ticketing_auth::ClientToken;

const SECRET: &str = "s3cr3t";
const TOKEN: &str = "s3cr3t-0123456789-abcdef";
const SEED: u64 = 28_052_025;

fn id(token: &str) -> Value {
    json!(ClientToken::new(token.as_bytes()).expect("a valid token").id())
}

/// The settings as the table writes them, with the id in place of the token.
fn describe(settings: &Settings) -> Value {
    let addresses = settings.valid_addresses().expect("valid");
    let (mode, ca) = match settings.tls.clone().unwrap_or_default() {
        Tls::CaFile(path) => ("ca", Some(path)),
        Tls::InsecureAcceptAnyCertificate => ("insecure", None),
        Tls::Off => ("off", None),
        Tls::SystemRoots => ("system", None),
    };
    let (token, token_file) = match &settings.token {
        Some(TokenSource::File(path)) => (None, Some(path)),
        Some(TokenSource::Read(forms, _)) => (Some(forms[0].id()), None),
        Some(TokenSource::Value(token)) => (Some(token.as_ref().expect("valid").id()), None),
        None => (None, None),
    };
    without_nulls(json!({
        "addresses": addresses.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "fingerprint": settings.fingerprint.map(|digits| digits.to_string()),
        "tls": mode, "ca": ca, "server_name": settings.tls_server_name,
        "token": token, "token_file": token_file,
    }))
}

fn without_nulls(mut object: Value) -> Value {
    object.as_object_mut().expect("an object").retain(|_, value| !value.is_null());
    object
}

fn outcome(builder: Result<BrokerBuilder, Error>) -> Result<Value, String> {
    match builder.and_then(|builder| builder.settings()) {
        Ok(settings) => Ok(describe(&settings)),
        Err(Error::InvalidInput { problem }) => Err(problem),
        Err(error) => panic!("{error:?}"),
    }
}

#[test]
fn every_case_of_the_table_holds() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../vectors/inputs/urls.json");
    let table = std::fs::read_to_string(path).expect("the table");
    let table: Value = serde_json::from_str(&table).expect("JSON");
    let cases = table["cases"].as_array().expect("a list");
    assert_eq!((&table["case_count"], &table["secret"]), (&json!(cases.len()), &json!(SECRET)));
    for case in cases {
        let variable = |name: &str| case["environment"][name].as_str().map(Into::into);
        let builder = match case["url"].as_str() {
            Some(url) => BrokerBuilder::from_url(url),
            None => BrokerBuilder::from_variables(&Environment(&variable)),
        };
        assert!(!format!("{builder:?}").contains(SECRET), "{case}: {builder:?}");
        if case["expect"] == "ok" {
            let mut expected = case["settings"].clone();
            if let Some(token) = expected["token"].as_str() {
                expected["token"] = id(token);
            }
            assert_eq!(outcome(builder), Ok(expected), "{case}");
        } else {
            let problem = outcome(builder).expect_err(&case.to_string());
            let mut says = case["says"].as_array().expect("a list").iter();
            assert!(says.all(|text| problem.contains(text.as_str().expect("a text"))), "{problem}");
            assert!(!problem.contains(SECRET), "{problem}");
        }
    }
}

#[test]
fn a_huge_url_or_variable_is_refused_by_its_length() {
    let huge = "a".repeat(65_537);
    let variable = |name: &str| (name == "TICKETING_ADDRESSES").then(|| (&huge).into());
    for builder in
        [BrokerBuilder::from_url(&huge), BrokerBuilder::from_variables(&Environment(&variable))]
    {
        let problem = outcome(builder).expect_err("too long");
        assert!(problem.contains("longer than 65536 bytes"), "{problem}");
    }
}

#[test]
fn an_address_is_only_the_default_if_no_variable_gives_it() {
    for (name, value, is_default) in [
        ("TICKETING_TOKEN", TOKEN, true),
        ("TICKETING_ADDRESSES", "127.0.0.1:5225", false),
        ("TICKETING_URL", "ticketing://127.0.0.1", false),
    ] {
        let variable = |asked: &str| (asked == name).then(|| value.into());
        let builder = BrokerBuilder::from_variables(&Environment(&variable)).expect("valid");
        let (targets, _) = builder.targets().expect("valid");
        assert_eq!(targets[0].is_default_address, is_default, "{name}");
    }
}

#[test]
fn methods_may_complete_a_url_but_not_contradict_it() {
    let with = |url: &str| BrokerBuilder::from_url(url).expect("valid");
    let completed = with("ticketings://a").token(TOKEN).tls(Tls::CaFile("c".into())).address("A");
    let expected = json!({"addresses": ["a:5225"], "tls": "ca", "ca": "c", "token": id(TOKEN)});
    assert_eq!(outcome(Ok(completed)), Ok(expected));
    let url = format!("ticketings://{TOKEN}@a");
    for (builder, name) in [
        (with(&url).address("b"), "`addresses`"),
        (with(&url).token("another-0123456789"), "`token`"),
        (with(&url).token_file("t"), "`token_file`"),
        (with(&url).tls(Tls::Off), "`tls`"),
    ] {
        let problem = outcome(Ok(builder)).expect_err(name);
        assert!(problem.starts_with(&format!("the URL and {name} contradict")), "{problem}");
    }
}

#[tokio::test]
async fn a_token_in_the_wrong_place_is_not_shown() {
    let url = format!("ticketing://{TOKEN}@127.0.0.1:1");
    let as_address = Broker::builder().address(&url);
    assert!(!format!("{as_address:?} {:?}", Broker::from_url(&url)).contains(SECRET));
    for (result, remedy) in [
        (as_address.build(), "Broker::from_url"),
        (Broker::builder().address(format!("{TOKEN}@a")).build(), "Broker::from_url"),
        (Broker::from_url(&format!("ticketing://{TOKEN}")), "without a token"),
        (Broker::from_url(&format!("ticketings://localhost?server_name={TOKEN}!")), "server_name"),
        (Broker::from_url(&format!("ticketing://{SECRET}@a")), "16 to 4096"),
    ] {
        let problem = result.expect_err(remedy).to_string();
        assert!(problem.contains(remedy) && !problem.contains(SECRET), "{problem}");
    }
}

fn escape(text: &str) -> String {
    let escape = |byte: u8| match byte {
        b'%' | b'#' | b'/' | b'?' | b'&' | b'\'' | b'"' | ..=b' ' | 0x7f.. => {
            format!("%{byte:02x}")
        }
        _ => char::from(byte).to_string(),
    };
    text.bytes().map(escape).collect()
}

prop_compose! {
    /// A URL, and its settings.
    fn urls()(
        addresses in select(vec![1, 3, 5]).prop_flat_map(|count| {
            vec(("[a-z][a-z0-9._-]{0,9}|\\[fe80::[1-9a-f]\\]", 1..=u16::MAX), count)
        }),
        fingerprint in any::<[u8; 32]>(),
        (token, is_file) in ("[^\\x00\r\n]{10,20}", any::<bool>()),
        tls in proptest::option::of(proptest::option::of("[^\\x00]{1,9}")),
    ) -> (String, Value) {
        let addresses: Vec<_> =
            addresses.iter().map(|(host, port)| format!("{host}:{port}")).collect();
        let fingerprint = (addresses.len() > 1).then(|| Fingerprint::from(fingerprint).to_string());
        let (token, token_file) =
            if is_file { (None, Some(token)) } else { (Some(format!("{SECRET}{token}")), None) };
        let mode = tls.as_ref().map_or("off", |ca| if ca.is_some() { "ca" } else { "system" });
        let ca = tls.flatten();
        let query = [("fingerprint", &fingerprint), ("token_file", &token_file), ("ca", &ca)]
            .map(|(name, value)| value.as_ref().map(|value| format!("{name}={}", escape(value))));
        let url = format!(
            "ticketing{}://{}{}?{}",
            if mode == "off" { "" } else { "s" },
            token.as_ref().map_or(String::new(), |token| escape(token) + "@"),
            addresses.join(","),
            query.into_iter().flatten().collect::<Vec<_>>().join("&"),
        );
        let settings = json!({
            "addresses": addresses, "fingerprint": fingerprint, "tls": mode, "ca": ca,
            "token": token.as_deref().map(id), "token_file": token_file,
        });
        (url, without_nulls(settings))
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(SEED),
        failure_persistence: None,
        ..ProptestConfig::with_cases(1000)
    })]

    #[test]
    fn a_url_gives_back_its_settings((url, settings) in urls()) {
        let read = outcome(BrokerBuilder::from_url(&url));
        prop_assert_eq!(read, Ok(settings.clone()), "seed {}", SEED);
        let public = url_without_token(&url);
        prop_assert_eq!(public.is_some(), !settings["token"].is_null());
        prop_assert!(!public.unwrap_or_default().contains(SECRET));
    }

    #[test]
    fn no_fault_of_a_damaged_url_shows_the_token(
        (url, _) in urls(),
        edits in vec((any::<Index>(), 0..4_usize, "[]\\[@:/?&=%,# ä\\x00]?"), 1..4),
    ) {
        let mut url: Vec<char> = url.chars().collect();
        for (place, count, text) in edits {
            let start = place.index(url.len());
            url.splice(start..url.len().min(start + count), text.chars());
        }
        if let Err(problem) = outcome(BrokerBuilder::from_url(&String::from_iter(url))) {
            prop_assert!(!problem.contains(SECRET), "seed {}: {}", SEED, problem);
        }
    }
}

#[tokio::test]
async fn a_missing_token_file_is_named_by_its_setting() {
    let builder = Broker::builder().addresses(["127.0.0.1:1"]).token_file("k8Qz/s3cr3t");
    let debug = format!("{builder:?}");
    let error = builder.build().expect_err("no file").to_string();
    assert!(error.contains("token_file (TICKETING_TOKEN_FILE)"), "{error}");
    assert!(!error.contains("s3cr3t") && !debug.contains("s3cr3t"), "{error} {debug}");
}
