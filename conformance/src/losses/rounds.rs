//! What a proxy does to let a long wait of days pass in seconds: it shortens the rounds, and makes
//! the hints older.

use crate::mock::frame::{HEAD_SIZE_BYTES, HELLO_SIZE_BYTES, ID_END, PROOF_SIZE_BYTES};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::watch;

const SHORT_ROUND_SECONDS: u8 = 1;
/// The longest `wait_max`.
const ADDED_AGE_MICROSECONDS: u64 = 7 * 24 * 60 * 60 * 1_000_000;
const VERDICT_SIZE_BYTES: usize = 1;
const TOKEN_END: usize = ID_END + 8;

/// The rounds of one waiter, over all its connections.
#[derive(Default)]
pub(super) struct Rounds {
    /// If set, further acquires keep their wait.
    pub(super) keeps_wait: bool,
    /// Whether the last acquire has kept its wait.
    pub(super) is_in_whole_round: bool,
    pub(super) timeout_count: usize,
}

impl Rounds {
    fn change_request(&mut self, frame: &mut [u8]) {
        if matches!(frame[0], b'A' | b'S') {
            self.is_in_whole_round = self.keeps_wait;
            if !self.keeps_wait {
                frame[ID_END] = frame[ID_END].min(SHORT_ROUND_SECONDS);
            }
        } else if frame[0] == b'R'
            && let Some([b' ', now @ ..]) = frame.get_mut(TOKEN_END..)
            && let Ok(bytes) = <[u8; 8]>::try_from(&*now)
        {
            let later = u64::from_be_bytes(bytes) + ADDED_AGE_MICROSECONDS;
            now.copy_from_slice(&later.to_be_bytes());
        }
    }
}

/// Forwards a connection without TLS until one side closes it.
pub(super) async fn forward(
    client: &mut TcpStream,
    server: &mut TcpStream,
    rounds: &watch::Sender<Rounds>,
) -> io::Result<()> {
    let ((requests, to_client), (replies, to_server)) = (client.split(), server.split());
    let requests = forward_frames(requests, to_server, PROOF_SIZE_BYTES, |frame| {
        rounds.send_modify(|rounds| rounds.change_request(frame));
    });
    let replies =
        forward_frames(replies, to_client, HELLO_SIZE_BYTES + VERDICT_SIZE_BYTES, |frame| {
            rounds.send_modify(|rounds| rounds.timeout_count += usize::from(frame[0] == b'T'));
        });
    tokio::select! {
        ended = requests => ended,
        ended = replies => ended,
    }
}

async fn forward_frames(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    handshake_size_bytes: usize,
    visit: impl Fn(&mut [u8]),
) -> io::Result<()> {
    copy(&mut (&mut from).take(handshake_size_bytes as u64), &mut to).await?;
    loop {
        let mut frame = vec![0; HEAD_SIZE_BYTES];
        from.read_exact(&mut frame).await?;
        let body_size = usize::from(u16::from_be_bytes([frame[1], frame[2]]));
        frame.resize(HEAD_SIZE_BYTES + body_size, 0);
        from.read_exact(&mut frame[HEAD_SIZE_BYTES..]).await?;
        visit(&mut frame);
        to.write_all(&frame).await?;
    }
}
