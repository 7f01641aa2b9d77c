//! Handshakes that are waiting for a thread. The pool has no threads, so each test decides when a
//! step runs.

use super::*;
use crate::credentials::tls::provider::provider;
use crate::limits::STRANGER_INPUT_SIZE_BYTES_MAX;
use crate::network::transport::listener;
use crate::network::transport::unauthenticated::{Displaced, UnauthenticatedConnections};
use rustls::crypto::aws_lc_rs::kx_group::{SECP384R1, X25519};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use socket2::SockRef;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::task::{JoinHandle, yield_now};
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(30);

/// A connection whose client has sent its `ClientHello`.
struct Greeted {
    client: TcpStream,
    /// How many more bytes the client may send.
    allowance_bytes: usize,
    threads: Arc<Background>,
    server: JoinHandle<io::Result<()>>,
    displaced: Displaced,
}

fn config() -> Arc<ServerConfig> {
    let made = ticketing_test_servers::self_signed("localhost");
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let builder = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("supported")
        .with_no_client_auth();
    Arc::new(builder.with_single_cert(vec![made.cert.der().clone()], key).expect("a valid key"))
}

/// A client that has prepared the first of these key exchanges.
fn tls_client(groups: &[&'static dyn SupportedKxGroup]) -> ClientConnection {
    let provider = CryptoProvider { kx_groups: groups.to_vec(), ..(*provider()).clone() };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .expect("supported")
        .with_root_certificates(RootCertStore::empty());
    let name = "localhost".try_into().expect("a valid name");
    ClientConnection::new(Arc::new(builder.with_no_client_auth()), name).expect("a client")
}

fn output(tls: &mut ClientConnection) -> Vec<u8> {
    let mut bytes = Vec::new();
    tls.write_tls(&mut bytes).expect("written");
    bytes
}

impl Greeted {
    async fn new() -> Self {
        Self::by(&mut tls_client(&[X25519]), &UnauthenticatedConnections::new(1, 2 * PATIENCE))
            .await
    }

    async fn by(tls: &mut ClientConnection, connections: &Arc<UnauthenticatedConnections>) -> Self {
        let listener = listener::bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a port");
        let address = listener.local_addr().expect("bound");
        let client = TcpStream::connect(address).await.expect("connected");
        client.set_nodelay(true).expect("an option");
        let (stream, peer) = listener.accept().await.expect("accepted");
        stream.writable().await.expect("room for the reply");

        let threads = Arc::new(Background::for_tls("test", false).expect("no thread is needed"));
        let pool = Arc::clone(&threads);
        let (mut place, displaced) = connections.enter(peer.into()).expect("a place");
        let server = tokio::spawn(async move {
            accept(config(), Socket::new(stream)?, &pool, &mut place, 1).await.map(drop)
        });

        let allowance_bytes = STRANGER_INPUT_SIZE_BYTES_MAX as usize;
        let mut greeted = Self { client, allowance_bytes, threads, server, displaced };
        greeted.send(&output(tls)).await;
        greeted
    }

    /// Sends bytes within the allowance, and lets the server's task react.
    async fn send(&mut self, bytes: &[u8]) {
        self.client.write_all(bytes).await.expect("sent");
        self.allowance_bytes -= bytes.len();
        for _ in 0..10 {
            yield_now().await;
        }
        assert!(!self.server.is_finished(), "closed within the allowance");
    }

    /// Runs the next step of the handshake, and returns the server's answer.
    async fn step(&mut self) -> Vec<u8> {
        timeout(PATIENCE, self.threads.run_next()).await.expect("a step");
        let mut answer = Vec::with_capacity(STRANGER_INPUT_SIZE_BYTES_MAX as usize);
        let read = timeout(PATIENCE, self.client.read_buf(&mut answer)).await;
        read.expect("an answer or the end").unwrap_or_default();
        yield_now().await;
        answer
    }

    async fn expect_end_beyond_allowance(mut self) {
        self.send(&vec![7; self.allowance_bytes]).await;
        self.client.write_all(&[7]).await.expect("sent");

        let ended = timeout(PATIENCE, self.server).await.expect("the server gives up");
        let error = ended.expect("no panic").expect_err("no handshake");
        assert_eq!(error.to_string(), "too much input for a handshake");

        // The job in the queue must not keep the socket open.
        let mut sink = tokio::io::sink();
        let rest = tokio::io::copy(&mut self.client, &mut sink);
        assert!(timeout(PATIENCE, rest).await.is_ok());
    }
}

#[tokio::test]
async fn a_queued_connection_is_closed_if_it_sends_too_much_before_the_reply() {
    Greeted::new().await.expect_end_beyond_allowance().await;
}

#[tokio::test]
async fn a_queued_connection_is_closed_if_it_sends_too_much_after_the_reply() {
    let greeted = Greeted::new().await;
    timeout(PATIENCE, greeted.threads.run_next()).await.expect("the first step");
    let reply = timeout(PATIENCE, greeted.client.peek(&mut [0])).await;
    assert!(matches!(reply, Ok(Ok(1))));

    greeted.expect_end_beyond_allowance().await;
}

#[tokio::test]
async fn a_queued_connection_cannot_hide_input_behind_urgent_data() {
    let mut greeted = Greeted::new().await;
    greeted.allowance_bytes -= SockRef::from(&greeted.client).send_out_of_band(&[7]).expect("sent");
    greeted.expect_end_beyond_allowance().await;
}

#[tokio::test]
async fn no_signature_is_wasted_on_a_client_that_hangs_up_after_its_second_hello() {
    let mut tls = tls_client(&[X25519, SECP384R1]);
    let mut greeted = Greeted::by(&mut tls, &UnauthenticatedConnections::new(1, PATIENCE)).await;
    tls.read_tls(&mut &greeted.step().await[..]).expect("read");
    tls.process_new_packets().expect("a HelloRetryRequest");

    greeted.client.write_all(&output(&mut tls)).await.expect("sent");
    greeted.client.shutdown().await.expect("closed");
    greeted.send(&[]).await;
    assert_eq!(greeted.step().await, [0; 0]);
}

#[tokio::test]
async fn clients_that_were_only_asked_to_retry_do_not_displace_a_signed_handshake() {
    let connections = UnauthenticatedConnections::new(3, PATIENCE);
    let mut all = Vec::new();
    let asked_again = [X25519, SECP384R1];
    for groups in [&[X25519][..], &asked_again, &asked_again, &asked_again] {
        let mut greeted = Greeted::by(&mut tls_client(groups), &connections).await;
        greeted.step().await;
        all.push(greeted);
    }

    let is_displaced = |it: &mut Greeted| it.displaced.try_recv() == Err(TryRecvError::Closed);
    assert_eq!(all.iter_mut().map(is_displaced).collect::<Vec<_>>(), [false, true, false, false]);
}
