//! A certificate authority for the nodes of one cluster.

use crate::os::calendar::DAY_SECONDS;
use base16ct::lower::encode_string as hex;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, date_time_ymd,
};
use std::time::Duration;

/// How long the certificate of an authority is valid.
const AUTHORITY_DAYS: u64 = 3_650;
/// How long that of a node is. Apple's systems refuse one that is valid for more than 825 days.
const NODE_DAYS: u64 = 820;
/// Certificates begin this long before they are made, for machines whose clocks are behind.
const HEAD_START_SECONDS: u64 = DAY_SECONDS;
/// This much of the hash of its key tells an authority's name from that of others.
const NAME_HASH_SIZE_BYTES: usize = 8;

/// A private key and its certificate, as PEM.
pub(crate) struct Certified {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

/// Signs the certificates of nodes.
pub(crate) struct Authority(Issuer<'static, KeyPair>);

impl Authority {
    /// Makes an authority with a new key.
    pub(crate) fn new(now_unix_seconds: u64) -> Result<(Self, Certified), String> {
        let key = KeyPair::generate().map_err(explain)?;
        let mut fields = authority_fields(&key);
        set_validity(&mut fields, now_unix_seconds, AUTHORITY_DAYS);
        let certificate = fields.self_signed(&key).map_err(explain)?.pem();
        let own = Certified { certificate, key: key.serialize_pem() };
        Ok((Self(Issuer::new(fields, key)), own))
    }

    /// Makes a key and a certificate for these names and IP addresses. A node can present it to
    /// clients, and to other nodes on both ends of a link.
    pub(crate) fn certify(
        &self,
        slot: usize,
        hosts: &[&str],
        now_unix_seconds: u64,
    ) -> Result<Certified, String> {
        let hosts: Vec<_> = hosts.iter().map(|host| (*host).to_owned()).collect();
        let mut fields = CertificateParams::new(hosts).map_err(explain)?;
        fields.distinguished_name = name(format!("Ticketing node {slot}"));
        fields.is_ca = IsCa::ExplicitNoCa;
        fields.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        fields.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        fields.use_authority_key_identifier_extension = true;
        set_validity(&mut fields, now_unix_seconds, NODE_DAYS);
        let key = KeyPair::generate().map_err(explain)?;
        let certificate = fields.signed_by(&key, &self.0).map_err(explain)?.pem();
        Ok(Certified { certificate, key: key.serialize_pem() })
    }
}

/// All that a node's certificate says about its issuer follows from the issuer's key.
fn authority_fields(key: &KeyPair) -> CertificateParams {
    let hash = blake3::hash(key.public_key_raw());
    let mut fields = CertificateParams::default();
    fields.distinguished_name =
        name(format!("Ticketing authority {}", hex(&hash.as_bytes()[..NAME_HASH_SIZE_BYTES])));
    fields.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    fields.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    fields
}

fn name(common_name: String) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    name
}

fn set_validity(fields: &mut CertificateParams, now_unix_seconds: u64, days: u64) {
    let time = |unix_seconds| date_time_ymd(1970, 1, 1) + Duration::from_secs(unix_seconds);
    fields.not_before = time(now_unix_seconds.saturating_sub(HEAD_START_SECONDS));
    fields.not_after = time(now_unix_seconds + days * DAY_SECONDS);
}

fn explain(error: rcgen::Error) -> String {
    format!("cannot make a certificate: {error}; check that the system provides random bytes")
}
