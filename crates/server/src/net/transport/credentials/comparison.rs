//! Finds out in which settings the nodes of a cluster differ. Clients notice such a difference only
//! when the other node leads, which may be days later.
//!
//! A node reports one number for each setting. Those of tokens and rights are short hashes that are
//! keyed with the peer token and never shown, so they help nobody to test a guess.

use super::applications::Applications;
use super::client_tokens::ClientTokens;
use crate::config::Settings;
use std::fmt;
use std::sync::Arc;
use ticketing_auth::{PeerSide, PeerTokens};
use ticketing_engine::cluster::health::settings::ComparedSettings;

/// The settings in the order of their numbers. Further ones go to the end.
pub(crate) const COMPARED: [&str; 11] = [
    "peer_token",
    "client_tokens",
    "rights",
    "tls",
    "long_holds",
    "durable",
    "max_connections",
    "max_keys",
    "max_waiters_per_key",
    "max_in_flight",
    "removed_token_grace",
];
/// So many of them are hashes. They can be compared only if the first, that of the key, is equal.
const KEYED_COUNT: usize = 3;
/// No handshake between nodes begins like this, so no hash is a proof.
const CONTEXT: &[u8] = b"settings to compare";

/// Computes the numbers of this node.
pub(crate) struct OwnSettings {
    tokens: ClientTokens,
    /// Those that cannot change while the process runs.
    fixed: [u32; COMPARED.len() - KEYED_COUNT],
    /// A large rights file is hashed only when it has changed.
    rights: Option<(Arc<Applications>, blake3::Hash)>,
}

impl OwnSettings {
    pub(crate) fn new(settings: &Settings, tokens: ClientTokens) -> Self {
        let grace = settings.removed_token_grace.and_then(|time| time.as_secs().try_into().ok());
        let fixed = [
            settings.tls_cert.is_some().into(),
            settings.long_holds.into(),
            settings.state_dir.is_some().into(),
            settings.max_connections,
            settings.max_keys,
            settings.max_waiters_per_key,
            settings.max_in_flight,
            grace.unwrap_or(u32::MAX),
        ];
        Self { tokens, fixed, rights: None }
    }

    pub(crate) fn numbers(&mut self, peer_tokens: &PeerTokens) -> Vec<u32> {
        let applications = self.tokens.applications();
        let known = self.rights.take().filter(|(hashed, _)| Arc::ptr_eq(hashed, &applications));
        let rights = known.map_or_else(|| hash_rights(&applications), |(_, hash)| hash);
        self.rights = Some((applications, rights));
        let forms = self.tokens.of_settings().into_iter().flat_map(|token| token.forms);
        let tokens = hash_set(forms.map(blake3::Hash::from_bytes));
        let keyed = [&[][..], tokens.as_bytes(), rights.as_bytes()].map(|content| {
            let hash = peer_tokens.prove(0, PeerSide::Dialer, &[CONTEXT, content].concat());
            u32::from_be_bytes(*hash.first_chunk().expect("4 of 32 bytes"))
        });
        [&keyed[..], &self.fixed].concat()
    }
}

/// What each token may do, however the file says it.
fn hash_rights(applications: &Applications) -> blake3::Hash {
    hash_set(applications.tokens().iter().flat_map(|token| {
        let mut rights = blake3::Hasher::new();
        rights.update(&token.rights.connection_count_max().unwrap_or(0).to_be_bytes());
        // Neither a name nor a prefix has a line feed.
        for text in [token.rights.name().as_bytes()].into_iter().chain(token.rights.prefixes()) {
            rights.update(text).update(b"\n");
        }
        token.ids().map(move |id| rights.clone().update(id).finalize())
    }))
}

fn hash_set(members: impl Iterator<Item = blake3::Hash>) -> blake3::Hash {
    let mut members: Vec<[u8; blake3::OUT_LEN]> = members.map(Into::into).collect();
    members.sort_unstable();
    members.dedup();
    blake3::hash(members.as_flattened())
}

/// The other slots that differ from this node, each with the settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Differences(Vec<(u8, Vec<&'static str>)>);

impl Differences {
    pub(crate) fn of(ComparedSettings { own, others }: &ComparedSettings) -> Self {
        let slots = (0..).zip(others).map(|(slot, other)| {
            let has_same_key = own.first() == other.first();
            let is_comparable = |at: usize| has_same_key || at == 0 || at >= KEYED_COUNT;
            let pairs = own.iter().zip(other).zip(COMPARED).enumerate();
            let unequal =
                pairs.filter(|(at, ((own, other), _))| own != other && is_comparable(*at));
            (slot, unequal.map(|(_, (_, name))| name).collect::<Vec<_>>())
        });
        Self(slots.filter(|(_, names)| !names.is_empty()).collect())
    }

    /// In how many other nodes this setting differs.
    pub(crate) fn count(&self, setting: &str) -> u64 {
        self.0.iter().filter(|(_, names)| names.contains(&setting)).count() as u64
    }
}

/// The lines of the status.
impl fmt::Display for Differences {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(slot, names)| {
            writeln!(f, "differs slot={slot} settings={}", names.join(","))
        })
    }
}
