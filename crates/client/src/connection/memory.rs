//! Replaces the network in the tests of this crate.

use tokio::io::{DuplexStream, duplex};
use tokio::sync::mpsc;

/// Opens in-memory connections instead of TCP ones.
#[derive(Clone, Debug)]
pub(crate) struct MemoryDialer {
    pub(crate) port: u16,
    pub(crate) buffer_size_bytes: usize,
    pub(crate) dialed: mpsc::UnboundedSender<(u16, DuplexStream)>,
}

impl MemoryDialer {
    pub(crate) fn to(&self, port: u16) -> Self {
        Self { port, ..self.clone() }
    }

    pub(crate) fn dial(&self) -> Result<DuplexStream, String> {
        let (ours, theirs) = duplex(self.buffer_size_bytes);
        self.dialed.send((self.port, theirs)).map_err(|_| "connection refused".to_owned())?;
        Ok(ours)
    }
}
