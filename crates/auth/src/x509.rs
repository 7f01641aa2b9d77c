//! Where a certificate has its dates and names: RFC 5280, sections 4.1 and 4.2.1.6.

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, Result, SliceReader, Tag, TagNumber, Tagged};
use std::net::IpAddr;
use std::ops::Range;

/// Version, serial number, algorithm and issuer come before the validity.
const VALIDITY_POSITION: usize = 4;
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
/// The identifier 2.5.29.17 of the extension with the names.
const SUBJECT_ALT_NAME: [u8; 3] = [85, 29, 17];
const DNS_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };
const URI: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(6) };
const IP_ADDRESS: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(7) };

/// What operators are told about a certificate.
#[derive(Debug)]
pub struct CertificateFields {
    /// The hosts, addresses and URIs that the certificate is for.
    pub names: Vec<String>,
    /// When it is valid.
    pub valid_unix_seconds: Range<u64>,
}

impl CertificateFields {
    /// Reads a certificate of version 3. Its other fields are skipped, however they are encoded.
    ///
    /// # Errors
    /// If the dates or the names cannot be read.
    pub fn read(certificate: &[u8]) -> Result<Self> {
        let signed = at(&parts(AnyRef::from_der(certificate)?)?, 0)?;
        let fields = parts(signed)?;
        let validity = parts(at(&fields, VALIDITY_POSITION)?)?;
        let valid_unix_seconds = unix_seconds(at(&validity, 0)?)?..unix_seconds(at(&validity, 1)?)?;
        let mut names = Vec::new();
        if let Some(extensions) = fields.iter().find(|field| field.tag() == EXTENSIONS) {
            for extension in parts(AnyRef::from_der(extensions.value())?)? {
                // A flag may stand between the two.
                if let [id, .., content] = parts(extension)?[..]
                    && id.value() == SUBJECT_ALT_NAME
                {
                    names
                        .extend(parts(AnyRef::from_der(content.value())?)?.iter().filter_map(name));
                }
            }
        }
        Ok(Self { names, valid_unix_seconds })
    }
}

fn parts(sequence: AnyRef<'_>) -> Result<Vec<AnyRef<'_>>> {
    let (mut reader, mut parts) = (SliceReader::new(sequence.value())?, Vec::new());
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
        // The names are part of a line in the status and in the log.
        DNS_NAME | URI => Some(bytes.escape_ascii().to_string()),
        IP_ADDRESS => {
            let version_4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = version_4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}
