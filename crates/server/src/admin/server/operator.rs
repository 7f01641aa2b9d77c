//! The connection of an operator's command, on the admin socket or on the client port.

use crate::credentials::{OperatorLogin, OperatorRights};
use crate::limits::{
    ADMIN_REQUEST_SIZE_BYTES_MAX, ADMIN_REQUEST_TIME_MAX, ADMIN_WRITE_TIME_MAX,
    OPERATOR_STEP_TIME_MAX,
};
use crate::log_targets;
use crate::network::transport::stream::Stream;
use serde::Serialize;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use ticketing_engine::requests::sessions::clients::ClientInfo;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;
use tracing::info;

/// Where an operator's connection comes from: the admin socket or the client port.
pub(super) enum Origin {
    Local { uid: Option<u32>, pid: Option<i32> },
    Remote { address: SocketAddr, login: OperatorLogin },
}

pub(super) struct Operator<'a> {
    stream: BufReader<&'a mut (dyn Stream + Unpin + Send)>,
    origin: Origin,
    /// The name that a remote operator has sent, which is useful because the address may be a
    /// proxy's. Unlike the name in the rights file, it is only a claim.
    name: Option<String>,
}

impl<'a> Operator<'a> {
    pub(super) fn new(stream: &'a mut (dyn Stream + Unpin + Send), origin: Origin) -> Self {
        Self { stream: BufReader::new(stream), origin, name: None }
    }

    pub(super) const fn is_local(&self) -> bool {
        matches!(self.origin, Origin::Local { .. })
    }

    /// The limits of a named operator. `None` if the operator may see and release every key.
    pub(super) fn rights(&self) -> Option<Arc<OperatorRights>> {
        match &self.origin {
            Origin::Remote { login: OperatorLogin::Named(rights), .. } => Some(Arc::clone(rights)),
            Origin::Remote { login: OperatorLogin::Unlimited { .. }, .. }
            | Origin::Local { .. } => None,
        }
    }

    /// Reads the request line. It ends with a line feed, unless the request is empty or incomplete.
    pub(super) async fn read_request(&mut self) -> io::Result<String> {
        let mut line = Vec::new();
        if self.is_local() {
            // A timeout counts as the empty request, so that `status` works on a starved machine.
            timeout(ADMIN_REQUEST_TIME_MAX, self.read_line(&mut line)).await.unwrap_or(Ok(()))?;
        } else {
            timeout(OPERATOR_STEP_TIME_MAX, self.read_line(&mut line)).await??;
            let name = line.strip_suffix(b"\n").ok_or(io::ErrorKind::InvalidData)?;
            self.name = (!name.is_empty()).then(|| String::from_utf8_lossy(name).into_owned());
            line.clear();
            timeout(OPERATOR_STEP_TIME_MAX, self.read_line(&mut line)).await??;
        }
        String::from_utf8(line).map_err(io::Error::other)
    }

    async fn read_line(&mut self, line: &mut Vec<u8>) -> io::Result<()> {
        let mut limited = (&mut self.stream).take(ADMIN_REQUEST_SIZE_BYTES_MAX);
        limited.read_until(b'\n', line).await.map(drop)
    }

    pub(super) async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let time_max = if self.is_local() { ADMIN_WRITE_TIME_MAX } else { OPERATOR_STEP_TIME_MAX };
        let written = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        timeout(time_max, written).await?
    }

    /// Sends these lines as JSON, or an empty line if there are none.
    pub(super) async fn send(&mut self, lines: &[impl Serialize]) -> io::Result<()> {
        let mut text = Vec::new();
        for line in lines {
            serde_json::to_writer(&mut text, line)?;
            text.push(b'\n');
        }
        if lines.is_empty() {
            text.push(b'\n');
        }
        self.write(&text).await
    }

    /// Logs that this operator has forcibly released a lock.
    pub(super) fn log_release(&self, key: &str, token: u64, holder: &ClientInfo) {
        let (uid, pid, operator, login) = match &self.origin {
            Origin::Local { uid, pid } => (*uid, *pid, None, None),
            Origin::Remote { address, login } => (None, None, Some(address), Some(login)),
        };
        let (released_by, operator_token_line) = match login {
            Some(OperatorLogin::Named(rights)) => (Some(rights.name()), None),
            Some(OperatorLogin::Unlimited { token_line }) => (None, Some(*token_line)),
            None => (None, None),
        };

        info!(
            target: log_targets::ADMIN_OPERATOR,
            key,
            %token,
            client = holder.address.map(display),
            application = holder.application(),
            uid,
            pid,
            name = holder.name.as_deref(),
            operator = operator.map(display),
            operator_name = self.name,
            operator_token_line,
            released_by,
            "an operator has released a lock"
        );
    }
}
