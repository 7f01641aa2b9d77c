//! Scripted servers on TCP.

use super::{Peer, Request};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock};
use ticketing_wire_codec::Reply;
use tokio::net::TcpListener;

/// The reaction to a request.
pub enum Act {
    /// Closes the connection.
    Cut,
    /// Grants an acquire with this token, or confirms a release.
    Grant(u64),
    Nothing,
    Reply(Reply),
}

/// A single server without a token, which does not know withdrawals. It stops with the test's
/// runtime.
pub struct Server {
    pub address: SocketAddr,
    requests: Arc<Mutex<Vec<Request>>>,
    client_name: Arc<OnceLock<Option<String>>>,
}

impl Server {
    pub async fn start(script: fn(&Request) -> Act) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let requests = Arc::new(Mutex::new(Vec::new()));
        let client_name = Arc::new(OnceLock::new());
        let (seen, named) = (Arc::clone(&requests), Arc::clone(&client_name));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (seen, named) = (Arc::clone(&seen), Arc::clone(&named));
                tokio::spawn(async move {
                    let mut peer = Peer::accept(stream).await;
                    while let Some(request) = peer.next().await {
                        named.get_or_init(|| peer.client_name.clone());
                        if request.withdrawal().is_some() {
                            peer.reply(Reply::NotHeld { request_id: request.id }).await;
                            continue;
                        }
                        seen.lock().expect("no panic").push(request.clone());
                        match script(&request) {
                            Act::Cut => return,
                            Act::Grant(token) if request.kind.is_acquire() => {
                                peer.reply(request.granted(token)).await;
                            }
                            Act::Grant(_) => peer.reply(request.released()).await,
                            Act::Nothing => {}
                            Act::Reply(reply) => peer.reply(reply).await,
                        }
                    }
                });
            }
        });
        Self { address, requests, client_name }
    }

    /// Returns the name of the client that sent the first request.
    pub fn client_name(&self) -> Option<String> {
        self.client_name.get().expect("a request").clone()
    }

    /// Returns the requests received so far.
    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().expect("no panic").clone()
    }

    /// Returns the opcodes of the requests received so far.
    pub fn opcodes(&self) -> String {
        self.requests().iter().map(|request| char::from(request.kind.opcode())).collect()
    }
}
