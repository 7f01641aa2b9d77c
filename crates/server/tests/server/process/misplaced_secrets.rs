//! Keys and tokens in settings where they do not belong.

use super::rig::{command, end};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::collections::BTreeMap;
use std::fs;
use tempfile::TempDir;
use ticketing_test_servers::free_slots;

const TOKEN: &str = "5f0c9be17a3d48e2b6c41d97f08a2e53c7b94d16e0f3a8257d1c6b49e2a07f38";
/// Output that shares this many bytes in a row with a secret has leaked it.
const LEAK_SIZE_BYTES: usize = 16;
/// The server creates these paths instead of reading a secret from them.
const CREATED_PATHS: [&str; 2] = ["admin-socket", "state-dir"];
const HIDDEN: &str = "a path is expected";

/// The files and the variables of a node that would start.
struct Node {
    home: TempDir,
    variables: BTreeMap<String, String>,
}

impl Node {
    /// `flags` are passed to `cluster new`.
    fn new(flags: &[&str]) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let slots = free_slots(3).expect("free ports");
        let list: Vec<_> =
            slots.iter().map(|slot| format!("{}/{}", slot.clients, slot.peers)).collect();
        let mut node = Self { home, variables: BTreeMap::new() };
        let made =
            node.run(&[&["cluster", "new", "--slots", &list.join(",")], flags].concat(), &[]);

        for file in fs::read_dir(node.path("ticketing-cluster/slot-0")).into_iter().flatten() {
            let file = file.expect("a file");
            fs::rename(file.path(), node.home.path().join(file.file_name())).expect("moved");
        }

        let (listen, admin) = (slots[0].clients.to_string(), node.path("admin"));
        let own = [
            ("TICKETING_SLOT", "0"),
            ("TICKETING_LISTEN", &listen),
            ("TICKETING_ADMIN_SOCKET", &admin),
        ];
        let lines = made.lines().filter(|line| !line.starts_with('#'));
        let pairs = lines.filter_map(|line| line.split_once('=')).chain(own);
        node.variables = pairs.map(|(name, value)| (name.into(), value.into())).collect();
        node
    }

    fn path(&self, name: &str) -> String {
        self.home.path().join(name).display().to_string()
    }

    /// Returns all that the program has printed.
    fn run(&self, arguments: &[&str], variables: &[(&str, &str)]) -> String {
        let own = self.variables.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut command = command(arguments, &Vec::from_iter(own.chain(variables.iter().copied())));
        command.current_dir(&self.home);

        let ended = end(command);
        ended.output + &ended.errors
    }
}

fn new_key() -> String {
    rcgen::KeyPair::generate().expect("a key").serialize_pem()
}

fn leaks(output: &str, secret: &str) -> bool {
    let mut parts = secret.as_bytes().windows(LEAK_SIZE_BYTES);
    parts.any(|part| output.contains(str::from_utf8(part).expect("ASCII")))
}

fn expect_hidden(output: &str, secret: &str) {
    assert!(!leaks(output, secret) && output.contains(HIDDEN), "{output}");
}

#[test]
fn no_setting_shows_a_secret_that_was_given_as_its_path() {
    let node = Node::new(&["--tls"]);
    let definition = ticketing_server::definition();
    let settings: Vec<_> = definition
        .get_arguments()
        .filter(|arg| arg.get_value_names().is_some_and(|names| names == ["PATH"]))
        .filter_map(|arg| arg.get_long().zip(arg.get_env()?.to_str()))
        .filter(|(long, _)| !CREATED_PATHS.contains(long) && !long.ends_with("token-file"))
        .collect();
    assert!(settings.contains(&("tls-key", "TICKETING_TLS_KEY")), "{settings:?}");

    let key = new_key();
    for secret in [&key, &BASE64_STANDARD.encode(&key)] {
        for (long, name) in &settings {
            expect_hidden(&node.run(&[], &[(name, secret)]), secret);
            // The parser takes PEM text for another flag.
            expect_hidden(&node.run(&["check", &format!("--{long}"), secret], &[]), secret);

            let help = node.run(&["--help"], &[(name, secret)]);
            assert!(help.contains(name) && !leaks(&help, secret), "{help}");
        }

        for arguments in [
            &["check", &format!("--env-file={secret}")][..],
            &["certificates", "--hosts=localhost", &format!("--authority={secret}")],
        ] {
            expect_hidden(&node.run(arguments, &[]), secret);
        }
    }

    for (long, name) in settings {
        let output = node.run(&[], &[(name, "secrets/mistyped")]);
        let has_secrets = long.ends_with("key") || long == "rights-file";
        assert_eq!(output.contains("secrets/mistyped"), !has_secrets, "{output}");
        assert!(output.contains(name) && !output.contains(HIDDEN), "{output}");
    }
}

#[test]
fn the_text_of_a_rights_file_or_a_key_without_its_pem_lines_is_never_shown() {
    let node = Node::new(&["--tls"]);
    let text = format!("application shop\ntoken {TOKEN}\nprefix shop/\n");
    for name in ["TICKETING_RIGHTS_FILE", "TICKETING_TLS_KEY", "TICKETING_PEER_TLS_KEY"] {
        for command in [&[][..], &["check"], &["--help"]] {
            let output = node.run(command, &[(name, &text)]);
            assert!(output.contains(name) && !leaks(&output, TOKEN), "{output}");
        }
    }
}

#[test]
fn a_usage_error_repeats_no_word_that_could_be_a_token() {
    let node = Node::new(&[]);
    for arguments in [
        &["--token", "the-first-token-of-the-file", TOKEN][..],
        &["check", "--token", "the-first-token-of-the-file", TOKEN],
        &["status", &format!("--{TOKEN}")],
        &["release", "seat", "--token", TOKEN],
    ] {
        let output = node.run(arguments, &[]);
        assert!(output.contains("long enough to be a token") && !leaks(&output, TOKEN), "{output}");
    }

    let output = node.run(&["--max-waiters-per-kye=1"], &[]);
    assert!(output.contains("'--max-waiters-per-kye'"), "{output}");
}

#[test]
fn a_token_file_that_is_missing_is_named_by_its_setting() {
    let node = Node::new(&["--tls"]);
    let (quoted, long) = (format!("'{TOKEN}'"), TOKEN.repeat(100));
    let secrets =
        [TOKEN, "0b5a94e0-7c1f-4d92-b7e6-0a8539f2c41d", "k8Qz/Tr7oXw2LmP9vBn4", &quoted, &long];

    let url = format!("--url=ticketing://{}", node.variables["TICKETING_LISTEN"]);
    for secret in secrets {
        let output = node.run(&["status", &url, &format!("--operator-token-file={secret}")], &[]);
        assert!(output.contains("--operator-token-file") && !leaks(&output, secret), "{output}");
    }

    for name in
        ["TICKETING_TOKEN_FILE", "TICKETING_PEER_TOKEN_FILE", "TICKETING_OPERATOR_TOKEN_FILE"]
    {
        for secret in secrets {
            let help = node.run(&["--help"], &[(name, secret)]);
            assert!(help.contains(name) && !leaks(&help, secret), "{help}");

            for command in [&[][..], &["check"]] {
                let output = node.run(command, &[(name, secret)]);
                let is_named = output.contains(&format!("{name}: the token file cannot be read"));
                assert!(is_named && !leaks(&output, secret), "{output}");
            }
        }
    }
}

#[test]
fn a_secret_is_hidden_with_whatever_its_file_had_around_it() {
    let node = Node::new(&["--tls"]);
    let key = new_key();
    let mut secrets = vec![format!("'{}'", key.replace('\n', r"\n"))];
    for shift in ["", " ", "  "] {
        let mut wrapped = BASE64_STANDARD.encode(format!("Bag Attributes{shift}\n{key}"));
        wrapped.insert(28, '\n');
        secrets.push(wrapped);
    }

    for secret in &secrets {
        expect_hidden(&node.run(&["check"], &[("TICKETING_TLS_KEY", secret)]), secret);
    }
}

#[test]
fn a_path_that_is_named_after_a_hash_is_shown() {
    let node = Node::new(&["--tls"]);
    fs::write(node.path(TOKEN), "").expect("written");

    let output = node.run(&["check"], &[("TICKETING_TOKEN_FILE", TOKEN)]);
    assert!(output.contains(&format!("token file {TOKEN} ")), "{output}");
}

#[test]
fn a_reference_to_a_secret_gets_a_warning_wherever_it_is_used_as_a_token() {
    let node = Node::new(&[]);
    for reference in [
        "vault:secret/data/locks#token",
        "ref+vault://secret/locks#/token",
        "<path:secret/data/locks#token>",
        "@Microsoft.KeyVault(VaultName=shop;SecretName=locks)",
        "ENC[AES256_GCM,data:Tr7o,type:str]",
        "arn:aws:secretsmanager:eu-west-1:123456789012:secret:locks",
    ] {
        let rights = format!("application a\ntoken {reference}\ntoken-file file\nprefix vault:\n");
        fs::write(node.path("rights"), rights).expect("written");
        fs::write(node.path("file"), reference).expect("written");

        for (name, value, count) in [
            ("TICKETING_TOKEN", reference, 1),
            ("TICKETING_PEER_TOKEN", reference, 1),
            ("TICKETING_OPERATOR_TOKEN_FILE", "file", 1),
            ("TICKETING_RIGHTS_FILE", "rights", 2),
        ] {
            let output = node.run(&["check"], &[(name, value)]);
            assert_eq!(output.matches("like a placeholder").count(), count, "{name}: {output}");
            assert!(output.contains("would start") && !leaks(&output, reference), "{output}");
        }
    }
}

#[test]
fn a_node_refuses_a_peer_token_that_is_the_client_token() {
    let node = Node::new(&[]);
    let token = &node.variables["TICKETING_TOKEN"];
    for command in [&[][..], &["check"]] {
        let output = node.run(command, &[("TICKETING_PEER_TOKEN", token)]);
        assert!(
            output.contains("only have one role") && !output.contains("would start"),
            "{output}"
        );
    }
}
