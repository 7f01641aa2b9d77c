//! Executes the renewals of long holds. Checks run in the order that the protocol specifies: the
//! node's role, whether long holds are enabled, the client's rights, and whether the renewal can be
//! recorded.

use super::Engine;
use super::access::rights::Rights;
use super::locks::{Admission, Locks};
use super::replies::Current;
use super::sessions::clients::Client;
use std::sync::Arc;
use ticketing_lock_core::{Command, Instant, SessionId};
use ticketing_wire_codec::{ErrorCode, Keys, Reply, RequestId, Token};

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<L: Locks> Engine<L> {
    /// Sets whether grants may become long holds. Existing long holds can still be renewed either
    /// way.
    pub const fn allow_long_holds(&mut self, is_allowed: bool) {
        self.allows_long_holds = is_allowed;
    }

    /// Executes a renewal. Returns `false` if the session has to stall and retry it later.
    pub(super) fn execute_renewal(
        &mut self,
        current: &mut Current<'_>,
        request_id: RequestId,
        token: Token,
        key: &[u8],
        rights: Option<&Arc<Rights>>,
        now: Instant,
    ) -> bool {
        let refused = |code| Reply::Refused { request_id, code };

        if let Some(refusal) = self.locks.refusal(request_id, now) {
            self.sessions.unavailable.renewals += 1;
            self.locks.record_refusal(&self.sessions, current.session, refusal, now);
            current.reply(refusal);
            return true;
        }

        let lease = self.locks.table().lease(token.get(), key);
        if !self.allows_long_holds && !lease.is_some_and(|lease| lease.is_long_hold) {
            self.refused_renewal_count += 1;
            current.reply(refused(ErrorCode::BadKey));
            return true;
        }

        // A renewal names one key but renews the whole grant, so check the rights for all its keys.
        let keys = || [key].into_iter().chain(self.locks.table().keys_of_grant(token.get(), key));
        if let Some(rights) = rights
            && let Some(key) = keys().find_map(|key| rights.foreign(Keys::One(key)))
        {
            self.sessions.logins.foreign_keys.record(current.session, rights, key);
            current.reply(refused(ErrorCode::BadKey));
            return true;
        }

        let refusal = match self.locks.admit_renewal(lease) {
            // The protocol doesn't allow `Busy` as the reply to a renewal.
            Admission::Busy => refused(ErrorCode::NotActive),
            Admission::Later => return false,
            Admission::Never(code) => refused(code),
            Admission::Now => {
                if let Some(lease) = lease {
                    self.record_renewer(lease.session, current.session);
                }
                let owner = current.owner(request_id);
                let command = Command::Renew { owner, token: token.get(), key };
                self.locks.execute(&mut self.sessions, current, owner, command, now);
                return true;
            }
        };

        if refusal == refused(ErrorCode::BadKey) {
            self.refused_renewal_count += 1;
        } else {
            self.sessions.unavailable.renewals += 1;
        }
        current.reply(refusal);
        true
    }

    /// Records which client renews the long holds of `holder`. Client names are not replicated, so
    /// this is how a new leader learns who has a long hold.
    fn record_renewer(&mut self, holder: SessionId, renewer: SessionId) {
        if holder == renewer && self.sessions.clients.renewer(holder).is_none() {
            return;
        }
        let renewer = self.holders().of_session(renewer);
        if let Some(address) = self.holders().of_session(holder).address.or(renewer.address) {
            self.sessions.clients.set_renewer(Client::new(holder, address), renewer);
        }
    }
}
