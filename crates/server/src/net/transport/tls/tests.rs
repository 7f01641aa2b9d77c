//! Handshakes that are waiting for a thread. The pool has no threads, so each test decides when a
//! step runs.

use super::*;
use crate::limits::STRANGER_INPUT_SIZE_BYTES_MAX;
use crate::net::transport::listener;
use crate::net::transport::unauthenticated::UnauthenticatedConnections;
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use socket2::SockRef;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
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
}

fn config() -> Arc<ServerConfig> {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let builder = ServerConfig::builder().with_no_client_auth();
    Arc::new(builder.with_single_cert(vec![made.cert.der().clone()], key).expect("a valid key"))
}

fn client_hello() -> Vec<u8> {
    let builder = ClientConfig::builder().with_root_certificates(RootCertStore::empty());
    let name = "localhost".try_into().expect("a valid name");
    let client = ClientConnection::new(Arc::new(builder.with_no_client_auth()), name);

    let mut hello = Vec::new();
    client.expect("a client").write_tls(&mut hello).expect("written");
    hello
}

impl Greeted {
    async fn new() -> Self {
        let listener = listener::bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a port");
        let address = listener.local_addr().expect("bound");
        let client = TcpStream::connect(address).await.expect("connected");
        client.set_nodelay(true).expect("an option");
        let (stream, peer) = listener.accept().await.expect("accepted");
        stream.writable().await.expect("room for the reply");

        let threads = Arc::new(Background::for_tls("test", false).expect("no thread is needed"));
        let pool = Arc::clone(&threads);
        let server = tokio::spawn(async move {
            let connections = UnauthenticatedConnections::new(1, 2 * PATIENCE);
            let (mut place, _displaced) = connections.enter(peer.into()).expect("a place");
            accept(config(), Socket::new(stream)?, &pool, &mut place, 1).await.map(drop)
        });

        let allowance_bytes = STRANGER_INPUT_SIZE_BYTES_MAX as usize;
        let mut greeted = Self { client, allowance_bytes, threads, server };
        greeted.send(&client_hello()).await;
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
