//! A client that asks for many keys at once and leaves them to their leases. Its requests fill
//! several entries, more log than is kept, and a table whose snapshot takes several steps.

use super::severed::NOTICE_MICROSECONDS_MAX;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::event::Event;
use crate::limits::SNAPSHOT_SLICE_NODE_COUNT;
use ticketing_lock_core::SessionId;
use ticketing_wire_codec::limits::{KEY_SIZE_BYTES_MAX, REQUEST_SIZE_BYTES_MAX, SET_KEY_COUNT_MAX};
use ticketing_wire_codec::{RequestId, encode_acquire_set};

const REQUESTS_PER_SESSION: usize = 100;
const SESSION_COUNT: usize =
    1 + SNAPSHOT_SLICE_NODE_COUNT as usize / (REQUESTS_PER_SESSION * SET_KEY_COUNT_MAX);
/// Long enough for the next faults to meet the large table.
const LEASE_SECONDS: u8 = 5;

impl Simulation {
    pub(crate) fn flood(&mut self, slot: u8) {
        // One session asks for more than small nodes can hold.
        let count = if self.conditions.key_counts_max.is_some() { 1 } else { SESSION_COUNT };
        tell!(
            self,
            Fault,
            "slot {slot} is flooded with acquires of {} other keys, lease {LEASE_SECONDS} s",
            count * REQUESTS_PER_SESSION * SET_KEY_COUNT_MAX
        );
        for _ in 0..count {
            let session = self.connect_to(slot);
            let process = self.slots[usize::from(slot)].as_mut().expect("lives");
            let incarnation = process.incarnation;
            process.severed.insert(session, None);
            self.records.in_order.push(session);
            self.severed_request(slot, incarnation, session, &requests(session));
            self.world.after(NOTICE_MICROSECONDS_MAX, Event::Notice { slot, incarnation, session });
        }
    }

    /// Starts a leadership transfer that does not reach its target. The log refuses proposals until
    /// it gives the transfer up.
    pub(crate) fn refuse_proposals(&mut self, leader: u8) {
        if let Some(target) = self.transfer_leadership(leader) {
            self.cut(leader, target);
        }
    }
}

/// Acquires of the largest size, for keys that no other request names.
fn requests(session: SessionId) -> Vec<u8> {
    let (mut bytes, mut buffer) = (Vec::new(), [0; REQUEST_SIZE_BYTES_MAX]);
    for number in 1..=REQUESTS_PER_SESSION as u64 {
        let mut keys = [[b'-'; KEY_SIZE_BYTES_MAX]; SET_KEY_COUNT_MAX];
        let name = format!("{:x}-{number}", session.get());
        for (key, letter) in keys.iter_mut().zip(b'a'..) {
            key[0] = letter;
            key[1..=name.len()].copy_from_slice(name.as_bytes());
        }
        let (id, keys) = (RequestId::new(number).expect("from 1"), keys.iter().map(|key| &key[..]));
        let frame = encode_acquire_set(&mut buffer, id, 0, LEASE_SECONDS, keys);
        bytes.extend_from_slice(frame.expect("valid"));
    }
    bytes
}
