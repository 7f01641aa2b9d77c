//! The mock server of one case: it records what arrives, and answers when it's told to.

use super::history::{Answer, Exchange, History};
use super::message::{Ask, Reply};
use super::network::{Event, Kind};
use crate::clock;
use crate::failure::hex;
use crate::mock::frame::Request;
use std::ops::RangeInclusive;
use tokio::sync::mpsc::UnboundedSender;

const KEY_SIZE_BYTES: RangeInclusive<usize> = 1..=128;
const LEASE_SECONDS: RangeInclusive<u8> = 1..=250;
/// Fencing tokens are never below 2^40.
const FIRST_TOKEN: u64 = (1 << 41) + 1;
/// Leaves a token's last two bytes as a case has chosen them.
const TOKEN_STEP: u64 = 1 << 16;

pub(super) const BAD_KEY: Reply = Reply::Refused(1);
const BAD_LEASE: Reply = Reply::Refused(2);
const BAD_TOKEN: Reply = Reply::Refused(7);

pub(super) struct Server {
    pub(super) history: History,
    pub(super) next_token: u64,
    /// Every other slot answers `M`.
    pub(super) leader: u8,
    /// Acquires of other keys get `T`. `None` if all keys are free.
    pub(super) free_keys: Option<&'static [&'static [u8]]>,
    links: Vec<Link>,
}

struct Link {
    slot: usize,
    /// `None` once the connection is closed.
    output: Option<UnboundedSender<Vec<u8>>>,
}

impl Server {
    pub(super) fn new() -> Self {
        let history = History::default();
        Self { history, next_token: FIRST_TOKEN, leader: 0, free_keys: None, links: Vec::new() }
    }

    pub(super) fn record(&mut self, Event { nonce, at, kind }: Event) {
        let known = self.history.nonces.iter().position(|it| *it == nonce);
        let conn = known.unwrap_or(self.links.len());

        let text = match kind {
            Kind::Connected { slot, output } => {
                self.links.push(Link { slot, output: Some(output) });
                self.history.nonces.push(nonce);
                format!("connects to address {slot}, nonce={}", hex(&nonce))
            }
            Kind::TlsBegun => {
                self.history.has_begun_tls = true;
                "begins TLS".into()
            }
            Kind::Proof { is_valid: true, has_tls } => {
                self.history.proofs.push(has_tls);
                "sends its proof".into()
            }
            Kind::Proof { .. } => "sends a wrong proof, which the server refuses".into(),
            Kind::Frame(bytes) => {
                let request = Request { conn, slot: self.links[conn].slot, bytes, at, hint: None };
                self.receive(&request)
            }
            Kind::Closed(error) => match (self.links[conn].output.take(), error) {
                (None, _) => return,
                (_, None) => "closes the connection".into(),
                (_, Some(error)) => format!("closes the connection ({error})"),
            },
        };

        self.history.log(at, &format!("client #{conn}"), &text);
    }

    /// Records a request, and describes it.
    fn receive(&mut self, request: &Request) -> String {
        let Request { conn, at, .. } = *request;
        let Some(ask) = Ask::decode(request, &self.history.nonces[conn]) else {
            self.cut(conn);
            return format!("sends a malformed frame: {}", hex(&request.bytes));
        };

        let text = format!("id={} {ask}", request.id());
        self.history.exchanges.push(Exchange { conn, id: request.id(), ask, at, answer: None });
        text
    }

    /// Returns the unanswered requests of this kind whose connections are open.
    pub(super) fn pending(&self, is_chosen: impl Fn(&Ask) -> bool) -> Vec<usize> {
        let exchanges = &self.history.exchanges;
        let is_pending =
            |it: &Exchange| it.answer.is_none() && self.links[it.conn].output.is_some();

        (0..exchanges.len())
            .filter(|index| is_pending(&exchanges[*index]) && is_chosen(&exchanges[*index].ask))
            .collect()
    }

    /// Whether any connection has ended.
    pub(super) fn has_closed(&self) -> bool {
        self.links.iter().any(|link| link.output.is_none())
    }

    pub(super) fn conn_of(&self, request: usize) -> usize {
        self.history.exchanges[request].conn
    }

    pub(super) const fn new_token(&mut self) -> u64 {
        self.next_token += TOKEN_STEP;
        self.next_token - TOKEN_STEP
    }

    /// Records the answer to a request, and returns its bytes.
    pub(super) fn decide(&mut self, request: usize, reply: Reply) -> Vec<u8> {
        let Exchange { conn, id, .. } = self.history.exchanges[request];
        let answer = Answer { reply, at: clock::now(), order: self.history.line_count() };

        self.history.exchanges[request].answer = Some(answer);
        self.log(conn, &format!("id={id} {reply}"));
        reply.encode(id)
    }

    pub(super) fn answer(&mut self, request: usize, reply: Reply) {
        let bytes = self.decide(request, reply);
        self.write(self.conn_of(request), bytes);
    }

    /// Grants an acquire, and returns the token.
    pub(super) fn grant(&mut self, request: usize) -> u64 {
        let token = self.new_token();
        self.answer(request, Reply::Granted(token));
        token
    }

    /// Sends a grant with an id for which the client doesn't wait.
    pub(super) fn grant_stray(&mut self, conn: usize, id: u64) {
        let token = self.new_token();

        self.history.stray_tokens.push(token);
        self.send_stray(conn, id, Reply::Granted(token));
    }

    pub(super) fn send_stray(&mut self, conn: usize, id: u64, reply: Reply) {
        self.log(conn, &format!("id={id} {reply}"));
        self.write(conn, reply.encode(id));
    }

    /// Answers as a real server might.
    pub(super) fn answer_as_usual(&mut self, request: usize) {
        let Exchange { conn, ask, .. } = &self.history.exchanges[request];
        let is_free = |key| self.free_keys.is_none_or(|keys| keys.contains(&key));

        let reply = match ask {
            Ask::Other(_) => BAD_KEY,
            Ask::Release { token: 0, .. } => BAD_TOKEN,
            Ask::Acquire { key, .. } if !KEY_SIZE_BYTES.contains(&key.len()) => BAD_KEY,
            Ask::Acquire { lease, .. } if !LEASE_SECONDS.contains(lease) => BAD_LEASE,
            _ if self.links[*conn].slot != usize::from(self.leader) => Reply::Moved(self.leader),
            Ask::Acquire { key, .. } if is_free(&key[..]) => Reply::Granted(self.new_token()),
            Ask::Acquire { .. } => Reply::Bare('T'),
            Ask::Release { key, .. } if !self.holds(request, key) => Reply::Bare('N'),
            Ask::Release { .. } | Ask::Probe => Reply::Bare('R'),
            Ask::Withdrawal { .. } => {
                self.withdraw(request);
                Reply::Bare('R')
            }
        };

        self.answer(request, reply);
    }

    /// Whether a release is the first request to end the key's latest grant.
    fn holds(&self, release: usize, key: &[u8]) -> bool {
        let exchanges = &self.history.exchanges;
        let latest =
            exchanges.iter().rfind(|it| it.token().is_some() && it.ask.wanted_key() == Some(key));

        latest.and_then(|grant| exchanges.iter().position(|it| self.history.ends(it, grant)))
            == Some(release)
    }

    fn withdraw(&mut self, withdrawal: usize) {
        let exchanges = &self.history.exchanges;
        let target = exchanges.iter().position(|it| self.history.ends(&exchanges[withdrawal], it));
        let Some(target) = target else { return };

        if self.conn_of(target) != self.conn_of(withdrawal) {
            self.cut(self.conn_of(target));
        } else if exchanges[target].answer.is_none() {
            self.answer(target, Reply::Bare('T'));
        }
    }

    pub(super) fn write(&self, conn: usize, bytes: Vec<u8>) {
        if let Some(output) = &self.links[conn].output {
            // The client is free to have closed the connection.
            let _ = output.send(bytes);
        }
    }

    pub(super) fn cut(&mut self, conn: usize) {
        self.log(conn, "closes the connection");
        self.links[conn].output = None;
    }

    /// Adds a line to the transcript, unless the connection is closed.
    pub(super) fn log(&mut self, conn: usize, text: &str) {
        if self.links[conn].output.is_some() {
            self.history.log(clock::now(), &format!("server #{conn}"), text);
        }
    }
}
