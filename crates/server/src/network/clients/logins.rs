//! Applies changed tokens and rights to the connections that are open.

use super::handshake::ClientAcceptor;
use crate::driver::outcomes::Outcome;
use crate::limits::LOGIN_REVIEW_PAUSE;
use std::sync::Arc;
use tokio::time;

/// Applies the current tokens and rights to open connections, for ever. It polls rather than
/// running after each reload, because a handshake may still complete with the old credentials.
pub(crate) async fn review(acceptor: Arc<ClientAcceptor>) {
    loop {
        time::sleep(LOGIN_REVIEW_PAUSE).await;
        let tokens = acceptor.credentials.tokens();
        let ClientAcceptor { shared, removed_token_grace, .. } = &*acceptor;
        for client in shared.review_logins(&|id| tokens.accepted(id), *removed_token_grace) {
            let application = client.application();
            let whose = application.map(|name| format!("application {name}: ")).unwrap_or_default();
            let reason = format_args!(
                "{whose}its token was removed, and TICKETING_REMOVED_TOKEN_GRACE has elapsed; give \
                 the client a current token"
            );
            shared.outcomes.refuse(Outcome::EndedTokenRemoved, client.address, &reason);
        }
    }
}
