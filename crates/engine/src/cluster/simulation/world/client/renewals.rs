//! The long holds of a simulated client. Each `G` moves the time until which it relies on its lock,
//! so the checks of all grants cover them.

use super::{Activity, Client, ClientAction};
use crate::cluster::simulation::checks::invariants::Held;
use crate::cluster::simulation::world::call::names;
use crate::requests::tests::renew;
use ticketing_test_models::network::Random;
use ticketing_wire_codec::{ErrorCode, Reply, Token};

/// One grant in so many becomes a long hold.
const GRANTS_PER_HOLD: u64 = 4;
/// Most renewals that are sent for one grant.
const RENEWAL_COUNT_MAX: u64 = 5;

/// What a client is going to do with its latest grant.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Plan {
    token: u64,
    renewal_count: u64,
    next_at: u64,
}

impl Client {
    pub(crate) fn make_long_holds(&mut self) {
        self.plan = Some(Plan::default());
    }

    /// Returns `None` unless the lock is to be renewed. It is kept until then.
    pub(super) fn keep_holding(
        &mut self,
        now: u64,
        is_stable: bool,
        random: &mut Random,
    ) -> Option<ClientAction> {
        let (Activity::Holding { held }, Some(plan)) = (&self.activity, &mut self.plan) else {
            return None;
        };
        if plan.token != held.token {
            let count = 1 + random.below(RENEWAL_COUNT_MAX);
            let renewal_count = if random.one_in(GRANTS_PER_HOLD) { count } else { 0 };
            let next_at = next_renewal(held, held.until.saturating_sub(held.lease), random);
            *plan = Plan { token: held.token, renewal_count, next_at };
        }
        let renewal_count = plan.renewal_count.checked_sub(1)?;
        if !is_stable && now < plan.next_at {
            return Some(ClientAction::Wait);
        }
        plan.renewal_count = renewal_count;
        plan.next_at = next_renewal(held, now, random);
        let (held, slot) = (held.clone(), self.slot());
        let (id, token) = (self.id(slot), Token::new(held.token).expect("granted"));
        let frame = renew(id, token, str::from_utf8(&names(held.keys)[0]).expect("ASCII"));
        self.activity = Activity::Renewing { slot, id, sent: now, held };
        Some(ClientAction::Send(slot, frame))
    }

    /// Returns whether the reply answers a renewal.
    pub(super) fn renewal_answered(&mut self, slot: u8, reply: Reply, now: u64) -> bool {
        let Activity::Renewing { slot: of, id, sent, mut held } = self.activity.clone() else {
            return false;
        };
        if of != slot || reply.request_id().is_none_or(|request_id| request_id.get() != id) {
            return false;
        }
        match reply {
            // The token has held the key all the time, even if `until` has passed.
            Reply::ReleasedSet { .. } => {
                held.until = sent + held.lease;
                self.renewed_count += 1;
            }
            Reply::NotHeld { .. } => {
                assert!(held.until <= now, "a lease has ended before its time: {held}");
            }
            Reply::Moved { leader, .. } => self.leader = leader.map(|leader| leader.get()),
            Reply::Refused { code: ErrorCode::BadKey, .. } => {}
            Reply::Indeterminate { .. }
            | Reply::Refused { code: ErrorCode::NoLeader | ErrorCode::NotActive, .. } => {
                self.leader = None;
            }
            other => panic!("{other:?} does not answer a renewal"),
        }
        self.activity = Activity::Holding { held };
        true
    }
}

/// At once, as the libraries do, or about when the leader sees the lease end.
fn next_renewal(held: &Held, began: u64, random: &mut Random) -> u64 {
    match random.below(4) {
        0 | 1 => began,
        2 => began + held.lease / 3,
        _ => began + held.lease + random.below(held.lease / 4),
    }
}
