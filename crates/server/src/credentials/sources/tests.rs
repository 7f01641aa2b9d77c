//! Guessable tokens on a node that other hosts can reach. No socket is opened.

use super::super::files::Occasion;
use super::*;
use clap::Parser;
use std::fs;
use tempfile::TempDir;
use ticketing_auth::{ClientToken, ClusterId, PeerSide};

const OPEN: &str = "0.0.0.0:2";
const RIGHTS: &str = "application shop\ntoken-file shop\nall-keys\noperator carol read carol a/\n";
/// The token files. Each begins with the token that [`token_of`] returns for its name.
const NAMES: [&str; 5] = ["clients", "peers", "operators", "shop", "carol"];
const GUESSABLE: [&str; 5] = [
    "$(openssl rand -hex 32)",
    "shop-token-${SECRET}",
    "/run/secrets/token",
    "-----BEGIN PRIVATE KEY-----",
    "// the-old-secret-token",
];

struct Node {
    home: TempDir,
    files: Files,
    clients: ClientCredentials,
    operators: OperatorTokens,
    peers: PeerCredentials,
}

fn token_of(name: &str) -> String {
    format!("the-secret-of-the-{name}")
}

impl Node {
    /// Starts with `line` at the top of the file `name`.
    fn start(peer_listen: &str, name: &str, line: &str) -> Result<Self, CredentialError> {
        let home = tempfile::tempdir().expect("a directory");
        let contents = NAMES.map(|name| (name, token_of(name)));
        for (own, content) in contents.into_iter().chain([("rights", RIGHTS.into())]) {
            let first = if own == name { line } else { "" };
            fs::write(home.path().join(own), format!("{first}\n{content}")).expect("written");
        }

        let flag = |flag, name| format!("--{flag}-file={}", home.path().join(name).display());
        let settings = Settings::parse_from([
            "server".into(),
            format!("--cluster-id={}", ClusterId::new([1; 16], 1_700_000_000, 60)),
            "--cluster-slots=a,b,c".into(),
            "--slot=0".into(),
            format!("--peer-listen={peer_listen}"),
            flag("token", "clients"),
            flag("peer-token", "peers"),
            flag("operator-token", "operators"),
            flag("rights", "rights"),
        ]);

        let mut files = Files::default();
        let clients = ClientCredentials::read(&settings, &mut files)?;
        let operators = operator_tokens(&settings, &mut files)?.expect("a file");
        let peers = PeerCredentials::read(&settings, &mut files)?;
        Ok(Self { home, files, clients, operators, peers })
    }

    fn replace(&mut self, name: &str, content: &str) {
        fs::write(self.home.path().join(name), content).expect("written");
        self.files.check(Occasion::Request, 0);
    }

    /// Whether the token is accepted in any role.
    fn admits(&self, token: &str) -> bool {
        let proof = ClientToken::new(token.as_bytes()).expect("valid").prove(b"m");
        let peer = PeerTokens::from_value("peer", token).expect("valid");
        let peer_proof = peer.prove(0, PeerSide::Dialer, b"m");

        self.clients.tokens().find(b"m", &proof).is_some()
            || self.operators.find(b"m", &proof).is_some()
            || self.peers.tokens().verify(PeerSide::Dialer, b"m", &peer_proof).is_some()
    }
}

#[test]
fn the_start_and_a_reload_refuse_a_file_with_a_guessable_token() {
    for name in ["clients", "peers", "operators", "shop"] {
        for line in GUESSABLE {
            let refusal = Node::start(OPEN, name, line).err().expect(line).to_string();
            assert!(refusal.contains(&format!("{name}: line 1: ")), "{refusal}");
            assert!(!refusal.contains(line), "{refusal}");

            let mut node = Node::start(OPEN, name, "").expect("valid");
            node.replace(name, line);
            assert!(!node.admits(line) && node.admits(&token_of(name)), "{name}: {line}");
            assert_eq!(node.files.faults(0).len(), 1, "{name}: {line}");
        }
    }
}

#[test]
fn a_guessable_token_in_the_rights_file_is_refused() {
    for token in ["secrets/shop.token", "shop-token-${SECRET}", "vault:secret/data/locks#token"] {
        let lines = format!("application bank\ntoken {token}\nall-keys");
        let refusal = Node::start(OPEN, "rights", &lines).err().expect(token).to_string();
        assert!(refusal.contains("line 2: the token looks like a p"), "{refusal}");

        let mut node = Node::start(OPEN, "rights", "").expect("valid");
        node.replace("rights", &lines);
        assert!(!node.admits(token) && node.admits(&token_of("shop")), "{token}");
    }
}

#[test]
fn a_named_operator_with_a_guessable_token_is_only_disabled() {
    for line in GUESSABLE {
        let mut node = Node::start(OPEN, "carol", line).expect(line);
        assert!(!node.admits(line) && !node.admits(&token_of("carol")), "{line}");
        assert!(node.admits(&token_of("shop")) && node.files.faults(0).is_empty(), "{line}");
        assert!(node.files.warnings().concat().contains("operator carol is disabled: "), "{line}");
    }
}

#[test]
fn on_loopback_a_guessable_token_only_gets_a_warning() {
    for name in NAMES {
        for line in GUESSABLE {
            let mut node = Node::start("127.0.0.1:2", name, line).expect(line);
            assert!(node.admits(line) && node.files.warnings().len() == 1, "{name}: {line}");
        }
    }
}
