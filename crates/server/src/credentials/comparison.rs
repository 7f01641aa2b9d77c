//! Detects settings that differ between the nodes of a cluster. Clients may not notice such a
//! difference until the leader changes, which can be days later.
//!
//! Each node reports one number per setting. For tokens and rights, the number is a short hash that
//! is keyed with the peer token and never displayed, so it can't be used to guess tokens.

use super::Current;
use super::tokens::{Form, Role, Tokens};
use crate::config::Settings;
use std::fmt;
use std::sync::Arc;
use ticketing_auth::{PeerSide, PeerTokens};
use ticketing_engine::cluster::health::settings::ComparedSettings;

/// The settings that nodes compare. Always append new ones, because nodes running different
/// releases match them by position.
pub(crate) const COMPARED: &[Compared] = &[
    internal("peer_token", Number::Key),
    client_facing("client_tokens", Number::Keyed(|own| own.hashes.of_clients)),
    client_facing("rights", Number::Keyed(|own| own.hashes.of_rights)),
    client_facing("tls", Number::Plain(|settings| settings.tls_cert.is_some().into())),
    client_facing("long_holds", Number::Plain(|settings| settings.long_holds.into())),
    client_facing("durable", Number::Plain(|settings| settings.state_dir.is_some().into())),
    client_facing("max_connections", Number::Plain(|settings| settings.max_connections)),
    client_facing("max_keys", Number::Plain(|settings| settings.max_keys)),
    client_facing("max_waiters_per_key", Number::Plain(|settings| settings.max_waiters_per_key)),
    client_facing("max_in_flight", Number::Plain(|settings| settings.max_in_flight)),
    internal("removed_token_grace", Number::Plain(grace_seconds)),
    internal("operator_tokens", Number::Keyed(|own| own.hashes.of_operators)),
    internal("auto_step_down", Number::Plain(|settings| settings.auto_step_down.into())),
    internal("log_grants", Number::Keyed(OwnSettings::hash_of_logged_keys)),
];
/// Domain separation prefix. No peer handshake message starts with it, so the hash of a setting
/// can't be used as an authentication proof.
const CONTEXT: &[u8] = b"settings to compare";

/// A setting that the nodes compare.
pub(crate) struct Compared {
    pub(crate) name: &'static str,
    number: Number,
    is_client_facing: bool,
}

/// How a setting is reduced to the `u32` that nodes compare.
enum Number {
    /// A fingerprint of the peer token with which the hashes are keyed. It must come first.
    Key,
    /// A hash, which can be compared only between nodes that have the same key.
    Keyed(fn(&OwnSettings) -> blake3::Hash),
    Plain(fn(&Settings) -> u32),
}

/// A setting that affects clients. A leader never steps down on its own in favour of a node that
/// reports a different value, even if only because its hash is keyed with another peer token.
const fn client_facing(name: &'static str, number: Number) -> Compared {
    Compared { name, number, is_client_facing: true }
}

/// A setting that is not compared when a leader looks for a successor.
const fn internal(name: &'static str, number: Number) -> Compared {
    Compared { name, number, is_client_facing: false }
}

/// Whether each setting in [`COMPARED`] affects clients, in the same order.
pub(crate) fn client_facing_flags() -> Vec<bool> {
    COMPARED.iter().map(|setting| setting.is_client_facing).collect()
}

/// Computes the numbers that this node reports to its peers for the settings in [`COMPARED`].
pub(crate) struct OwnSettings {
    tokens: Arc<Current<Tokens>>,
    settings: Box<Settings>,
    /// Kept, so that a large rights file is only hashed after a reload.
    hashes: Hashes,
}

impl OwnSettings {
    pub(crate) fn new(settings: &Settings, tokens: Arc<Current<Tokens>>) -> Self {
        Self { hashes: Hashes::of(tokens.get()), tokens, settings: Box::new(settings.clone()) }
    }

    pub(crate) fn numbers(&mut self, peer_tokens: &PeerTokens) -> Vec<u32> {
        let tokens = self.tokens.get();
        if !Arc::ptr_eq(&tokens, &self.hashes.tokens) {
            self.hashes = Hashes::of(tokens);
        }

        let keyed = |content: &[u8]| {
            let hash = peer_tokens.prove(0, PeerSide::Dialer, &[CONTEXT, content].concat());
            u32::from_be_bytes(*hash.first_chunk().expect("4 of 32 bytes"))
        };
        let numbers = COMPARED.iter().map(|setting| match setting.number {
            Number::Key => keyed(&[]),
            Number::Keyed(hash) => keyed(hash(self).as_bytes()),
            Number::Plain(number) => number(&self.settings),
        });
        numbers.collect()
    }

    fn hash_of_logged_keys(&self) -> blake3::Hash {
        let prefixes = self.settings.log_grants.iter().flat_map(|keys| keys.prefixes());
        hash_set(prefixes.map(|prefix| blake3::hash(prefix.as_bytes())))
    }
}

fn grace_seconds(settings: &Settings) -> u32 {
    settings.removed_token_grace.as_secs().try_into().unwrap_or(u32::MAX)
}

/// The hashes of `tokens`, which don't depend on the order or layout of the files.
struct Hashes {
    tokens: Arc<Tokens>,
    of_clients: blake3::Hash,
    of_rights: blake3::Hash,
    /// Named operators count here and not as rights, which affect the choice of a leader.
    of_operators: blake3::Hash,
}

impl Hashes {
    fn of(tokens: Arc<Tokens>) -> Self {
        let hash = |is_chosen: fn(&Role) -> bool| {
            hash_set(tokens.forms.iter().filter(|form| is_chosen(&form.role)).map(hash_form))
        };
        Self {
            of_clients: hash(|role| matches!(role, Role::Client)),
            of_rights: hash(|role| matches!(role, Role::Application(_))),
            of_operators: hash(|role| matches!(role, Role::Operator | Role::NamedOperator(_))),
            tokens,
        }
    }
}

/// Hashes a token together with the name and the rights of its application or operator.
fn hash_form(Form { role, id, .. }: &Form) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    let (name, prefixes) = match role {
        Role::Application(rights) => {
            hasher.update(&rights.connection_count_max().unwrap_or(0).to_be_bytes());
            (rights.name(), Vec::from_iter(rights.prefixes()))
        }
        Role::NamedOperator(rights) => {
            hasher.update(&[rights.may_release().into()]);
            (rights.name(), Vec::from_iter(rights.prefixes()))
        }
        Role::Client | Role::Operator | Role::Peer => return blake3::Hash::from_bytes(*id),
    };

    // A line feed is a safe separator, because names and prefixes can't contain one.
    for text in [name.as_bytes()].into_iter().chain(prefixes) {
        hasher.update(text).update(b"\n");
    }
    hasher.update(id).finalize()
}

fn hash_set(members: impl Iterator<Item = blake3::Hash>) -> blake3::Hash {
    let mut members: Vec<[u8; blake3::OUT_LEN]> = members.map(Into::into).collect();
    members.sort_unstable();
    members.dedup();
    blake3::hash(members.as_flattened())
}

/// The slots whose settings are known to differ from this node's, each with those settings' names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Differences(Vec<(u8, Vec<&'static str>)>);

impl Differences {
    pub(crate) fn of(ComparedSettings { own, others }: &ComparedSettings) -> Self {
        let slots = (0..).zip(others).map(|(slot, other)| {
            let has_same_key = own.first() == other.first();
            let pairs = own.iter().zip(other).zip(COMPARED);
            let unequal =
                pairs.filter_map(|((own, other), setting)| (own != other).then_some(setting));
            let known = unequal
                .filter(|setting| has_same_key || !matches!(setting.number, Number::Keyed(_)));
            (slot, known.map(|setting| setting.name).collect::<Vec<_>>())
        });
        Self(slots.filter(|(_, names)| !names.is_empty()).collect())
    }

    /// The number of nodes that differ from this node in `setting`.
    pub(crate) fn count(&self, setting: &str) -> u64 {
        self.0.iter().filter(|(_, names)| names.contains(&setting)).count() as u64
    }
}

/// Formats a `differs` status line for each slot that has different settings.
impl fmt::Display for Differences {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(slot, names)| {
            writeln!(f, "differs slot={slot} settings={}", names.join(","))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    /// The settings that are compared under another name than their own.
    const COMPARED_AS: &[(&str, &[&str])] = &[
        ("client_tokens", &["token", "token_file"]),
        ("durable", &["state_dir"]),
        ("operator_tokens", &["operator_token_file"]),
        ("peer_token", &["peer_token_file"]),
        ("rights", &["rights_file"]),
        ("tls", &["tls_cert", "tls_key"]),
    ];
    /// Why the other settings are not compared.
    const EXCUSED: &[(&str, &[&str])] = &[
        (
            "each node has its own",
            &["admin_socket", "http_listen", "listen", "peer_listen", "slot"],
        ),
        ("only a single server uses it", &["on_missing_state"]),
        ("they suit the machine", &["log", "log_format", "memory_limit", "threads"]),
        ("nodes may reach each other by different addresses", &["cluster_slots"]),
        (
            "nodes that do not fit get no link",
            &["cluster_id", "peer_tls_ca", "peer_tls_cert", "peer_tls_key"],
        ),
    ];

    #[test]
    fn every_setting_is_compared_or_excused() {
        let is_compared = |name: &str| COMPARED.iter().any(|it| it.name == name);
        assert!(COMPARED_AS.iter().all(|(name, _)| is_compared(name)));
        for setting in Settings::command().get_arguments().map(|it| it.get_id().as_str()) {
            let is_listed =
                COMPARED_AS.iter().chain(EXCUSED).any(|(_, all)| all.contains(&setting));
            assert!(
                is_listed || is_compared(setting),
                "append {setting} to COMPARED, or give its reason in EXCUSED"
            );
        }
    }

    #[test]
    fn released_settings_keep_their_positions_and_their_effect_on_the_leader() {
        let released = "peer_token client_tokens rights tls long_holds durable max_connections \
            max_keys max_waiters_per_key max_in_flight removed_token_grace operator_tokens \
            auto_step_down";
        for (at, name) in released.split(' ').enumerate() {
            assert_eq!(
                (COMPARED[at].name, client_facing_flags()[at]),
                (name, (1..10).contains(&at))
            );
        }
    }

    /// The status beside a node that reports so many numbers, of which these are different.
    fn status(count: usize, different: &[usize]) -> String {
        let other = (0..count).map(|at| different.contains(&at).into()).collect();
        Differences::of(&ComparedSettings { own: vec![0; COMPARED.len()], others: vec![other] })
            .to_string()
    }

    #[test]
    fn a_node_with_fewer_settings_is_compared_in_the_numbers_that_it_has() {
        assert_eq!(status(11, &[]), "");
        assert_eq!(status(11, &[3, 10]), "differs slot=0 settings=tls,removed_token_grace\n");
    }

    #[test]
    fn hashes_are_compared_only_while_the_peer_tokens_agree() {
        assert_eq!(status(12, &[11]), "differs slot=0 settings=operator_tokens\n");
        assert_eq!(status(12, &[0, 1, 2, 3, 11]), "differs slot=0 settings=peer_token,tls\n");
    }
}
