//! A connection to one node, which matches replies to requests and records them.

use super::history::{Call, History};
use crate::clock::now;
use std::io::{self, ErrorKind, Write};
use std::time::{Duration, Instant};
use ticketing_test_servers::{Client, Identity, connect, frames};
use ticketing_wire_codec::limits::{NONCE_SIZE_BYTES, TOKEN_MIN};
use ticketing_wire_codec::{ErrorCode, Reply, Token, Withdrawal};

/// Time limit for connecting. A node that exceeds it counts as unreachable.
const CONNECT_TIME_MAX: Duration = Duration::from_millis(300);
/// Time limit for a reply. It is longer than every wait that is requested.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);

/// The reply to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Granted(u64),
    Indeterminate,
    /// The node is not the leader and did nothing. It may know the leader's slot.
    Moved(Option<u8>),
    NotHeld,
    Other,
    Released,
    Renewed,
    TimedOut,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    Acquire { key: &'a str, wait: u8, lease: u8 },
    Release { key: &'a str, token: u64 },
    Renew { key: &'a str, token: u64 },
}

/// A client whose calls are part of the cluster's history.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) identity: Identity,
    pub(crate) history: History,
    pub(crate) number: usize,
}

impl Caller {
    pub(crate) fn open(&self, slot: usize) -> io::Result<Connection> {
        let history = Some((self.history.clone(), self.number));
        Connection::open(&self.identity, slot).map(|open| Connection { history, ..open })
    }
}

pub(crate) struct Connection {
    client: Client,
    nonce: [u8; NONCE_SIZE_BYTES],
    request_id: u64,
    /// The leader in the last `L`, until [`Connection::take_leader`] returns it.
    announced_leader: Option<u8>,
    /// Where the calls are recorded, and the number of the client.
    history: Option<(History, usize)>,
}

impl Connection {
    pub(crate) fn open(cluster: &Identity, slot: usize) -> io::Result<Self> {
        let login = cluster.login();
        let stream = connect(cluster.slots[slot].clients, CONNECT_TIME_MAX)?;
        stream.set_read_timeout(Some(CONNECT_TIME_MAX * 3))?;
        let nonce = login.authenticate(&stream)?.nonce;
        stream.set_read_timeout(Some(ANSWER_TIME_MAX))?;
        let client = Client::new(stream, login.rules);
        Ok(Self { client, nonce, request_id: 0, announced_leader: None, history: None })
    }

    pub(crate) fn without_history(self) -> Self {
        Self { history: None, ..self }
    }

    pub(crate) fn into_client(self) -> Client {
        self.client
    }

    /// Closes the connection. Returns the key and the token of the release that withdraws its last
    /// request.
    pub(crate) fn into_withdrawal(self) -> (String, u64) {
        (String::from_utf8_lossy(&Withdrawal::key(&self.nonce)).into_owned(), self.request_id)
    }

    pub(crate) fn set_answer_time_max(&self, time_max: Duration) -> io::Result<()> {
        self.client.stream.set_read_timeout(Some(time_max))
    }

    pub(crate) fn acquire(&mut self, key: &str, wait: u8, lease: u8) -> io::Result<Answer> {
        Ok(self.call_all(&[Request::Acquire { key, wait, lease }])?[0])
    }

    /// Sends the requests at once, and returns their answers in the same order.
    pub(crate) fn call_all(&mut self, requests: &[Request<'_>]) -> io::Result<Vec<Answer>> {
        let (sent, mut answers) = (now(), vec![None; requests.len()]);
        let result = self.exchange(requests, sent, &mut answers);
        for (request, _) in requests.iter().zip(&answers).filter(|(_, answer)| answer.is_none()) {
            self.record(*request, sent, Answer::Indeterminate);
        }
        result.map(|()| answers.into_iter().flatten().collect())
    }

    fn exchange(
        &mut self,
        requests: &[Request<'_>],
        sent: Instant,
        answers: &mut [Option<Answer>],
    ) -> io::Result<()> {
        let (first_id, mut bytes) = (self.request_id + 1, Vec::new());
        for request in requests {
            self.encode(*request, &mut bytes)?;
        }
        self.client.stream.write_all(&bytes)?;
        let mut open_count = requests.len();
        while open_count > 0 {
            let reply = self.client.receive()?;
            let index = reply.request_id().and_then(|id| id.get().checked_sub(first_id));
            match index.map(|index| index as usize) {
                Some(index) if answers.get(index) == Some(&None) => {
                    answers[index] = Some(answer(reply));
                    self.record(requests[index], sent, answer(reply));
                    open_count -= 1;
                }
                _ => self.handle_unmatched(reply)?,
            }
        }
        Ok(())
    }

    fn encode(&mut self, request: Request<'_>, bytes: &mut Vec<u8>) -> io::Result<()> {
        self.request_id += 1;
        let id = self.request_id;
        let valid = |token| Token::new(token).ok_or_else(|| invalid("token 0"));
        bytes.extend(match request {
            Request::Acquire { key, wait, lease } => frames::acquire(id, wait, lease, key),
            Request::Release { key, token } => frames::release(id, valid(token)?, key),
            Request::Renew { key, token } => frames::renewal(id, valid(token)?, key),
        });
        Ok(())
    }

    fn record(&self, request: Request<'_>, sent: Instant, answer: Answer) {
        let Some((history, client)) = &self.history else { return };
        let (outcome, key, token, lease_seconds) = match (request, answer) {
            (Request::Acquire { key, lease, .. }, Answer::Granted(token)) => {
                ("granted", key, token, lease)
            }
            // A lower token makes it a withdrawal, of an acquire that is not in the history.
            (Request::Release { key, token: token @ TOKEN_MIN.. }, answer) => match answer {
                Answer::Released => ("released", key, token, 0),
                Answer::NotHeld => ("not-held", key, token, 0),
                Answer::Indeterminate => ("maybe-released", key, token, 0),
                _ => return,
            },
            _ => return,
        };
        history.add(Call { client: *client, sent, outcome, key, token, lease_seconds });
    }

    /// Sends many acquires at once. Returns how many were granted. They are not recorded.
    pub(crate) fn acquire_all(&mut self, keys: &[String], lease: u8) -> io::Result<u64> {
        let mut bytes = Vec::new();
        for key in keys {
            self.encode(Request::Acquire { key, wait: 0, lease }, &mut bytes)?;
        }
        self.client.stream.write_all(&bytes)?;
        let (mut answered_count, mut granted_count) = (0, 0);
        while answered_count < keys.len() {
            let reply = self.client.receive()?;
            answered_count += usize::from(reply.request_id().is_some());
            granted_count += u64::from(matches!(reply, Reply::Granted { .. }));
        }
        Ok(granted_count)
    }

    /// Withdraws a request that was never sent. The leader confirms it.
    pub(crate) fn withdraw(&mut self) -> io::Result<Answer> {
        let key = Withdrawal::key(&self.nonce);
        self.release(str::from_utf8(&key).expect("digits"), TOKEN_MIN - 1)
    }

    pub(crate) fn release(&mut self, key: &str, token: u64) -> io::Result<Answer> {
        Ok(self.call_all(&[Request::Release { key, token }])?[0])
    }

    /// Returns the leader if the node has announced one since the last call. Fails if the node has
    /// closed the connection.
    ///
    /// # Errors
    /// The node has closed the connection, as far as is known; nothing was sent on it since.
    pub(crate) fn take_leader(&mut self) -> io::Result<Option<u8>> {
        self.client.stream.set_nonblocking(true)?;
        let end = loop {
            match self.client.receive().and_then(|reply| self.handle_unmatched(reply)) {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => break Ok(()),
                Err(error) => break Err(error),
            }
        };
        self.client.stream.set_nonblocking(false)?;
        end.map(|()| self.announced_leader.take())
    }

    /// Handles a reply that does not match the pending request. Only `L` is allowed.
    fn handle_unmatched(&mut self, reply: Reply) -> io::Result<()> {
        match reply {
            Reply::Leader { leader } => {
                self.announced_leader = leader.map(|slot| slot.get());
                Ok(())
            }
            _ => Err(invalid("a reply that matches no request")),
        }
    }
}

fn answer(reply: Reply) -> Answer {
    match reply {
        Reply::Granted { token, .. } => Answer::Granted(token.get()),
        Reply::Indeterminate { .. } => Answer::Indeterminate,
        Reply::Moved { leader, .. } => Answer::Moved(leader.map(|slot| slot.get())),
        Reply::Refused { code: ErrorCode::NoLeader | ErrorCode::NotActive, .. } => {
            Answer::Moved(None)
        }
        Reply::NotHeld { .. } => Answer::NotHeld,
        Reply::Released { .. } => Answer::Released,
        // No request here releases a set.
        Reply::ReleasedSet { .. } => Answer::Renewed,
        Reply::TimedOut { .. } => Answer::TimedOut,
        _ => Answer::Other,
    }
}

fn invalid(reason: impl ToString) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason.to_string())
}
