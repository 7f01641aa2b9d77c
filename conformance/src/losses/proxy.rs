//! A proxy that cuts connections, delays or changes their requests or lets them go silent.

use super::rounds::{self, Rounds};
use crate::failure::Check;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// An uneven proxy forwards requests in pieces of this size, after these pauses in turn.
const PIECE_SIZE_BYTES: usize = 256;
const PIECE_PAUSES_MS: [u64; 4] = [0, 30, 1, 10];

/// How a proxy forwards requests.
#[derive(Clone)]
enum Manner {
    Plain,
    Uneven,
    Rounds(watch::Sender<Rounds>),
}

/// Listens on a loopback address until it is dropped.
pub(super) struct Proxy {
    pub(super) address: SocketAddr,
    connections: Arc<Mutex<Vec<JoinHandle<()>>>>,
    listening: JoinHandle<()>,
    silencer: watch::Sender<()>,
}

impl Proxy {
    /// Forwards all connections to `server`.
    pub(super) async fn start(server: SocketAddr) -> Check<Self> {
        Self::listen(server, Manner::Plain).await
    }

    /// The same, with another delay for each few requests.
    pub(super) async fn start_uneven(server: SocketAddr) -> Check<Self> {
        Self::listen(server, Manner::Uneven).await
    }

    /// The same, with short rounds for a long wait.
    pub(super) async fn start_with_rounds(
        server: SocketAddr,
        rounds: watch::Sender<Rounds>,
    ) -> Check<Self> {
        Self::listen(server, Manner::Rounds(rounds)).await
    }

    async fn listen(server: SocketAddr, manner: Manner) -> Check<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let connections = Arc::<Mutex<Vec<JoinHandle<()>>>>::default();
        let opened = Arc::clone(&connections);
        let silencer = watch::Sender::new(());
        let silences = silencer.clone();
        let listening = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let forwarding =
                    tokio::spawn(forward(client, server, manner.clone(), silences.subscribe()));
                opened.lock().unwrap_or_else(PoisonError::into_inner).push(forwarding);
            }
        });
        Ok(Self { address, connections, listening, silencer })
    }

    /// The open connections forward nothing from now on, and stay open. New ones work.
    pub(super) fn silence(&self) {
        self.silencer.send_replace(());
    }

    pub(super) fn cut_all(&self) {
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.drain(..).for_each(|connection| connection.abort());
    }

    /// Cuts one of the open connections, whatever it is carrying.
    pub(super) fn cut(&self, number: usize) {
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.retain(|connection| !connection.is_finished());
        // The oldest third, in turn, so that new connections live for a while.
        let count = connections.len().div_ceil(3);
        if count > 0 {
            connections.remove(number % count).abort();
        }
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.listening.abort();
        self.cut_all();
    }
}

/// Forwards bytes until one side closes. Errors end both connections too.
async fn forward(
    mut client: TcpStream,
    server: SocketAddr,
    manner: Manner,
    mut silence: watch::Receiver<()>,
) {
    let Ok(mut server) = TcpStream::connect(server).await else { return };
    if client.set_nodelay(true).is_err() || server.set_nodelay(true).is_err() {
        return;
    }
    let forwarding = async {
        match &manner {
            Manner::Rounds(state) => rounds::forward(&mut client, &mut server, state).await,
            Manner::Uneven => forward_unevenly(&mut client, &mut server).await,
            Manner::Plain => copy_bidirectional(&mut client, &mut server).await.map(drop),
        }
    };
    tokio::select! {
        // Otherwise a request that arrives with the silence could pass, and lose only its answer.
        biased;
        _ = silence.changed() => std::future::pending().await,
        _ = forwarding => {}
    }
}

async fn forward_unevenly(client: &mut TcpStream, server: &mut TcpStream) -> std::io::Result<()> {
    let ((mut requests, mut to_client), (mut replies, mut to_server)) =
        (client.split(), server.split());
    let delayed = async {
        let mut piece = [0; PIECE_SIZE_BYTES];
        for pause in PIECE_PAUSES_MS.into_iter().cycle() {
            let size @ 1.. = requests.read(&mut piece).await? else { break };
            tokio::time::sleep(Duration::from_millis(pause)).await;
            to_server.write_all(&piece[..size]).await?;
        }
        Ok(())
    };
    tokio::select! {
        ended = delayed => ended,
        ended = copy(&mut replies, &mut to_client) => ended.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// More than the runtime polls before it looks at the sockets again, so that some learn of
    /// the silence and of a request at once.
    const CONNECTION_COUNT: usize = 120;

    #[tokio::test]
    async fn a_request_right_after_the_silence_is_not_forwarded() -> Check {
        let server = TcpListener::bind("127.0.0.1:0").await?;
        let proxy = Proxy::start(server.local_addr()?).await?;
        let connect = async || {
            let mut client = TcpStream::connect(proxy.address).await?;
            client.set_nodelay(true)?;
            client.write_u8(1).await?;
            let (mut accepted, _) = server.accept().await?;
            accepted.read_u8().await.map(|_| (client, accepted))
        };
        let mut connections = Vec::new();
        for _ in 0..CONNECTION_COUNT {
            connections.push(connect().await?);
        }

        proxy.silence();
        for (client, _) in &connections {
            client.try_write(&[2])?;
        }
        // A new connection works, and its turn comes after those of the old ones.
        connect().await?;
        drop(proxy);

        let mut forwarded = Vec::new();
        for (_, accepted) in &mut connections {
            accepted.read_to_end(&mut forwarded).await?;
        }
        assert_eq!(forwarded.len(), 0);
        Ok(())
    }
}
