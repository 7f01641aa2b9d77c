//! A client that knows nothing but a URL that the server's program has printed.

use crate::certificate::tls_stream;
use crate::support::{Client, Stream, acquire, connect};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use ticketing_auth::SINGLE_FINGERPRINT;
use ticketing_test_servers::Login;
use ticketing_wire_codec::{Reply, Token};

pub(crate) struct Url {
    pub(crate) addresses: Vec<SocketAddr>,
    pub(crate) token: Option<String>,
    fingerprint: [u8; 32],
    roots: Option<Arc<RootCertStore>>,
}

impl Url {
    /// All hosts are taken for 127.0.0.1, and the only escape is `%20`.
    pub(crate) fn parse(text: &str) -> Self {
        let (scheme, rest) = text.trim_end().split_once("://").expect("a scheme");
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (token, hosts) = rest.split_once('@').map_or((None, rest), |(a, b)| (Some(a), b));
        let parameter = |name| query.split('&').find_map(|pair: &str| pair.strip_prefix(name));
        let port = |host: &str| host.rsplit_once(':').expect("a port").1.parse().expect("a number");
        let mut fingerprint = SINGLE_FINGERPRINT;
        if let Some(digits) = parameter("fingerprint=") {
            base16ct::lower::decode(digits, &mut fingerprint).expect("hexadecimal");
        }
        let roots = parameter("ca=").map(|path| {
            let authority = CertificateDer::from_pem_file(path.replace("%20", " "));
            let mut roots = RootCertStore::empty();
            roots.add(authority.expect("a PEM file")).expect("an authority");
            Arc::new(roots)
        });
        assert_eq!(scheme, if roots.is_some() { "ticketings" } else { "ticketing" });
        assert!(!text.contains(' '), "{text}");
        let addresses = hosts.split(',').map(|host| (Ipv4Addr::LOCALHOST, port(host)).into());
        Self { addresses: addresses.collect(), token: token.map(str::to_owned), fingerprint, roots }
    }

    /// Asks each server once for the key, without waiting, until one grants it.
    pub(crate) fn take(&self, key: &str) -> (Client, Token) {
        let mut replies = Vec::new();
        for address in &self.addresses {
            let mut client = match &self.roots {
                Some(roots) => self.open(tls_stream(*address, roots, &rustls::version::TLS13)),
                None => self.open(connect(*address)),
            };
            client.send(&acquire(1, 0, 60, key));
            let mut answers = std::iter::repeat_with(|| client.receive());
            match answers.find(|reply| !matches!(reply, Reply::Leader { .. })) {
                Some(Reply::Granted { token, .. }) => return (client, token),
                other => replies.push(other),
            }
        }
        panic!("no server grants {key}: {replies:?}");
    }

    fn open(&self, stream: impl Stream + 'static) -> Client {
        let login = Login { fingerprint: self.fingerprint, ..Login::single(self.token.as_deref()) };
        match self.addresses.len() {
            1 => Client::log_in(stream, &login),
            count => Client::log_in(stream, &login.in_cluster(self.fingerprint, count as u8)),
        }
    }
}
