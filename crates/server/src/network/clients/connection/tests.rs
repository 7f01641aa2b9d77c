//! The order in which connections write, with polls that the test makes itself.

mod endings;

use super::*;
use crate::clock::Clock;
use crate::driver::engines::Engines;
use crate::network::transport::socket::Socket;
use std::task::Waker;
use ticketing_engine::requests::{Engine, EngineSettings, Persisted};
use ticketing_lock_core::TableLimits;
use ticketing_wire_codec::limits::{REQUEST_SIZE_BYTES_MAX, TOKEN_MIN};
use ticketing_wire_codec::{Token, encode_acquire, encode_release};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const ID: RequestId = RequestId::new(1).expect("not 0");

/// A connection that the test polls, and its client.
struct Pair {
    connection: Connection,
    client: TcpStream,
}

impl Pair {
    async fn open(shared: &Arc<Shared>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound");
        let (client, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        let (stream, peer) = accepted.expect("accepted");
        let mut session = Session::reserve(shared, 0).expect("room");
        assert_eq!(session.open(peer, Login { token: [0; 32], rights: None }), Ok(()));
        let transport = Transport::Plain(Socket::new(stream).expect("socket options"));
        Self { connection: Connection::new(transport, session), client: client.expect("connected") }
    }

    fn poll(&mut self) -> Poll<Result<MoreInput, Closed>> {
        let mut cx = Context::from_waker(Waker::noop());
        with_scratch(|scratch| self.connection.drive(&mut cx, scratch))
    }

    /// Polls until the connection has read the request, and no further.
    async fn request(&mut self, frame: &[u8]) {
        self.client.write_all(frame).await.expect("sent");
        let before = self.connection.transport.socket().received_bytes();
        while self.connection.transport.socket().received_bytes() == before {
            tokio::task::yield_now().await;
            assert!(self.poll().is_pending());
        }
    }

    async fn expect(&mut self, reply: Reply) {
        let mut bytes = reply.encode().as_bytes().to_vec();
        self.client.read_exact(&mut bytes).await.expect("a reply");
        assert_eq!(bytes, reply.encode().as_bytes());
    }
}

fn token(number: u64) -> Token {
    Token::new(TOKEN_MIN + number).expect("not 0")
}

fn server(key_count_max: u32) -> Arc<Shared> {
    let clock = Clock::start();
    let engine = Engine::new(&EngineSettings {
        connection_count_max: 2,
        in_flight_count_max: 1,
        table: TableLimits { key_count_max, waiters_per_key_max: 1 },
        hash_seed: [7; 16],
        token_floor: TOKEN_MIN,
        persisted: Persisted::UNLIMITED,
        active_from: clock.now(),
    });
    Arc::new(Shared::new(Engines::Single(Box::new(engine)), clock))
}

/// Returns the connections of a holder that has just released its key, and of the waiter.
async fn handing_off() -> [Pair; 2] {
    let shared = server(1);
    let [mut holder, mut waiter] = [Pair::open(&shared).await, Pair::open(&shared).await];
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let acquire = encode_acquire(&mut buffer, ID, 250, 250, b"k").expect("valid");
    holder.request(acquire).await;
    holder.expect(Reply::Granted { request_id: ID, token: token(1) }).await;
    waiter.request(acquire).await;
    holder.request(encode_release(&mut buffer, ID, token(1), b"k").expect("valid")).await;
    [holder, waiter]
}

#[tokio::test]
async fn the_next_holder_gets_its_grant_before_a_release_is_answered() {
    let [mut holder, mut waiter] = handing_off().await;
    assert!(waiter.poll().is_pending());
    waiter.expect(Reply::Granted { request_id: ID, token: token(2) }).await;
    assert!(holder.client.try_read(&mut [0]).is_err(), "the reply is held back");
    assert!(holder.poll().is_pending());
    holder.expect(Reply::Released { request_id: ID }).await;
    waiter.request(encode_release(&mut [0; _], ID, token(2), b"k").expect("valid")).await;
    // Without a waiter, the same poll answers.
    waiter.expect(Reply::Released { request_id: ID }).await;
}

#[tokio::test]
async fn a_client_that_closes_its_side_still_gets_a_reply_that_was_held_back() {
    let [mut holder, _waiter] = handing_off().await;
    holder.client.shutdown().await.expect("half closed");
    poll_fn(|cx| holder.connection.transport.socket().poll_hang_up(cx)).await;
    assert!(holder.poll().is_ready());
    holder.expect(Reply::Released { request_id: ID }).await;
}

#[test]
fn only_the_reply_to_a_release_is_held_back_and_only_if_it_is_alone() {
    let is_held_back = |reply: Reply, count| {
        lone_release_reply(&reply.encode().as_bytes().repeat(count)).is_some()
    };
    assert!(is_held_back(Reply::Released { request_id: ID }, 1));
    assert!(is_held_back(Reply::ReleasedSet { request_id: ID }, 1));
    assert!(!is_held_back(Reply::Released { request_id: ID }, 2));
    assert!(!is_held_back(Reply::TimedOut { request_id: ID }, 1), "it has the same length");
    assert!(!is_held_back(Reply::Granted { request_id: ID, token: token(1) }, 1));
}
