//! Serves operators who have authenticated on the client port. Their connections have separate
//! limits, so they can't crowd out clients or users of the admin socket.

use super::operator::{Operator, Origin};
use super::requests;
use crate::credentials::{CredentialStatus, OperatorLogin};
use crate::driver::Shared;
use crate::limits::{LINGER_TIME_MAX, OPERATOR_ANSWER_TIME_MAX, OPERATOR_CONNECTION_COUNT_MAX};
use crate::log_targets;
use crate::network::transport::linger;
use crate::network::transport::stream::Transport;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::debug;

/// The queue of operator connections that are waiting to be served.
#[derive(Clone)]
pub(crate) struct Operators(mpsc::Sender<(Transport, Origin)>);

impl Operators {
    /// Queues an operator's connection, or closes it if the queue is full.
    pub(crate) fn add(&self, transport: Transport, address: SocketAddr, login: OperatorLogin) {
        if self.0.try_send((transport, Origin::Remote { address, login })).is_err() {
            debug!(
                target: log_targets::ADMIN_REMOTE,
                peer = %address,
                "connection closed: too many operators at once"
            );
        }
    }
}

/// Returns the queue for operator connections, and the future that serves them. Dropping the future
/// closes all those connections.
pub(crate) fn start(
    shared: Arc<Shared>,
    credentials: Arc<CredentialStatus>,
) -> (Operators, impl Future<Output = ()>) {
    let (queue, mut waiting) = mpsc::channel(OPERATOR_CONNECTION_COUNT_MAX);
    let answering = async move {
        let mut answers = JoinSet::new();
        while let Some((transport, origin)) = waiting.recv().await {
            answers.spawn(answer(transport, origin, Arc::clone(&shared), Arc::clone(&credentials)));
            if answers.len() >= OPERATOR_CONNECTION_COUNT_MAX {
                answers.join_next().await;
            }
        }
    };
    (Operators(queue), answering)
}

async fn answer(
    mut transport: Transport,
    origin: Origin,
    shared: Arc<Shared>,
    credentials: Arc<CredentialStatus>,
) {
    let operator = Operator::new(transport.stream().get_mut(), origin);
    let answer = requests::answer(operator, &shared, &credentials);
    if let Ok(Ok(())) = timeout(OPERATOR_ANSWER_TIME_MAX, answer).await {
        let _ = timeout(LINGER_TIME_MAX, linger::close(transport.stream())).await;
    }
}
