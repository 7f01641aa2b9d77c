//! Single servers that keep their locks, behind one address.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use ticketing_auth::{ClientToken, SINGLE_FINGERPRINT};
use ticketing_test_models::servers::{Peer, Request};
use ticketing_wire_codec::{ErrorCode, Mode, Reply};
use tokio::net::TcpListener;

#[derive(Clone, Copy)]
pub(crate) struct Setup {
    /// They get the connections in turn.
    pub(crate) server_count: usize,
    /// Later connections are closed.
    pub(crate) connection_count_max: usize,
    pub(crate) token: Option<&'static [u8]>,
    /// Other keys are refused.
    pub(crate) prefix: &'static str,
}

pub(crate) const ONE: Setup =
    Setup { server_count: 1, connection_count_max: usize::MAX, token: None, prefix: "" };

pub(crate) struct Servers {
    pub(crate) address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The number of a server, and a key.
    held: HashSet<(usize, String)>,
    grant_count: u64,
}

impl Servers {
    pub(crate) async fn start(setup: Setup) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let token = setup.token.map(|token| ClientToken::new(token).expect("valid"));
        let token = token.unwrap_or_else(ClientToken::none);
        tokio::spawn(async move {
            for index in 0.. {
                let Ok((stream, _)) = listener.accept().await else { return };
                if index >= setup.connection_count_max {
                    continue;
                }
                let (state, token) = (Arc::clone(&shared), token.clone());
                tokio::spawn(async move {
                    let peer = Peer::accept_as(stream, Mode::Single, &SINGLE_FINGERPRINT, &token);
                    let mut peer = peer.await;
                    while let Some(request) = peer.next().await {
                        let server = index % setup.server_count;
                        let reply = state.lock().expect("no panic").answer(server, setup, &request);
                        peer.reply(reply).await;
                    }
                });
            }
        });
        Self { address, state }
    }

    /// Returns the number of grants so far, and of the locks that are still held.
    pub(crate) fn counts(&self) -> (u64, usize) {
        let state = self.state.lock().expect("no panic");
        (state.grant_count, state.held.len())
    }
}

impl State {
    fn answer(&mut self, server: usize, setup: Setup, request: &Request) -> Reply {
        let (request_id, lock) = (request.id, (server, request.keys[0].clone()));
        if !request.kind.is_acquire() {
            let was_held = self.held.remove(&lock);
            if was_held { request.released() } else { Reply::NotHeld { request_id } }
        } else if !lock.1.starts_with(setup.prefix) {
            Reply::Refused { request_id, code: ErrorCode::BadKey }
        } else if self.held.insert(lock) {
            self.grant_count += 1;
            request.granted(self.grant_count)
        } else {
            Reply::TimedOut { request_id }
        }
    }
}
