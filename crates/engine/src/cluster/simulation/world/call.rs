//! One call of a simulated client. Its acquire may be sent several times.

use crate::cluster::simulation::checks::invariants::KEY_COUNT;
use crate::requests::command::nonce;
use ticketing_lock_core::Owner;
use ticketing_test_models::network::Random;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{
    QueueHint, RequestId, Token, Withdrawal, encode_acquire, encode_acquire_set, encode_release,
};

/// Longest requested wait, in seconds.
const WAIT_SECONDS_MAX: u64 = 3;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    /// One bit per key.
    pub(crate) keys: u8,
    /// When it was first sent, and when its wait ends, in microseconds.
    pub(crate) first: u64,
    pub(crate) until: u64,
}

impl Call {
    pub(crate) fn choose(now: u64, stretch: u64, random: &mut Random) -> Self {
        let mut keys = 1 << random.below(KEY_COUNT);
        if random.one_in(4) {
            keys |= 1 << random.below(KEY_COUNT);
        }
        let wait_seconds = random.below(WAIT_SECONDS_MAX + 1) * stretch;
        Self { keys, first: now, until: now + wait_seconds * 1_000_000 }
    }

    pub(crate) const fn wait_seconds(self, now: u64) -> u64 {
        (self.until - now).div_ceil(1_000_000)
    }

    pub(crate) fn acquire(self, id: u64, lease_seconds: u64, now: u64) -> Vec<u8> {
        let (mut buffer, id) = ([0; REQUEST_SIZE_BYTES_MAX], RequestId::new(id).expect("from 1"));
        let (wait, lease) = (self.wait_seconds(now) as u8, lease_seconds as u8);
        let frame = match &names(self.keys)[..] {
            [name] => encode_acquire(&mut buffer, id, wait, lease, name),
            all => encode_acquire_set(&mut buffer, id, wait, lease, all.iter().map(Vec::as_slice)),
        };
        frame.expect("valid").to_vec()
    }
}

/// A queue position hint, with times of the simulation. The clocks of clients are 1 µs ahead, and
/// so never 0.
pub(crate) fn hint(id: u64, first: u64, now: u64) -> Vec<u8> {
    let request_id = RequestId::new(id).expect("from 1");
    let first_microseconds = (first + 1).try_into().expect("not 0");
    QueueHint { request_id, first_microseconds, now_microseconds: now + 1 }.encode().to_vec()
}

/// The names of the keys, in ascending order as a key set requires.
pub(crate) fn names(keys: u8) -> Vec<Vec<u8>> {
    let is_in = |key: &u64| keys & 1 << key != 0;
    (0..KEY_COUNT).filter(is_in).map(|key| format!("key-{key}").into_bytes()).collect()
}

pub(crate) fn describe_keys(keys: u8) -> String {
    String::from_utf8(names(keys).join(&b'+')).expect("ASCII")
}

pub(crate) fn describe_request(request: Owner) -> String {
    format!("session {} request {}", request.session.get(), request.request_id)
}

pub(crate) fn withdrawal_frame(id: u64, request: Owner) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    let token = Token::new(request.request_id).expect("from 1");
    let key = Withdrawal::key(&nonce(request.session, 0));
    let id = RequestId::new(id).expect("from 1");
    encode_release(&mut buffer, id, token, &key).expect("valid").to_vec()
}
