//! Loads a certificate chain and its private key from PEM files, and diagnoses unusable files.

use super::certificate::Certificate;
use crate::credentials::{ReadFile, TlsError};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SigningKey};
use std::fmt;
use std::sync::Arc;
use ticketing_auth::Pem;

const GIVE_CHAIN: &str = "use a readable PEM file with the certificate chain";
const GIVE_KEY: &str = "use a readable PEM file with the certificate's private key";
const KEY_LABELS: [&str; 3] = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];
/// Common key types that the TLS library doesn't support, with their DER-encoded object
/// identifiers.
const UNSUPPORTED_KEYS: [(&str, &[u8]); 5] = [
    ("ECDSA with the curve P-521", &[6, 5, 43, 129, 4, 0, 35]),
    ("ECDSA with the curve secp256k1", &[6, 5, 43, 129, 4, 0, 10]),
    ("Ed448", &[6, 3, 43, 101, 113]),
    ("RSA-PSS", &[6, 9, 42, 134, 72, 134, 247, 13, 1, 1, 10]),
    ("DSA", &[6, 7, 42, 134, 72, 206, 56, 4, 1]),
];

/// What is wrong with a file, and the remedy.
type Fault = (String, &'static str);

/// A certificate chain with its private key.
pub(crate) struct Identity {
    pub(crate) keys: Arc<CertifiedKey>,
    pub(crate) certificate: Certificate,
}

impl Identity {
    /// Parses the certificate chain and its key. The settings' names are used in error messages.
    ///
    /// # Errors
    /// If a file cannot be used. The message names it and says what to do.
    pub(crate) fn read(
        cert_setting: &'static str,
        cert: &ReadFile,
        key_setting: &'static str,
        key: &ReadFile,
    ) -> Result<Self, TlsError> {
        let bad_cert =
            |(reason, remedy): Fault| TlsError::new(cert_setting, &cert.path, &reason, remedy);
        let bad_key =
            |(reason, remedy): Fault| TlsError::new(key_setting, &key.path, &reason, remedy);

        let chain = certificates(cert).map_err(|reason| bad_cert((reason, GIVE_CHAIN)))?;
        let certificate = Certificate::read(&chain).map_err(|error| bad_cert(unusable(&error)))?;
        let key = signing_key(key).map_err(bad_key)?;

        let has_key = |certificate: &CertificateDer<'static>| {
            CertifiedKey::new(vec![certificate.clone()], Arc::clone(&key)).keys_match().is_ok()
        };
        match chain.iter().position(has_key) {
            Some(0) => Ok(Self { keys: Arc::new(CertifiedKey::new(chain, key)), certificate }),
            Some(at) => Err(bad_cert((
                format!(
                    "the chain is in the wrong order: the key belongs to certificate {}",
                    at + 1
                ),
                "put that certificate first, and each issuer after the certificate that it signed",
            ))),
            None => Err(bad_key(("the key does not match the certificate".into(), GIVE_KEY))),
        }
    }
}

/// Parses all certificates in a PEM file, which must contain at least one.
///
/// # Errors
/// What is wrong with the file.
pub(crate) fn certificates(file: &ReadFile) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = read_pem(file)?.certificates().map_err(text)?;
    CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<_, _>>().map_err(pem_fault)
}

fn read_pem(file: &ReadFile) -> Result<Pem, String> {
    Pem::from_content(file.content.as_deref().map_err(text)?).map_err(text)
}

fn text(error: impl fmt::Display) -> String {
    error.to_string()
}

fn unusable(error: &webpki::Error) -> Fault {
    match error {
        webpki::Error::UnsupportedCertVersion => (
            "the first certificate uses X.509 version 1, which has no host names".into(),
            "reissue it with a subjectAltName",
        ),
        other => (format!("TLS cannot use this certificate ({other})"), GIVE_CHAIN),
    }
}

fn signing_key(file: &ReadFile) -> Result<Arc<dyn SigningKey>, Fault> {
    let pem = read_pem(file).map_err(|reason| (reason, GIVE_KEY))?;
    let is_plain_key =
        |&(label, block): &(&str, &str)| KEY_LABELS.contains(&label) && !is_encrypted(label, block);
    let (_, block) = pem.blocks().find(is_plain_key).ok_or_else(|| why_no_key(&pem))?;
    let key = PrivateKeyDer::from_pem_slice(block.as_bytes())
        .map_err(|error| (pem_fault(error), GIVE_KEY))?;

    rustls::crypto::ring::sign::any_supported_type(&key).map_err(|_| {
        let contains = |id: &[u8]| key.secret_der().windows(id.len()).any(|part| part == id);
        let reason = match UNSUPPORTED_KEYS.iter().find(|(_, id)| contains(id)) {
            Some((kind, _)) => format!("the key is {kind}, which is not supported"),
            None => "the key is damaged, or its type or size is not supported".into(),
        };
        let remedy = "use a key and a certificate with P-256, P-384, Ed25519, or RSA of 2048, 3072 \
                      or 4096 bits";
        (reason, remedy)
    })
}

fn is_encrypted(label: &str, block: &str) -> bool {
    label == "ENCRYPTED PRIVATE KEY" || block.contains("\nProc-Type: 4,ENCRYPTED")
}

fn why_no_key(pem: &Pem) -> Fault {
    let has = |wanted: &str| pem.blocks().any(|(label, _)| label == wanted);
    let (reason, remedy) = if pem.blocks().any(|(label, block)| is_encrypted(label, block)) {
        (
            "the key is encrypted with a passphrase",
            "decrypt it with `openssl pkey -in KEY -out PLAIN`, and make the result readable only \
             by the server",
        )
    } else if has("OPENSSH PRIVATE KEY") {
        ("the key is in OpenSSH format", GIVE_KEY)
    } else if has("CERTIFICATE") {
        ("expected a private key, found a certificate", GIVE_KEY)
    } else if has("PUBLIC KEY") {
        ("expected a private key, found a public key", GIVE_KEY)
    } else {
        ("no private key found", GIVE_KEY)
    };
    (reason.into(), remedy)
}

/// Says what is wrong with a PEM file, without any of its content.
fn pem_fault(error: pem::Error) -> String {
    match error {
        pem::Error::MissingSectionEnd { .. } => "a PEM block has no END line".into(),
        pem::Error::IllegalSectionStart { .. } | pem::Error::NoItemsFound => {
            "a BEGIN line is damaged".into()
        }
        pem::Error::Base64Decode(_) => "the text after a BEGIN line is damaged".into(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};

    fn read(cert: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Result<Identity, String> {
        let file = |path: &str, content: &[u8]| ReadFile {
            path: path.into(),
            content: Ok(content.to_vec()),
        };
        Identity::read("CERT", &file("c", cert.as_ref()), "KEY", &file("k", key.as_ref()))
            .map_err(text)
    }

    fn pair() -> (String, String) {
        let pair = rcgen::generate_simple_self_signed(["a".into()]).expect("a certificate");
        (pair.cert.pem(), pair.signing_key.serialize_pem())
    }

    fn block(label: &str, body: &str) -> String {
        format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
    }

    #[test]
    fn files_from_windows_and_editors_give_the_same_identity() {
        let ((cert, key), (issuer, _)) = (pair(), pair());
        let clean = read(format!("{cert}{issuer}"), &key).expect("an identity");
        let both = format!("{cert}{}{key}{issuer}", block("EC PARAMETERS", "BggqhkjOPQMBBw=="));
        let marked = format!("\u{feff}{}", both.replace('\n', "\r\n"));
        let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for content in [marked.into_bytes(), utf16, both.replace('\n', " \n  ").into_bytes()] {
            assert_eq!(read(&content, &content).expect("an identity").keys.cert, clean.keys.cert);
        }
    }

    #[test]
    fn errors_name_the_file_and_the_real_cause() {
        let ((cert, key), (issuer, other_key)) = (pair(), pair());
        // An ECPrivateKey of RFC 5915 with the curve 1.3.132.0.35.
        let p521 = [&[48, 80, 2, 1, 1, 4, 66][..], &[1; 66], &[160, 7, 6, 5, 43, 129, 4, 0, 35]];
        let p521 = block("EC PRIVATE KEY", &BASE64_STANDARD.encode(p521.concat()));
        let headers = "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA";
        for (key, start) in [
            (block("ENCRYPTED PRIVATE KEY", "AAAA"), "KEY: k: the key is encrypted"),
            (block("RSA PRIVATE KEY", headers), "KEY: k: the key is encrypted"),
            (p521, "KEY: k: the key is ECDSA with the curve P-521, which is not supported"),
            (block("PRIVATE KEY", "AAAA"), "KEY: k: the key is damaged, or its type or size"),
            (key[..80].to_owned(), "KEY: k: a PEM block has no END line"),
            (cert.clone(), "KEY: k: expected a private key, found a certificate"),
            (other_key, "KEY: k: the key does not match the certificate"),
        ] {
            let error = read(&cert, key).err().expect(start);
            assert!(error.starts_with(start), "{error}");
        }
        let error = read(format!("{issuer}{cert}"), &key).err().expect("reversed");
        assert!(error.starts_with("CERT: c: the chain is in the wrong order"), "{error}");
        let error = read(&key, &cert).err().expect("swapped");
        assert!(error.starts_with("CERT: c: expected a certificate, found a \"PRIV"), "{error}");
    }
}
