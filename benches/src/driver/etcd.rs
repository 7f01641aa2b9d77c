//! Driver for the lock service of etcd. Like its official clients, it has one lease per connection.

use std::collections::HashMap;
use std::io::{self, Error, Read, Write};
use std::net::{SocketAddr, TcpStream};

use prost::Message;

use super::grpc::{Headers, PREFACE, Received, call, receive};
use super::{Driver, Event, Fault, LEADS_TIME_MAX, LEASE_SECONDS, Pending};

const LEASE_GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
const STATUS: &str = "/etcdserverpb.Maintenance/Status";
const LOCK: &str = "/v3lockpb.Lock/Lock";
const UNLOCK: &str = "/v3lockpb.Lock/Unlock";

#[derive(Message)]
struct LeaseGrantRequest {
    #[prost(int64, tag = "1")]
    seconds: i64,
}

#[derive(Message)]
struct LeaseGrantResponse {
    #[prost(int64, tag = "2")]
    lease: i64,
}

#[derive(Message)]
struct LockRequest {
    #[prost(bytes = "vec", tag = "1")]
    name: Vec<u8>,
    #[prost(int64, tag = "2")]
    lease: i64,
}

#[derive(Message)]
struct LockResponse {
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
}

#[derive(Message)]
struct UnlockRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
}

#[derive(Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member: u64,
}

#[derive(Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

/// HTTP/2 streams that a client opens have odd numbers.
const STREAM_STEP: u32 = 2;

/// Driver for etcd 3.4 and later.
#[derive(Debug)]
pub(crate) struct EtcdDriver {
    lease_seconds: u8,
}

impl EtcdDriver {
    pub(crate) fn new() -> Self {
        Self { lease_seconds: LEASE_SECONDS }
    }

    pub(crate) fn with_lease(self, lease_seconds: u8) -> Self {
        Self { lease_seconds }
    }

    /// Whether the node is the leader.
    pub(crate) fn leads(address: SocketAddr) -> io::Result<bool> {
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(LEADS_TIME_MAX))?;
        let status = StatusResponse::decode(&*first_answer(&mut stream, STATUS, &[])?)?;
        Ok(status.header.is_some_and(|header| header.member == status.leader))
    }
}

impl Default for EtcdDriver {
    fn default() -> Self {
        Self::new()
    }
}

/// The lease and the pending calls of a connection.
#[derive(Debug)]
pub(crate) struct Session {
    lease: i64,
    next_stream: u32,
    calls: HashMap<u32, Call>,
}

#[derive(Debug)]
struct Call {
    lane: usize,
    pending: Pending,
    /// Whether the reply has arrived. A failed call ends without one.
    answered: bool,
}

/// The prepared requests of a lane. A grant sets the unlock request.
#[derive(Debug)]
pub(crate) struct Lane {
    lock: Vec<u8>,
    unlock: Vec<u8>,
}

/// Offset of the name in a lock request, after its tag and length.
const NAME_AT: usize = 2;

impl Driver for EtcdDriver {
    type Session = Session;
    type Lane = Lane;

    fn greet(&self, stream: &mut (impl Read + Write), depth: usize) -> io::Result<Session> {
        let request = LeaseGrantRequest { seconds: self.lease_seconds.into() }.encode_to_vec();
        let granted = first_answer(stream, LEASE_GRANT, &request)?;
        let LeaseGrantResponse { lease } = LeaseGrantResponse::decode(&*granted)?;
        let calls = HashMap::with_capacity(depth);
        Ok(Session { lease, next_stream: 1 + STREAM_STEP, calls })
    }

    fn lane(&self, session: &Session, key: &[u8]) -> Lane {
        let lock = LockRequest { name: key.to_owned(), lease: session.lease }.encode_to_vec();
        Lane { lock, unlock: Vec::new() }
    }

    fn rekey(&self, lane: &mut Lane, key: &[u8]) {
        lane.lock[NAME_AT..NAME_AT + key.len()].copy_from_slice(key);
    }

    fn acquire(&self, session: &mut Session, index: usize, lane: &mut Lane, output: &mut Vec<u8>) {
        session.call(index, Pending::Acquire, LOCK, &lane.lock, output);
    }

    fn release(&self, session: &mut Session, index: usize, lane: &mut Lane, output: &mut Vec<u8>) {
        session.call(index, Pending::Release, UNLOCK, &lane.unlock, output);
    }

    fn event(
        &self,
        session: &mut Session,
        lanes: &mut [Lane],
        bytes: &[u8],
        output: &mut Vec<u8>,
    ) -> Result<Option<(Event, usize)>, Fault> {
        let Some((received, size)) = receive(bytes, output)? else { return Ok(None) };
        let event = match received {
            Received::Message(stream, message) => {
                session.answered(stream, message, lanes)?;
                Event::Housekeeping
            }
            Received::End(stream) => session.ended(stream)?,
            Received::Nothing => Event::Housekeeping,
        };
        Ok(Some((event, size)))
    }
}

impl Session {
    fn call(
        &mut self,
        lane: usize,
        pending: Pending,
        path: &str,
        message: &[u8],
        output: &mut Vec<u8>,
    ) {
        let stream = self.next_stream;
        self.next_stream += STREAM_STEP;
        self.calls.insert(stream, Call { lane, pending, answered: false });
        call(Headers::Later, stream, path, message, output);
    }

    fn answered(&mut self, stream: u32, message: &[u8], lanes: &mut [Lane]) -> Result<(), Fault> {
        let call = self.calls.get_mut(&stream);
        let call = call.ok_or_else(|| Fault(format!("message on unknown stream {stream}")))?;
        call.answered = true;
        if call.pending == Pending::Acquire {
            let LockResponse { key } = LockResponse::decode(message)
                .map_err(|_| Fault::unexpected("a lock's key", message))?;
            lanes[call.lane].unlock = UnlockRequest { key }.encode_to_vec();
        }
        Ok(())
    }

    fn ended(&mut self, stream: u32) -> Result<Event, Fault> {
        match self.calls.remove(&stream) {
            Some(Call { lane, pending: Pending::Acquire, answered: true }) => {
                Ok(Event::Granted { lane })
            }
            Some(Call { lane, pending: Pending::Release, answered: true }) => {
                Ok(Event::Released { lane })
            }
            Some(call) => Err(Fault(format!("{:?} failed", call.pending))),
            // The end of the call that granted the lease.
            None if stream == 1 => Ok(Event::Housekeeping),
            None => Err(Fault(format!("end of unknown stream {stream}"))),
        }
    }
}

/// Makes the first call on a connection. Reads one frame at a time, so that it does not read beyond
/// the reply.
fn first_answer(
    stream: &mut (impl Read + Write),
    path: &str,
    request: &[u8],
) -> io::Result<Vec<u8>> {
    let mut output = PREFACE.to_vec();
    call(Headers::First, 1, path, request, &mut output);
    stream.write_all(&output)?;
    loop {
        let mut frame = vec![0; 9];
        stream.read_exact(&mut frame)?;
        let body_size = u32::from_be_bytes([0, frame[0], frame[1], frame[2]]) as usize;
        frame.resize(9 + body_size, 0);
        stream.read_exact(&mut frame[9..])?;
        output.clear();
        let received =
            receive(&frame, &mut output).map_err(|fault| Error::other(fault.to_string()))?;
        stream.write_all(&output)?;
        match received {
            Some((Received::Message(1, message), _)) => return Ok(message.to_owned()),
            Some((Received::End(1), _)) => return Err(Error::other(format!("{path} failed"))),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, flags: u8, stream: u8, body: &[u8]) -> Vec<u8> {
        let mut frame = vec![0, 0, body.len() as u8, kind, flags, 0, 0, 0, stream];
        frame.extend_from_slice(body);
        frame
    }

    #[test]
    fn a_lock_is_acquired_and_released() {
        let driver = EtcdDriver::new();
        let mut session = Session { lease: 77, next_stream: 3, calls: HashMap::new() };
        let mut lanes = vec![driver.lane(&session, b"abc")];
        driver.rekey(&mut lanes[0], b"xyz");
        let mut output = Vec::new();
        driver.acquire(&mut session, 0, &mut lanes[0], &mut output);
        assert!(output.ends_with(b"\x0a\x03xyz\x10\x4d"));
        let event = |session: &mut Session, lanes: &mut [Lane], frame: &[u8]| {
            driver.event(session, lanes, frame, &mut Vec::new()).map(|event| event.expect("whole"))
        };
        let answer = frame(0, 0, 3, b"\0\0\0\0\x08\x12\x06xyz/4d");
        assert_eq!(event(&mut session, &mut lanes, &answer), Ok((Event::Housekeeping, 22)));
        let end = frame(1, 5, 3, b"\x88");
        assert_eq!(event(&mut session, &mut lanes, &end), Ok((Event::Granted { lane: 0 }, 10)));
        output.clear();
        driver.release(&mut session, 0, &mut lanes[0], &mut output);
        assert!(output.ends_with(b"\x0a\x06xyz/4d"));
        let end = frame(1, 5, 5, b"\x88");
        assert!(event(&mut session, &mut lanes, &end).is_err(), "no message: the call failed");
    }
}
