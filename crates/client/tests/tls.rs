//! TLS 1.2 and 1.3: verification of the authority and the server name, and failed writes.

mod acceptor;

use acceptor::acceptor;
use rustls::SupportedProtocolVersion;
use socket2::SockRef;
use std::time::Duration;
use ticketing_client::{AcquireOptions, Broker, BrokerBuilder, Error, Tls};
use ticketing_test_models::servers::{Act, Authority, Peer, Server};
use tokio::net::TcpListener;

ticketing_test_models::reset_surroundings!();

/// Much longer than a handshake takes, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

fn versions() -> [&'static SupportedProtocolVersion; 2] {
    [&rustls::version::TLS12, &rustls::version::TLS13]
}

async fn accepted(builder: BrokerBuilder) {
    let broker = builder.build().expect("valid settings");
    broker.ready(PATIENCE).await.expect("accepted");
    let ticket = broker.acquire("k", AcquireOptions::new()).await.expect("granted");
    ticket.release().await.expect("released");
    broker.close().await;
}

async fn refused(builder: BrokerBuilder, expected: &str) {
    let broker = builder.build().expect("valid settings");
    let mut last = String::new();
    // On a slow machine, it takes a while until the first handshake has failed.
    for _ in 0..100 {
        match broker.ready(Duration::from_millis(100)).await {
            Err(Error::NotConnected { reason }) if reason.contains(expected) => return,
            Err(Error::NotConnected { reason }) => last = reason,
            other => panic!("{other:?}"),
        }
    }
    panic!("refused for another reason: {last}");
}

#[tokio::test]
async fn the_right_authority_and_name_are_accepted() {
    let authority = Authority::new("ours");
    for version in versions() {
        let address = authority.server("127.0.0.1", version).await;
        let tls = Tls::CaFile(authority.file());
        accepted(Broker::builder().address(address.to_string()).tls(tls)).await;
    }
}

#[tokio::test]
async fn a_wrong_authority_is_refused() {
    let authority = Authority::new("ours");
    // The second authority has the same name but another key.
    for (name, problem) in [("theirs", "UnknownIssuer"), ("ours", "BadSignature")] {
        let stranger = Authority::new(name);
        for version in versions() {
            let address = authority.server("127.0.0.1", version).await;
            let tls = Tls::CaFile(stranger.file());
            refused(Broker::builder().address(address.to_string()).tls(tls), problem).await;
        }
    }
}

#[tokio::test]
async fn a_wrong_host_name_is_refused() {
    let authority = Authority::new("ours");
    for version in versions() {
        let address = authority.server("other.example", version).await;
        let builder =
            Broker::builder().address(address.to_string()).tls(Tls::CaFile(authority.file()));
        refused(builder.clone(), "not valid for name").await;
        refused(builder.clone().tls_server_name("another.example"), "not valid for name").await;
        accepted(builder.tls_server_name("other.example")).await;
    }
}

#[tokio::test]
async fn the_insecure_setting_accepts_any_certificate() {
    let authority = Authority::new("ours");
    for version in versions() {
        let address = authority.server("other.example", version).await;
        let builder = Broker::builder().address(address.to_string());
        accepted(builder.tls(Tls::InsecureAcceptAnyCertificate)).await;
    }
}

#[tokio::test]
async fn a_server_without_tls_is_refused() {
    let server = Server::start(|_| Act::Grant(1)).await;
    let authority = Authority::new("ours");
    let builder =
        Broker::builder().address(server.address.to_string()).tls(Tls::CaFile(authority.file()));
    refused(builder, "TLS").await;
    assert_eq!((server.opcodes().as_str(), server.requests()), ("", vec![]));
}

/// A TLS write can fail after a part of its bytes has been sent.
#[tokio::test]
async fn an_acquire_is_withdrawn_after_a_failed_write() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let acceptor = acceptor();
    let accept = async || {
        let (stream, _) = listener.accept().await.expect("a connection");
        Peer::accept(acceptor.accept(stream).await.expect("a handshake")).await
    };

    let builder = Broker::builder().address(listener.local_addr().expect("bound").to_string());
    let builder = builder.tls(Tls::InsecureAcceptAnyCertificate).client_name("off");
    let broker = builder.build().expect("valid settings");
    let broken = accept().await;
    broker.ready(PATIENCE).await.expect("accepted");

    // The runtime doesn't poll its sockets between the reset and the acquire, so the write is the
    // first to fail.
    let nonce = broken.nonce;
    SockRef::from(broken.stream.get_ref().0).set_linger(Some(Duration::ZERO)).expect("set");
    drop(broken);
    let next = tokio::select! {
        biased;
        result = broker.acquire("k", AcquireOptions::new()) => panic!("{result:?}"),
        request = async { accept().await.request().await } => request,
    };

    assert_eq!(next.withdrawal().map(|acquire| acquire.nonce), Some(nonce), "{next:?}");
}
