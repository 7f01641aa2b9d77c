//! More TLS clients connect at once than the server has places for handshakes. Signatures limit the
//! rate of handshakes, so the share of them that lets a client in is the share of the best rate.

use crate::Plan;
use crate::clock::now;
use crate::strangers::{Server, TOKEN};
use rustls::client::Resumption;
use rustls::crypto::ring::kx_group::{SECP384R1, X25519};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, HandshakeKind, RootCertStore, StreamOwned};
use std::error::Error;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex};
use std::thread::{scope, sleep};
use std::time::Duration;
use ticketing_test_servers::{Login, connect, wait_until};

/// The server's limit on open files, and the handshakes that it has room for then.
const FILE_COUNT_MAX: usize = 1_024;
const PLACE_COUNT: usize = 104;
const CLIENT_COUNT: usize = 3 * PLACE_COUNT;
/// A crowd stays until the server has signed so many greetings of its clients.
const SIGNATURE_COUNT: usize = 4 * PLACE_COUNT;
/// With this key, the server's signatures limit the rate of handshakes.
const SLOW_KEY_SIZE_BITS: u32 = 4_096;
/// With this key, the clients' overloaded host limits that rate. If the server did, the clients
/// would catch up and answer quickly, and the server would rightly end its pause in accepting.
const FAST_KEY_SIZE_BITS: u32 = 2_048;
/// How long a client takes to answer a signature.
const ROUND_TRIP: Duration = Duration::from_millis(5);
/// What each step of a handshake costs on an overloaded host, whose clients take turns.
const STEP_TIME: Duration = Duration::from_millis(4);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Time limit for a crowd, and for each answer.
const TIME_MAX: Duration = Duration::from_secs(120);

type Stream = StreamOwned<ClientConnection, TcpStream>;

pub(super) fn crowd(program: &Path, _: Plan) -> Result<String, String> {
    let start = |name, key_bits| {
        let mut server = Server::start(program, name, key_bits)?;
        server.restart_with_files(FILE_COUNT_MAX).map(|()| server)
    };
    let slow_server = start("crowd-slow", SLOW_KEY_SIZE_BITS)?;
    let fast_server = start("crowd-fast", FAST_KEY_SIZE_BITS)?;

    let come = |name: &str, is_asked_again| {
        let named = |text| format!("with {name}: {text}");
        come_in_every_way(&slow_server, &fast_server, is_asked_again).map(named).map_err(named)
    };
    Ok([come("one round trip", false)?, come("a second round trip", true)?].join(". "))
}

fn come_in_every_way(
    slow_server: &Server,
    fast_server: &Server,
    is_asked_again: bool,
) -> Result<String, String> {
    let clients_of = |server| {
        Clients::of(server, is_asked_again).map_err(|error| format!("the certificate: {error}"))
    };
    let clients = clients_of(slow_server)?;

    clients.come_after_strangers().map_err(|error| format!("after silent strangers: {error}"))?;
    let slow = clients_of(fast_server)?.come_slowly()?;
    Ok([slow, clients.come_at_once(0)?, clients.come_at_once(PLACE_COUNT)?].join("; "))
}

struct Clients {
    address: SocketAddr,
    config: Arc<ClientConfig>,
    /// Whether they begin with X25519, so that the server asks them to start again with P-384.
    is_asked_again: bool,
}

impl Clients {
    fn of(server: &Server, is_asked_again: bool) -> Result<Self, Box<dyn Error>> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(server.certificate())?)?;
        #[allow(deprecated, reason = "newer rustls warns that ring is not post-quantum")]
        let mut provider = rustls::crypto::ring::default_provider();
        provider.kx_groups = if is_asked_again { vec![X25519, SECP384R1] } else { vec![X25519] };
        let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        // Otherwise the clients would remember P-384 from the first handshake, and begin with it.
        config.resumption = Resumption::disabled();
        Ok(Self { address: server.address, config: Arc::new(config), is_asked_again })
    }

    /// Strangers at the client's address greet, fall silent and take all places. The client gets in
    /// at its first attempt, although more of them arrive during its handshake.
    fn come_after_strangers(&self) -> io::Result<()> {
        let strangers = |count| (0..count).map(|_| self.greet()).collect::<io::Result<Vec<_>>>();
        let _before = strangers(PLACE_COUNT)?;
        let client = self.greet()?;
        let _meanwhile = strangers(2)?;
        // These cost the server no signature, so they must not push out a client that has one.
        let cheap_count = if self.is_asked_again { PLACE_COUNT } else { 0 };
        let _cheap = (0..cheap_count).map(|_| self.begin(|| {})).collect::<io::Result<Vec<_>>>()?;
        finish(client)
    }

    /// The clients' host is overloaded, so each attempt that the server ends would slow it further.
    /// Once the first clients are in, most attempts must succeed.
    fn come_slowly(&self) -> Result<String, String> {
        let [failed, finished] = [0; 2].map(AtomicUsize::new);
        let is_over = AtomicBool::new(false);
        let busy_until = Mutex::new(now());
        let take_turn = || {
            let mut end = busy_until.lock().expect("no panic");
            *end = now().max(*end) + STEP_TIME;
            let time = end.saturating_duration_since(now());
            drop(end);
            sleep(time);
        };
        let repeat = || {
            while !is_over.load(Relaxed) {
                take_turn();
                match self.greet_after(take_turn).inspect(|_| take_turn()).and_then(finish) {
                    Ok(()) => finished.fetch_add(1, Relaxed),
                    Err(_) => failed.fetch_add(1, Relaxed),
                };
                sleep(RETRY_PAUSE);
            }
        };
        let counts_at = |count| {
            wait_until(TIME_MAX, || finished.load(Relaxed) >= count);
            [failed.load(Relaxed), finished.load(Relaxed)]
        };
        let [failed, finished] = scope(|scope| {
            for _ in 0..CLIENT_COUNT {
                scope.spawn(repeat);
            }
            let (before, after) = (counts_at(PLACE_COUNT), counts_at(SIGNATURE_COUNT));
            is_over.store(true, Relaxed);
            [after[0] - before[0], after[1] - before[1]]
        });
        let figures = format!("{finished} slow handshakes finished, and {failed} failed");
        if finished <= failed {
            return Err(format!("{figures}; more than half must finish"));
        }
        Ok(figures)
    }

    /// All clients connect again and again, beside strangers that greet and fall silent.
    fn come_at_once(&self, stranger_count: usize) -> Result<String, String> {
        let [refused, signed, finished] = [0; 3].map(AtomicUsize::new);
        let is_over = AtomicBool::new(false);
        let client = || {
            let Ok(stream) = self.greet() else {
                refused.fetch_add(1, Relaxed);
                return;
            };
            let is_in = finish(stream).is_ok();
            // While the crowd leaves, any server finishes its handshakes.
            if !is_over.load(Relaxed) {
                signed.fetch_add(1, Relaxed);
                finished.fetch_add(usize::from(is_in), Relaxed);
            }
        };
        let stranger = || {
            // Whichever way the server ends the connection, the stranger comes back.
            let _ = self.greet().and_then(|mut stream| io::copy(&mut stream.sock, &mut io::sink()));
        };
        let repeat = |number: usize| {
            // The attempts are spread evenly, as a client's random pauses would spread them.
            sleep(RETRY_PAUSE.mul_f64(number as f64 / CLIENT_COUNT as f64));
            while !is_over.load(Relaxed) {
                if number < CLIENT_COUNT {
                    client()
                } else {
                    stranger()
                }
                sleep(RETRY_PAUSE);
            }
        };
        scope(|scope| {
            for number in 0..CLIENT_COUNT + stranger_count {
                scope.spawn(move || repeat(number));
            }
            wait_until(TIME_MAX, || signed.load(Relaxed) >= SIGNATURE_COUNT);
            is_over.store(true, Relaxed);
        });
        let [refused, signed, finished] = [refused, signed, finished].map(AtomicUsize::into_inner);
        let figures = format!(
            "beside {stranger_count} strangers, {finished} of {signed} signed handshakes finished, \
             and {refused} were refused before a signature"
        );
        if finished <= signed.max(SIGNATURE_COUNT) / 2 {
            return Err(format!("{figures}; more than half of {SIGNATURE_COUNT} must finish"));
        }
        Ok(figures)
    }

    /// Sends a greeting, and returns when the signed answer has arrived.
    fn greet(&self) -> io::Result<Stream> {
        self.greet_after(|| {})
    }

    fn greet_after(&self, hesitate: impl Fn()) -> io::Result<Stream> {
        let mut stream = self.begin(&hesitate)?;
        if self.is_asked_again {
            stream.conn.read_tls(&mut stream.sock)?;
            stream.conn.process_new_packets().map_err(io::Error::other)?;
            if stream.conn.handshake_kind() != Some(HandshakeKind::FullWithHelloRetryRequest) {
                return Err(io::Error::other("the server has not asked for another greeting"));
            }

            sleep(ROUND_TRIP);
            hesitate();
            exchange(&mut stream)?;
        }
        Ok(stream)
    }

    /// Sends the first greeting, and returns when an answer has arrived.
    fn begin(&self, hesitate: impl Fn()) -> io::Result<Stream> {
        let tls = ClientConnection::new(Arc::clone(&self.config), self.address.ip().into());
        let tls = tls.map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(tls, connect(self.address, TIME_MAX)?);
        hesitate();
        exchange(&mut stream)?;
        Ok(stream)
    }
}

/// Sends what the client has to say, and waits for the answer without reading it.
fn exchange(stream: &mut Stream) -> io::Result<()> {
    stream.conn.write_tls(&mut stream.sock)?;
    match stream.sock.peek(&mut [0])? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        _ => Ok(()),
    }
}

fn finish(stream: Stream) -> io::Result<()> {
    sleep(ROUND_TRIP);
    Login::single(Some(TOKEN)).authenticate(stream).map(drop)
}
