//! However a connection ends, it revokes no grant that its client can decode. It revokes all other
//! grants, except those in at most one TLS record.

use super::*;
use crate::credentials::tls::provider::provider;
use crate::limits::TLS_RECORD_SIZE_BYTES_MAX;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConfig};
use socket2::SockRef;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::time::Duration;
use ticketing_test_models::network::Random;
use ticketing_test_models::seeds;
use ticketing_test_servers::frames;
use tokio_rustls::{TlsAcceptor, TlsConnector};

const SEED_COUNT: u64 = 600;
/// The replies to so many requests fill several TLS records. The requests themselves still fit
/// into the sockets' buffers, so the client never has to wait for the server.
const REQUEST_COUNT_MAX: u64 = 3_000;
const STEP_COUNT_MAX: u64 = 8;
const POLL_COUNT_MAX: usize = 100_000;
const GRANT_SIZE_BYTES: usize = HEAD_SIZE_BYTES + size_of::<RequestId>() + size_of::<Token>();

#[derive(Clone, Copy, Debug)]
enum Ending {
    /// The client sends a record that cannot be decrypted, or without TLS an invalid frame.
    Damage,
    InvalidFrame,
    /// The client closes its sending side, with TLS's `close_notify`.
    Close,
    /// The same without it.
    HangUp,
    Reset,
    /// The server stops, and waits until its replies are written.
    Stop,
    /// The server stops, and doesn't wait.
    Abandon,
}

const ENDINGS: [Ending; 8] = {
    use Ending::*;
    [Damage, Damage, InvalidFrame, Close, HangUp, Reset, Stop, Abandon]
};

impl Pair {
    /// Makes a TLS handshake, and also returns the client's side of it.
    async fn with_tls(
        mut self,
        version: &'static rustls::SupportedProtocolVersion,
    ) -> (Self, ClientConnection) {
        let made = ticketing_test_servers::self_signed("a");
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).expect("valid");
        let client = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[version])
            .expect("supported")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut server = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("supported")
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.into()], made.signing_key.into())
            .expect("valid");
        server.send_tls13_tickets = 0;

        let Transport::Plain(socket) = self.connection.transport else { panic!("TLS twice") };
        let name = "a".try_into().expect("a name");
        let (accepted, connected) = tokio::join!(
            TlsAcceptor::from(Arc::new(server)).accept(socket),
            TlsConnector::from(Arc::new(client)).connect(name, &mut self.client)
        );
        let (_, mut tls) = connected.expect("a handshake").into_inner();
        tls.set_buffer_limit(None);
        self.connection.transport = Transport::tls(accepted.expect("a handshake"));
        (self, tls)
    }
}

/// One connection from its start to its end.
struct Run {
    random: Random,
    pair: Pair,
    tls: Option<ClientConnection>,
    /// Each request has its number as its id and key.
    request_count: u64,
    /// All that the server's socket has accepted.
    received: Vec<u8>,
}

impl Run {
    async fn open(seed: u64, shared: &Arc<Shared>) -> Self {
        let mut pair = Pair::open(shared).await;
        let mut tls = None;
        if let Some(version) = [None, Some(&TLS12), Some(&TLS13)][seed as usize % 3] {
            let (secured, client) = pair.with_tls(version).await;
            (pair, tls) = (secured, Some(client));
        }

        pair.client.set_nodelay(true).expect("an option");
        pair.connection.transport.socket().lift_allowance();
        Self { random: Random::new(seed), pair, tls, request_count: 0, received: Vec::new() }
    }

    /// Returns a number up to `max`, of any order of magnitude.
    fn amount(&mut self, max: u64) -> u64 {
        let shift = [0, 0, 2, 5, 8][self.random.below(5) as usize];
        self.random.below((max >> shift) + 1)
    }

    /// Returns the bytes for the wire.
    fn seal(&mut self, bytes: &[u8]) -> Vec<u8> {
        let Some(tls) = &mut self.tls else { return bytes.to_vec() };
        tls.writer().write_all(bytes).expect("no limit");
        let mut records = Vec::new();
        while tls.wants_write() {
            tls.write_tls(&mut records).expect("memory");
        }
        records
    }

    async fn send(&mut self, bytes: &[u8]) {
        let sealed = self.seal(bytes);
        self.pair.client.write_all(&sealed).await.expect("sent");
    }

    /// Sends acquires. A few are invalid, so that the replies differ in size.
    async fn send_requests(&mut self) {
        let mut bytes = Vec::new();
        for _ in 0..self.amount(REQUEST_COUNT_MAX - self.request_count) {
            self.request_count += 1;
            let number = self.request_count;
            bytes.extend(frames::acquire(number, 0, 250, &number.to_string()));
            if self.random.one_in(20) {
                *bytes.last_mut().expect("a key") = b' ';
            }
        }
        self.send(&bytes).await;
    }

    /// Polls the connection while its socket has a random amount of room.
    async fn poll(&mut self) -> Option<Closed> {
        let room_bytes = self.amount(4 * TLS_RECORD_SIZE_BYTES_MAX as u64) as usize;
        tokio::task::yield_now().await;
        self.pair.connection.transport.socket().room_bytes = Some(room_bytes);
        self.pair.connection.has_waited = self.random.one_in(2);
        let polled = self.pair.poll();

        let left_bytes = self.pair.connection.transport.socket().room_bytes.expect("set");
        let mut written = vec![0; room_bytes - left_bytes];
        self.pair.client.read_exact(&mut written).await.expect("what the socket took");
        self.received.extend(written);
        if let Poll::Ready(Err(closed)) = polled { Some(closed) } else { None }
    }

    async fn begin_ending(&mut self, ending: Ending, shared: &Arc<Shared>) {
        match ending {
            Ending::Damage => {
                let mut sealed = self.seal(b"???");
                *sealed.last_mut().expect("bytes") ^= 1;
                self.pair.client.write_all(&sealed).await.expect("sent");
            }
            Ending::InvalidFrame => self.send(b"???").await,
            Ending::Close => {
                self.tls.iter_mut().for_each(|tls| tls.send_close_notify());
                self.send(&[]).await;
                self.pair.client.shutdown().await.expect("half closed");
            }
            Ending::HangUp => self.pair.client.shutdown().await.expect("half closed"),
            Ending::Reset => {
                let socket = SockRef::from(&self.pair.client);
                socket.set_linger(Some(Duration::ZERO)).expect("an option");
                // Replacing the client's socket closes it.
                self.pair.client = Pair::open(shared).await.client;
                poll_fn(|cx| self.pair.connection.transport.socket().poll_hang_up(cx)).await;
            }
            Ending::Stop => shared.shut_down(),
            Ending::Abandon => {
                shared.shut_down();
                shared.abandon_unread();
            }
        }
    }

    async fn poll_until_closed(&mut self) -> Closed {
        for _ in 0..POLL_COUNT_MAX {
            if let Some(closed) = self.poll().await {
                return closed;
            }
        }
        panic!("the connection does not end");
    }

    /// The numbers of the requests whose grants the client can decode.
    fn decoded_grants(&mut self) -> BTreeSet<u64> {
        let replies = match &mut self.tls {
            Some(tls) => decrypt(tls, &self.received),
            None => self.received.clone(),
        };

        let mut rest = &replies[..];
        let mut granted = BTreeSet::new();
        while let Step::Complete { value, size } =
            decode_reply(rest, ReplyRules::Single).expect("a valid reply")
        {
            if let Reply::Granted { request_id, .. } = value {
                granted.insert(request_id.get());
            }
            rest = &rest[size..];
        }
        granted
    }
}

/// Returns the content of all complete records before an alert.
fn decrypt(tls: &mut ClientConnection, mut records: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    let mut is_open = true;
    while is_open && tls.read_tls(&mut records).expect("room") > 0 {
        is_open = tls.process_new_packets().is_ok();
        // This fails when it runs out of input, but keeps what it has read.
        let _ = tls.reader().read_to_end(&mut plain);
    }
    plain
}

async fn check_an_ending(seed: u64) {
    let shared = server(REQUEST_COUNT_MAX as u32);
    let mut run = Run::open(seed, &shared).await;
    for _ in 0..run.random.below(STEP_COUNT_MAX) {
        run.send_requests().await;
        assert!(run.poll().await.is_none(), "ended without a reason");
    }

    if run.random.one_in(2) {
        // The server gets these together with the ending.
        run.send_requests().await;
    }
    let ending = ENDINGS[run.random.below(ENDINGS.len() as u64) as usize];
    run.begin_ending(ending, &shared).await;
    let closed = run.poll_until_closed().await;
    let decoded = run.decoded_grants();
    run.pair.connection.end(closed == Closed::Flushed).await;

    let is_held = |number: &u64| {
        shared.read_locks(|table, _, now| {
            table.key_state(number.to_string().as_bytes(), now).is_some()
        })
    };
    let held: BTreeSet<_> = (1..=run.request_count).filter(is_held).collect();
    let revoked_count = decoded.difference(&held).count();
    assert_eq!(revoked_count, 0, "{ending:?}: grants were revoked that the client has");

    let kept_count = held.difference(&decoded).count();
    let kept_count_max =
        run.tls.map_or(0, |_| TLS_RECORD_SIZE_BYTES_MAX.div_ceil(GRANT_SIZE_BYTES));
    assert!(kept_count <= kept_count_max, "{ending:?}: {kept_count} unreadable grants were kept");
}

#[test]
fn an_ending_revokes_no_readable_grant_and_keeps_at_most_one_record_of_others() {
    seeds::run(SEED_COUNT, |seed| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime").block_on(check_an_ending(seed));
    });
}
