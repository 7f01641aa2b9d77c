//! Reads the frames of links and snapshots.

use bytes::Bytes;
use std::fmt;
use std::io;
use ticketing_engine::peer::convert::decode_head;
use ticketing_engine::peer::limits::FRAME_HEAD_SIZE_BYTES;
use tokio::io::AsyncReadExt;

/// Wraps a peer's protocol violation in an I/O error.
pub(super) fn violation(fault: &dyn fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, fault.to_string())
}

/// Reads one frame. Its size is checked before memory is allocated.
pub(super) async fn read_frame(
    reader: &mut (impl AsyncReadExt + Unpin),
) -> io::Result<(u8, Bytes)> {
    let mut head = [0; FRAME_HEAD_SIZE_BYTES];
    reader.read_exact(&mut head).await?;
    let (kind, size) = decode_head(head).map_err(|fault| violation(&fault))?;
    let mut payload = vec![0; size];
    reader.read_exact(&mut payload).await?;
    Ok((kind, payload.into()))
}
