//! Reads a certificate's validity, names and constraints. See RFC 5280, sections 4.1 and 4.2.1.

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, Result, SliceReader, Tag, TagNumber, Tagged};
use std::net::IpAddr;
use std::ops::{Range, RangeInclusive};

/// The issuer's index in `Signed::fields`, after the serial number and the signature algorithm.
const ISSUER_POSITION: usize = 2;
const VALIDITY_POSITION: usize = 3;
const SUBJECT_POSITION: usize = 4;
const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
/// The DER-encoded OID 2.5.29.15. The extension OIDs below also begin with 2.5.29.
const KEY_USAGE: [u8; 3] = [85, 29, 15];
const SUBJECT_ALT_NAME: [u8; 3] = [85, 29, 17];
const BASIC_CONSTRAINTS: [u8; 3] = [85, 29, 19];
const EXTENDED_KEY_USAGE: [u8; 3] = [85, 29, 37];
/// The `keyCertSign` flag: bit 5 of the key usage, counting from the most significant bit.
const KEY_CERT_SIGN: u8 = 0x80 >> 5;
/// The OID of `anyExtendedKeyUsage`, 2.5.29.37.0. The two OIDs below begin with 1.3.6.1.5.5.7.3.
const ANY_PURPOSE: [u8; 4] = [85, 29, 37, 0];
const SERVER_AUTH: [u8; 8] = [43, 6, 1, 5, 5, 7, 3, 1];
const CLIENT_AUTH: [u8; 8] = [43, 6, 1, 5, 5, 7, 3, 2];
const DNS_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };
const URI: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(6) };
const IP_ADDRESS: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(7) };

/// The details of a certificate that are shown to operators.
#[derive(Debug)]
pub struct CertificateFields {
    /// The hosts, addresses and URIs that the certificate is for.
    pub names: Vec<String>,
    /// The certificate's validity period.
    pub valid_unix_seconds: Range<u64>,
}

impl CertificateFields {
    /// Reads the names and dates from a DER certificate. Other fields are skipped without decoding.
    ///
    /// # Errors
    /// If the dates or the names cannot be read.
    pub fn read(certificate: &[u8]) -> Result<Self> {
        let signed = Signed::read(certificate)?;
        let [start, end] = signed.validity()?;
        let names = signed.extension(SUBJECT_ALT_NAME)?.map(parts).transpose()?;
        Ok(Self {
            names: names.iter().flatten().filter_map(name).collect(),
            valid_unix_seconds: unix_seconds(start)?..unix_seconds(end)?,
        })
    }
}

/// The side of a connection that presents a certificate.
#[derive(Clone, Copy, Debug)]
pub enum Presenter {
    /// The side that opened the connection.
    Client,
    /// The side that accepted the connection.
    Server,
}

/// What a certificate allows its key to do.
pub(crate) struct Powers {
    /// Whether the key may sign certificates.
    pub(crate) may_sign: bool,
    /// The path length constraint: how many intermediate CAs may follow this one.
    /// `None` if unlimited.
    pub(crate) depth_max: Option<u64>,
    pub(crate) valid_unix_seconds: RangeInclusive<u64>,
    /// The OIDs in the extended key usage extension. `None` allows every purpose.
    purposes: Option<Vec<Vec<u8>>>,
}

impl Powers {
    /// Parses a DER certificate of any X.509 version.
    pub(crate) fn read(certificate: &[u8]) -> Result<Self> {
        let signed = Signed::read(certificate)?;
        let key_usage = signed.extension(KEY_USAGE)?;
        // The first byte of a bit string counts its unused bits.
        let has_usage =
            key_usage.map(|bits| bits.value().get(1).is_some_and(|byte| byte & KEY_CERT_SIGN != 0));

        let constraints = signed.extension(BASIC_CONSTRAINTS)?.map(parts).transpose()?;
        let constraint = |tag| constraints.iter().flatten().find(|part| part.tag() == tag);
        let is_ca = if constraints.is_some() {
            constraint(Tag::Boolean).is_some_and(|flag| flag.value() != [0])
        } else {
            // Old root CAs have no basic constraints. Recognise them the way OpenSSL does.
            key_usage.is_some() || signed.is_root_of_version_1()?
        };

        let purposes = signed.extension(EXTENDED_KEY_USAGE)?.map(parts).transpose()?;
        let [start, end] = signed.validity()?;
        Ok(Self {
            may_sign: is_ca && has_usage != Some(false),
            depth_max: constraint(Tag::Integer).map(|depth| depth.decode_as()).transpose()?,
            // Some tools start a CA's validity before 1970, which `der` cannot represent.
            valid_unix_seconds: unix_seconds(start).unwrap_or(0)..=unix_seconds(end)?,
            purposes: purposes.map(|all| all.iter().map(|id| id.value().to_vec()).collect()),
        })
    }

    /// Whether the extended key usage allows the presenter's role (TLS client or server).
    pub(crate) fn serves(&self, presenter: Presenter) -> bool {
        let wanted = match presenter {
            Presenter::Client => CLIENT_AUTH,
            Presenter::Server => SERVER_AUTH,
        };
        let allows = |id: &Vec<u8>| *id == wanted || *id == ANY_PURPOSE;
        self.purposes.as_ref().is_none_or(|purposes| purposes.iter().any(allows))
    }
}

/// The signed part of a certificate.
struct Signed<'a> {
    is_version_1: bool,
    /// The certificate's fields without `version`. X.509 v1 omits that field, so dropping it keeps
    /// the indices the same.
    fields: Vec<AnyRef<'a>>,
}

impl<'a> Signed<'a> {
    fn read(certificate: &'a [u8]) -> Result<Self> {
        let mut fields = parts(at(&parts(AnyRef::from_der(certificate)?)?, 0)?)?;
        let is_version_1 = at(&fields, 0)?.tag() != VERSION;
        if !is_version_1 {
            fields.remove(0);
        }
        Ok(Self { is_version_1, fields })
    }

    fn is_root_of_version_1(&self) -> Result<bool> {
        let issuer = at(&self.fields, ISSUER_POSITION)?;
        let subject = at(&self.fields, SUBJECT_POSITION)?;
        Ok(self.is_version_1 && issuer == subject)
    }

    fn validity(&self) -> Result<[AnyRef<'a>; 2]> {
        let validity = parts(at(&self.fields, VALIDITY_POSITION)?)?;
        Ok([at(&validity, 0)?, at(&validity, 1)?])
    }

    /// Returns the value of the extension with the OID `wanted`, if present.
    fn extension(&self, wanted: [u8; 3]) -> Result<Option<AnyRef<'a>>> {
        let Some(extensions) = self.fields.iter().find(|field| field.tag() == EXTENSIONS) else {
            return Ok(None);
        };
        for extension in parts(AnyRef::from_der(extensions.value())?)? {
            // The optional `critical` flag comes between the OID and the value.
            if let [id, .., content] = parts(extension)?[..]
                && id.value() == wanted
            {
                return AnyRef::from_der(content.value()).map(Some);
            }
        }
        Ok(None)
    }
}

fn parts(sequence: AnyRef<'_>) -> Result<Vec<AnyRef<'_>>> {
    let mut reader = SliceReader::new(sequence.value())?;
    let mut parts = Vec::new();
    while !reader.is_finished() {
        parts.push(reader.decode()?);
    }
    Ok(parts)
}

fn at<'a>(parts: &[AnyRef<'a>], position: usize) -> Result<AnyRef<'a>> {
    parts.get(position).copied().ok_or_else(|| Tag::Sequence.length_error().into())
}

fn unix_seconds(time: AnyRef<'_>) -> Result<u64> {
    Ok(match time.tag() {
        Tag::UtcTime => time.decode_as::<UtcTime>()?.to_unix_duration().as_secs(),
        _ => time.decode_as::<GeneralizedTime>()?.to_unix_duration().as_secs(),
    })
}

fn name(name: &AnyRef<'_>) -> Option<String> {
    let bytes = name.value();
    match name.tag() {
        // Escape the name, because it will be printed within a status line or a log line.
        DNS_NAME | URI => Some(bytes.escape_ascii().to_string()),
        IP_ADDRESS => {
            let version_4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = version_4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}
