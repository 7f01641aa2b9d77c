//! Driver for Ticketing and the echo server.

use std::io::{self, Error, Read, Write};
use std::net::SocketAddr;

use ticketing_test_servers::Login;
use ticketing_wire_codec::limits::{
    ACQUIRE_FIXED_SIZE_BYTES, FINGERPRINT_SIZE_BYTES, HEAD_SIZE_BYTES, NONCE_SIZE_BYTES,
    RELEASE_FIXED_SIZE_BYTES, REPLY_SIZE_BYTES_MAX, REQUEST_SIZE_BYTES_MAX,
};
use ticketing_wire_codec::{
    Reply, RequestId, Step, Token, Withdrawal, decode_reply, encode_acquire, encode_release,
};

use super::{Driver, Event, Fault, LEASE_SECONDS, Receipts, WAIT_SECONDS};

const ID_AT: usize = HEAD_SIZE_BYTES;
const TOKEN_AT: usize = HEAD_SIZE_BYTES + 8;

/// Driver for a single server or the leader of a cluster.
#[derive(Debug)]
pub(crate) struct TicketingDriver {
    login: Login,
    wait_seconds: u8,
    lease_seconds: u8,
}

impl TicketingDriver {
    /// Creates a driver without a client token.
    pub(crate) fn new() -> Self {
        Self {
            login: Login::single(None),
            wait_seconds: WAIT_SECONDS,
            lease_seconds: LEASE_SECONDS,
        }
    }

    pub(crate) fn with_lease(self, lease_seconds: u8) -> Self {
        Self { lease_seconds, ..self }
    }

    /// Returns a driver for a node of a cluster.
    pub(crate) fn in_cluster(
        self,
        fingerprint: [u8; FINGERPRINT_SIZE_BYTES],
        voter_count: u8,
    ) -> Self {
        Self { login: self.login.in_cluster(fingerprint, voter_count), ..self }
    }

    pub(crate) fn with_token(mut self, token: Option<&str>) -> Self {
        if token.is_some() {
            self.login.token = Login::single(token).token;
        }
        self
    }

    fn reply(&self, bytes: &[u8]) -> Result<Step<Reply>, String> {
        let step = decode_reply(bytes, self.login.rules);
        step.map_err(|fault| format!("invalid reply: {fault:?}"))
    }
}

impl Default for TicketingDriver {
    fn default() -> Self {
        Self::new()
    }
}

/// The request ids of a connection. The low bits are the lane.
#[derive(Debug)]
pub(crate) struct Session {
    nonce: [u8; NONCE_SIZE_BYTES],
    lane_bits: u32,
    last_id: u64,
}

impl Session {
    /// The next id whose low bits are the lane. So lanes in their order count up as clients do.
    fn id(&mut self, lane: usize) -> [u8; 8] {
        let gap = (lane as u64).wrapping_sub(self.last_id + 1) & ((1 << self.lane_bits) - 1);
        self.last_id += 1 + gap;
        self.last_id.to_be_bytes()
    }
}

/// The prepared requests of a lane. Only the id and the token change.
#[derive(Debug)]
pub(crate) struct Lane {
    acquire: Vec<u8>,
    release: Vec<u8>,
}

impl Driver for TicketingDriver {
    type Session = Session;
    type Lane = Lane;

    fn greet(&self, stream: &mut (impl Read + Write), depth: usize) -> io::Result<Session> {
        let nonce = self.login.authenticate(stream)?.nonce;
        let lane_bits = depth.next_power_of_two().trailing_zeros();
        Ok(Session { nonce, lane_bits, last_id: 0 })
    }

    fn lane(&self, _: &Session, key: &[u8]) -> Lane {
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        let (id, token) = (RequestId::new(1), Token::new(1));
        let (id, token) = (id.expect("1 is not 0"), token.expect("1 is not 0"));
        let valid = "a valid request";
        let acquire = encode_acquire(&mut buffer, id, self.wait_seconds, self.lease_seconds, key);
        let acquire = acquire.expect(valid).to_vec();
        let release = encode_release(&mut buffer, id, token, key).expect(valid).to_vec();
        Lane { acquire, release }
    }

    fn rekey(&self, lane: &mut Lane, key: &[u8]) {
        lane.acquire[HEAD_SIZE_BYTES + ACQUIRE_FIXED_SIZE_BYTES..].copy_from_slice(key);
        lane.release[HEAD_SIZE_BYTES + RELEASE_FIXED_SIZE_BYTES..].copy_from_slice(key);
    }

    fn acquire(&self, session: &mut Session, index: usize, lane: &mut Lane, output: &mut Vec<u8>) {
        lane.acquire[ID_AT..ID_AT + 8].copy_from_slice(&session.id(index));
        output.extend_from_slice(&lane.acquire);
    }

    fn release(&self, session: &mut Session, index: usize, lane: &mut Lane, output: &mut Vec<u8>) {
        lane.release[ID_AT..ID_AT + 8].copy_from_slice(&session.id(index));
        output.extend_from_slice(&lane.release);
    }

    /// Withdraws the last acquire of the lost connection.
    fn recover(&self, address: SocketAddr, lost: &Session) -> io::Result<()> {
        let (mut stream, _) = self.open(address, 1)?;
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        let (id, key) = (RequestId::new(1).expect("1 is not 0"), Withdrawal::key(&lost.nonce));
        let token = Token::new(lost.last_id).expect("a request was sent");
        stream.write_all(encode_release(&mut buffer, id, token, &key).expect("a valid request"))?;
        let mut reply = [0; REPLY_SIZE_BYTES_MAX];
        let size = stream.read(&mut reply)?;
        match self.reply(&reply[..size]) {
            Ok(Step::Complete { value: Reply::Released { .. }, .. }) => Ok(()),
            other => Err(Error::other(format!("unexpected reply to a withdrawal: {other:?}"))),
        }
    }

    fn event(
        &self,
        session: &mut Session,
        lanes: &mut [Lane],
        bytes: &[u8],
        _: &mut Vec<u8>,
    ) -> Result<Option<(Event, usize)>, Fault> {
        let step = self.reply(bytes).map_err(Fault)?;
        let Step::Complete { value: reply, size } = step else { return Ok(None) };
        let lane_mask = (1 << session.lane_bits) - 1;
        let lane_of = |id: RequestId| (id.get() & lane_mask) as usize;
        let event = match reply {
            Reply::Granted { request_id, token } => {
                let lane = lane_of(request_id);
                let frame = lanes.get_mut(lane);
                let frame = frame.ok_or_else(|| Fault("reply with an unknown id".into()))?;
                Self::set_receipt(frame, token.get());
                Event::Granted { lane }
            }
            Reply::Released { request_id } => Event::Released { lane: lane_of(request_id) },
            // If another node has become the leader, the next reply says so.
            Reply::Leader { .. } => Event::Housekeeping,
            other => return Err(Fault(format!("unexpected reply: {other:?}"))),
        };
        Ok(Some((event, size)))
    }
}

impl Receipts for TicketingDriver {
    fn receipt(lane: &Lane) -> u64 {
        u64::from_be_bytes(*lane.release[TOKEN_AT..].first_chunk().expect("a release has a token"))
    }

    fn set_receipt(lane: &mut Lane, receipt: u64) {
        lane.release[TOKEN_AT..TOKEN_AT + 8].copy_from_slice(&receipt.to_be_bytes());
    }
}

#[cfg(test)]
mod tests {
    use ticketing_wire_codec::{Operation, decode_request};

    use super::*;

    #[test]
    fn request_ids_contain_the_lane_and_increase() {
        let mut session = Session { nonce: [0; 16], lane_bits: 4, last_id: 0 };
        let ids = [0, 1, 2, 2, 15, 0].map(|lane| u64::from_be_bytes(session.id(lane)));
        assert_eq!(ids, [16, 17, 18, 34, 47, 48]);
    }

    #[test]
    fn a_grant_sets_the_token_of_the_release() {
        let driver = TicketingDriver::new();
        let mut session = Session { nonce: [0; 16], lane_bits: 1, last_id: 0 };
        let mut lanes = vec![driver.lane(&session, b"one"), driver.lane(&session, b"two")];
        driver.rekey(&mut lanes[1], b"six");
        let mut output = Vec::new();
        driver.acquire(&mut session, 1, &mut lanes[1], &mut output);
        let Ok(Step::Complete { value, .. }) = decode_request(&output) else { panic!("a frame") };
        let token = Token::new(99).expect("not 0");
        let reply = Reply::Granted { request_id: value.request_id, token }.encode();
        let event = driver.event(&mut session, &mut lanes, reply.as_bytes(), &mut Vec::new());
        assert_eq!(event, Ok(Some((Event::Granted { lane: 1 }, 19))));
        output.clear();
        driver.release(&mut session, 1, &mut lanes[1], &mut output);
        let Ok(Step::Complete { value, .. }) = decode_request(&output) else { panic!("a frame") };
        let keys = ticketing_wire_codec::Keys::One(b"six");
        assert_eq!(value.operation, Ok(Operation::Release { token, keys }));
    }

    #[test]
    fn an_unexpected_reply_is_a_fault() {
        let driver = TicketingDriver::new();
        let mut session = Session { nonce: [0; 16], lane_bits: 0, last_id: 0 };
        let mut lanes = vec![driver.lane(&session, b"one")];
        let request_id = RequestId::new(1).expect("not 0");
        let reply = Reply::Busy { request_id }.encode();
        let fault = driver.event(&mut session, &mut lanes, reply.as_bytes(), &mut Vec::new());
        assert!(fault.expect_err("busy").0.contains("Busy"));
    }
}
