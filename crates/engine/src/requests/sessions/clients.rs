//! Remembers each client's address, name and application until its last grant has ended, memory
//! permitting. Only the addresses are replicated and persisted.
//!
//! The lock table does not count grants per session, because that would slow down every request.
//! Instead, each new session advances an incremental search through the table by a few steps. A
//! disconnected client is forgotten once its session index has been reused, and a complete search
//! has not found it.

use crate::limits::CLIENT_SEARCH_STEP_COUNT;
use crate::requests::access::rights::Rights;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use ticketing_lock_core::{LockTable, SessionId};

/// A session and the address of its client, as in the log and on disk. An IPv4 address is mapped to
/// an IPv6 address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Client {
    session: [u8; 8],
    ip: [u8; 16],
    port: [u8; 2],
}

impl Client {
    pub(crate) const SIZE_BYTES: usize = size_of::<Self>();

    pub(crate) fn new(session: SessionId, address: SocketAddr) -> Self {
        let ip = match address.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        let session = session.get().to_be_bytes();
        let port = address.port().to_be_bytes();
        Self { session, ip: ip.octets(), port }
    }

    /// Reads a client from the beginning of `bytes`. `None` if `bytes` is too short.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (&session, rest) = bytes.split_first_chunk()?;
        let (&ip, rest) = rest.split_first_chunk()?;
        Some(Self { session, ip, port: *rest.first_chunk()? })
    }

    pub(crate) fn encode(self, out: &mut impl bytes::BufMut) {
        out.put_slice(&self.session);
        out.put_slice(&self.ip);
        out.put_slice(&self.port);
    }

    const fn session(self) -> SessionId {
        SessionId::from_u64(u64::from_be_bytes(self.session))
    }

    pub(crate) fn address(self) -> SocketAddr {
        SocketAddr::new(Ipv6Addr::from(self.ip).to_canonical(), u16::from_be_bytes(self.port))
    }
}

/// What operators are told about a client. A field is `None` if this server does not know it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientInfo {
    /// The remote address of the client's connection.
    pub address: Option<SocketAddr>,
    /// The name that the client has sent. It is not verified, and may contain any character.
    pub name: Option<Arc<str>>,
    /// The rights of the client's token. `None` if they are unrestricted or unknown.
    pub rights: Option<Arc<Rights>>,
}

impl ClientInfo {
    /// The name of the client's application in the rights file.
    pub fn application(&self) -> Option<&str> {
        self.rights.as_deref().map(Rights::name)
    }
}

/// What is remembered about the client of one session.
#[derive(Clone, Debug)]
struct Entry {
    client: Client,
    name: Option<Arc<str>>,
    /// Only set when the session closes. Until then its rights can change, so they are read from
    /// its login.
    rights: Option<Arc<Rights>>,
    /// The client that last renewed a long hold of this session. `None` until another session
    /// renews one. This is a copy, because the renewing session may hold no locks itself, and would
    /// then be forgotten after it ends.
    renewer: Option<Box<ClientInfo>>,
}

impl Entry {
    const fn new(client: Client) -> Self {
        Self { client, name: None, rights: None, renewer: None }
    }
}

/// Maps the sessions in a lock table to their clients, including clients that have disconnected.
#[derive(Clone, Debug, Default)]
pub struct Clients {
    /// The most recent session for each session index. Only these sessions can get new grants.
    last: Vec<Option<Entry>>,
    /// Older sessions that the current search has found in the lock table, or that were added since
    /// it began.
    kept: BTreeMap<SessionId, Entry>,
    /// Older sessions that the current search has not found yet. They are dropped when it ends.
    sought: BTreeMap<SessionId, Entry>,
    /// The position in the lock table at which the search continues.
    place: u32,
}

impl Clients {
    /// Adds a new session, and advances the search for older sessions that still hold locks.
    pub(crate) fn add(&mut self, client: Client, table: &LockTable) {
        self.insert(client);
        if !self.sought.is_empty() {
            let found = |session| self.kept.extend(self.sought.remove_entry(&session));
            if let Some(place) = table.visit_sessions(self.place, CLIENT_SEARCH_STEP_COUNT, found) {
                self.place = place;
                return;
            }
        }
        self.sought = std::mem::take(&mut self.kept);
        self.reset_search();
    }

    /// Forgets the previous session with the same index as `session`, even if it still holds a
    /// lock.
    pub(crate) fn forget_predecessor(&mut self, session: SessionId) {
        self.last.get_mut(session.index() as usize).and_then(Option::take);
    }

    /// Restarts the search for older sessions that still hold locks. Must be called whenever the
    /// lock table has moved its requests in memory.
    pub(crate) const fn reset_search(&mut self) {
        self.place = 0;
    }

    pub(crate) fn get(&self, session: SessionId) -> Option<Client> {
        self.entry(session).map(|entry| entry.client)
    }

    /// Looks up a session's client. Its `rights` are only filled in once the session has closed.
    pub(crate) fn info(&self, session: SessionId) -> Option<ClientInfo> {
        let Entry { client, name, rights, .. } = self.entry(session)?;
        let address = Some(client.address());
        Some(ClientInfo { address, name: name.clone(), rights: rights.clone() })
    }

    /// The client that last renewed a long hold of `session`. `None` if no other session has ever
    /// renewed one.
    pub(crate) fn renewer(&self, session: SessionId) -> Option<&ClientInfo> {
        self.entry(session)?.renewer.as_deref()
    }

    /// Sets the client's name unless it already has one, so that repeated name frames cannot make
    /// the server allocate.
    pub(crate) fn set_name(&mut self, session: SessionId, name: &str) {
        if let Some(entry) = self.entry_mut(session) {
            entry.name.get_or_insert_with(|| name.into());
        }
    }

    /// Saves the rights of a session that is closing.
    pub(crate) fn keep_rights(&mut self, session: SessionId, rights: Option<Arc<Rights>>) {
        if let Some(entry) = self.entry_mut(session) {
            entry.rights = rights;
        }
    }

    /// Records who has renewed a long hold of `holder`, which may have been a client of another
    /// node. Only the first call for a holder allocates.
    pub(crate) fn set_renewer(&mut self, holder: Client, renewer: ClientInfo) {
        match self.entry_mut(holder.session()) {
            Some(entry) => **entry.renewer.get_or_insert_default() = renewer,
            None => {
                let entry = Entry { renewer: Some(Box::new(renewer)), ..Entry::new(holder) };
                self.kept.insert(holder.session(), entry);
            }
        }
    }

    /// Encodes the session and address of every client. The most recent session of each index comes
    /// after the older ones, which is how [`Self::decode`] recognises it.
    pub fn encode(&self) -> Vec<u8> {
        let earlier = self.sought.values().chain(self.kept.values());
        let mut bytes = Vec::new();
        earlier.chain(self.last.iter().flatten()).for_each(|entry| entry.client.encode(&mut bytes));
        bytes
    }

    /// Decodes the output of [`Self::encode`]. Never fails: an incomplete last record is ignored.
    pub fn decode(bytes: &[u8]) -> Self {
        let mut clients = Self::default();
        let all = bytes.chunks(Client::SIZE_BYTES).filter_map(Client::decode);
        all.for_each(|client| clients.insert(client));
        clients
    }

    fn insert(&mut self, client: Client) {
        let index = client.session().index() as usize;
        if self.last.len() <= index {
            self.last.resize(index + 1, None);
        }
        let before = self.last[index].replace(Entry::new(client));
        if let Some(before) = before.filter(|before| before.client != client) {
            self.kept.insert(before.client.session(), before);
        }
    }

    fn entry(&self, session: SessionId) -> Option<&Entry> {
        let last = self.last.get(session.index() as usize).and_then(Option::as_ref);
        let earlier = || self.kept.get(&session).or_else(|| self.sought.get(&session));
        last.filter(|last| last.client.session() == session).or_else(earlier)
    }

    fn entry_mut(&mut self, session: SessionId) -> Option<&mut Entry> {
        let last = self.last.get_mut(session.index() as usize).and_then(Option::as_mut);
        last.filter(|last| last.client.session() == session)
            .or_else(|| self.kept.get_mut(&session).or_else(|| self.sought.get_mut(&session)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketing_lock_core::{Command, Instant, Owner, TableLimits};

    const NOW: Instant = Instant::from_nanos(0);

    /// Each client takes the index of the one before.
    fn client(number: u32) -> Client {
        Client::new(SessionId::new(0, number.into()), (number.to_be_bytes(), 80).into())
    }

    struct Rig {
        table: LockTable,
        clients: Clients,
    }

    impl Rig {
        fn new() -> Self {
            let limits = TableLimits { key_count_max: u32::MAX, waiters_per_key_max: 1 };
            Self { table: LockTable::new([1; 16], limits), clients: Clients::default() }
        }

        fn connect(&mut self, numbers: impl Iterator<Item = u32>) {
            numbers.for_each(|number| self.clients.add(client(number), &self.table));
        }

        fn connect_and_hold(&mut self, numbers: impl Iterator<Item = u32>) {
            for number in numbers {
                self.connect([number].into_iter());
                let owner = Owner { session: client(number).session(), request_id: 1 };
                let keys: &[&[u8]] = &[&number.to_be_bytes()];
                let acquire =
                    Command::Acquire { owner, wait_seconds: 0, lease_seconds: 9, keys, since: 0 };
                self.table.apply(acquire, NOW, &mut drop);
            }
        }

        fn release(&mut self, numbers: impl Iterator<Item = u32>) {
            for number in numbers {
                let owner = Owner { session: client(number).session(), request_id: 1 };
                self.table.apply(Command::Withdraw { owner, target: owner }, NOW, &mut drop);
            }
        }

        fn knows(&self, number: u32) -> bool {
            self.clients.get(client(number).session()) == Some(client(number))
        }

        fn count(&self) -> usize {
            self.clients.encode().len() / Client::SIZE_BYTES
        }
    }

    #[test]
    fn a_client_is_known_until_its_last_grant_ends_however_many_others_come() {
        let mut rig = Rig::new();
        rig.connect_and_hold(0..20_000);
        rig.connect(20_000..40_000);
        assert!((0..20_000).all(|number| rig.knows(number)));
        assert!(rig.count() < 21_000, "{}", rig.count());

        rig.release(1..20_000);
        rig.connect(40_000..41_000);
        assert!(rig.knows(0) && rig.knows(40_999));
        assert!(!(1..40_000).any(|number| rig.knows(number)));
    }

    #[test]
    fn a_search_misses_no_holder_that_has_moved() {
        let mut rig = Rig::new();
        rig.connect_and_hold(0..10_000);
        rig.release(0..9_999);
        while rig.clients.place == 0 || rig.clients.kept.contains_key(&client(9_999).session()) {
            rig.connect([10_000 + rig.clients.place].into_iter());
        }
        rig.table.shrink();
        rig.clients.reset_search();
        rig.connect(30_000..30_010);
        assert!(rig.knows(9_999));
    }

    #[test]
    fn a_copy_keeps_sessions_that_hold_nothing_yet() {
        let mut rig = Rig::new();
        rig.connect_and_hold(0..3);
        let idle = Client::new(SessionId::new(7, 1), ([9; 16], 1).into());
        rig.clients.add(idle, &rig.table);
        rig.clients = Clients::decode(&rig.clients.encode());
        rig.connect(3..100);
        assert!((0..3).all(|number| rig.knows(number)));
        assert_eq!(rig.clients.get(idle.session()), Some(idle));
    }

    #[test]
    fn addresses_of_both_families_come_back() {
        for address in ["192.0.2.1:5000", "[2001:db8::1]:65535"] {
            let client = Client::new(SessionId::new(1, 2), address.parse().expect("valid"));
            assert_eq!(client.address().to_string(), address);
        }
    }
}
