//! Free loopback addresses for test servers that must know their address before they listen, or
//! that listen on the same address more than once.
//!
//! Letting the system choose a port and closing it again is not enough. The system may assign the
//! port to another server or to an outgoing connection in the meantime.
//!
//! A port that is free now may also belong to a test in another process, whose server is down for a
//! moment. So processes claim blocks of ports. The claim is a UDP socket on the block's first port,
//! which the system gives to one process and takes back when that ends.

use socket2::{Domain, Socket, Type};
use std::collections::{HashSet, VecDeque};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::sync::{LazyLock, Mutex, PoisonError};

/// Below the ephemeral ports of Linux (from 32768) and of macOS and Windows (from 49152).
const PORTS: Range<u16> = 10_240..32_768;
const BLOCK_PORT_COUNT: u16 = 128;
const BLOCK_COUNT: u16 = (PORTS.end - PORTS.start) / BLOCK_PORT_COUNT;
/// A process that needs more blocks gives up its oldest one.
const CLAIM_COUNT_MAX: usize = 32;

/// Returns an address at `host` that no server has just used, and that no other process gets. This
/// process gets the same address again only after all other ones.
///
/// # Errors
/// Fails with [`ErrorKind::AddrNotAvailable`] if `host` is not an address of this machine, for
/// example without IPv6, and with [`ErrorKind::AddrInUse`] if every port is in use.
pub fn free_address(host: impl Into<IpAddr>) -> io::Result<SocketAddr> {
    static OWN: LazyLock<Mutex<Ports>> =
        LazyLock::new(|| Mutex::new(Ports::after_block(std::process::id() as u16)));
    OWN.lock().unwrap_or_else(PoisonError::into_inner).free_address(host.into())
}

/// The ports of one process.
struct Ports {
    claims: VecDeque<UdpSocket>,
    /// The newest block, and the ports that are left of it.
    block: u16,
    left: Range<u16>,
    /// The ports that had sockets when that block was claimed.
    used: HashSet<u16>,
}

impl Ports {
    fn after_block(block: u16) -> Self {
        Self {
            claims: VecDeque::new(),
            block: block % BLOCK_COUNT,
            left: 0..0,
            used: HashSet::new(),
        }
    }

    fn free_address(&mut self, host: IpAddr) -> io::Result<SocketAddr> {
        for _ in 0..=BLOCK_COUNT {
            for port in &mut self.left {
                let address = SocketAddr::new(host, port);
                if !self.used.contains(&port) && unless_in_use(try_bind(address))?.is_some() {
                    return Ok(address);
                }
            }
            self.try_next_block()?;
        }
        Err(ErrorKind::AddrInUse.into())
    }

    fn try_next_block(&mut self) -> io::Result<()> {
        self.block = (self.block + 1) % BLOCK_COUNT;
        let first = PORTS.start + self.block * BLOCK_PORT_COUNT;
        if let Some(claim) = unless_in_use(UdpSocket::bind((Ipv4Addr::LOCALHOST, first)))? {
            self.claims.push_front(claim);
            self.claims.truncate(CLAIM_COUNT_MAX);
            self.left = first..first + BLOCK_PORT_COUNT;
            self.used = used_ports();
        }
        Ok(())
    }
}

/// The local ports of Linux's TCP sockets, including those of closed connections. A server without
/// a record would wait for old leases on such a port.
fn used_ports() -> HashSet<u16> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(std::fs::read_to_string);
    let port = |line: &str| {
        let (_, digits) = line.split_whitespace().nth(1)?.split_once(':')?;
        u16::from_str_radix(digits, 16).ok()
    };
    tables.iter().flatten().flat_map(|table| table.lines().filter_map(port)).collect()
}

/// The socket does not listen. If another thread starts a process now, that has a copy of it for a
/// moment, and a listening one would keep the caller from using the address.
fn try_bind(address: SocketAddr) -> io::Result<()> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())
}

fn unless_in_use<T>(bound: io::Result<T>) -> io::Result<Option<T>> {
    match bound {
        Err(error) if error.kind() == ErrorKind::AddrInUse => Ok(None),
        other => other.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::net::TcpListener;

    const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[test]
    fn processes_that_begin_at_the_same_port_get_different_addresses() {
        let mut processes = [Ports::after_block(7), Ports::after_block(7)];
        let mut seen = BTreeSet::new();
        for turn in 0..3 * usize::from(BLOCK_PORT_COUNT) {
            let address = processes[turn % 2].free_address(HOST).expect("a free port");
            assert!(PORTS.contains(&address.port()), "{address}");
            assert!(seen.insert(address), "{address} was returned before");
            drop(TcpListener::bind(address).expect("the address is free"));
        }
    }

    #[test]
    fn an_address_in_use_is_skipped() {
        let mut ports = Ports::after_block(0);
        let taken = ports.free_address(HOST).expect("a free port");
        let _listener = TcpListener::bind(taken).expect("the address is free");
        ports.left.start = taken.port();
        assert_ne!(ports.free_address(HOST).expect("a free port"), taken);
    }

    #[test]
    fn a_host_of_another_machine_is_an_error() {
        let error = free_address(Ipv4Addr::new(192, 0, 2, 1)).expect_err("not a local address");
        assert_eq!(error.kind(), ErrorKind::AddrNotAvailable);
    }
}
