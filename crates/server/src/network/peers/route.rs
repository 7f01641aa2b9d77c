//! Connects to a peer by host name: resolves the name, and tries its addresses concurrently.

use super::limits::{
    ADDRESS_COUNT_MAX, LOOKUP_TIME_MAX, NEXT_ADDRESS_PAUSE, PEER_CONNECT_TIME_MAX,
};
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::task::{JoinHandle, JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};

type Found = io::Result<Vec<SocketAddr>>;
/// A blocking function that resolves a `host:port`.
type Resolver = Arc<dyn Fn(&str) -> Found + Send + Sync>;

/// Resolves the configured address of one peer.
pub(super) struct Route {
    address: String,
    resolver: Resolver,
    lookup_time_max: Duration,
    /// The lookup in progress. It cannot be cancelled, so after a timeout the next attempt waits
    /// for it again. This way, a hanging resolver ties up only one thread.
    lookup: Mutex<Option<JoinHandle<Found>>>,
}

impl Route {
    pub(super) fn new(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            resolver: Arc::new(|name| Ok(name.to_socket_addrs()?.collect())),
            lookup_time_max: LOOKUP_TIME_MAX,
            lookup: Mutex::new(None),
        }
    }

    /// Returns the peer's addresses in the resolver's order.
    pub(super) async fn look_up(&self) -> Found {
        if let Ok(address) = self.address.parse() {
            return Ok(vec![address]);
        }

        let found = async {
            let mut lookup = self.lookup.lock().await;
            let resolver = Arc::clone(&self.resolver);
            let name = self.address.clone();
            let found = lookup.get_or_insert_with(|| spawn_blocking(move || resolver(&name))).await;
            *lookup = None;
            found?
        };
        timeout(self.lookup_time_max, found).await.map_err(|_| {
            let seconds = self.lookup_time_max.as_secs();
            let text = format!("the DNS lookup took more than {seconds} s; check the DNS servers");
            io::Error::new(ErrorKind::TimedOut, text)
        })?
    }
}

/// Returns the first connection that succeeds. The next address is tried after a pause, or as soon
/// as an attempt fails, so an address that drops packets does not block the others.
pub(super) async fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut untried = addresses.iter().copied().take(ADDRESS_COUNT_MAX);
    // Dropping the set closes the other connections.
    let mut attempts = JoinSet::new();
    let mut failures = Vec::new();
    loop {
        if let Some(address) = untried.next() {
            attempts.spawn(async move {
                let connected = timeout(PEER_CONNECT_TIME_MAX, TcpStream::connect(address)).await;
                (address, connected.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())))
            });
        }

        tokio::select! {
            attempt = attempts.join_next() => match attempt.transpose()? {
                Some((_, Ok(stream))) => return Ok(stream),
                Some((address, Err(error))) => failures.push((address, error)),
                None => return Err(summary(failures)),
            },
            () = sleep(NEXT_ADDRESS_PAUSE), if untried.len() > 0 => {}
        }
    }
}

fn summary(mut failures: Vec<(SocketAddr, io::Error)>) -> io::Error {
    // Sort to keep the message stable, because it is logged again whenever it changes.
    failures.sort_by_key(|(address, _)| *address);
    let named = |(address, error): &(SocketAddr, io::Error)| format!("{address}: {error}");
    match failures.len() {
        0 => io::Error::other("the DNS lookup returned no addresses"),
        1 => failures.remove(0).1,
        _ => {
            let kind = failures[0].1.kind();
            let is_common = failures.iter().all(|(_, error)| error.kind() == kind);
            let text = failures.iter().map(named).collect::<Vec<_>>().join("; ");
            io::Error::new(if is_common { kind } else { ErrorKind::Other }, text)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;
    use tokio::net::{TcpListener, TcpSocket};

    /// A port that refuses connections until it listens.
    fn port() -> (TcpSocket, SocketAddr) {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
        let address = socket.local_addr().expect("bound");
        (socket, address)
    }

    /// A port whose queue is full, so that the kernel drops further packets.
    async fn black_hole() -> ((TcpListener, TcpStream), SocketAddr) {
        let (socket, address) = port();
        let listener = socket.listen(0).expect("it listens");
        ((listener, TcpStream::connect(address).await.expect("the queue has one place")), address)
    }

    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs a full queue to drop packets")]
    async fn addresses_that_drop_packets_or_refuse_hide_no_other() {
        let ((_full, silent), (_closed, refusing)) = (black_hole().await, port());
        let (open, good) = port();
        let _listener = open.listen(8).expect("it listens");
        let addresses = [silent, refusing, good];
        let stream = timeout(PEER_CONNECT_TIME_MAX / 2, connect(&addresses)).await;
        let stream = stream.expect("before the first address has timed out").expect("connected");
        assert_eq!(stream.peer_addr().expect("connected"), good);
    }

    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs a bound port to refuse connections")]
    async fn a_failure_names_each_address_in_a_steady_order() {
        let ((_first, a), (_second, b)) = (port(), port());
        let error = connect(&[a, b]).await.expect_err("refused").to_string();
        assert!(error.contains(&format!("{a}: ")) && error.contains(&format!("{b}: ")), "{error}");
        assert_eq!(connect(&[b, a]).await.expect_err("refused").to_string(), error);
        assert_eq!(connect(&[a]).await.expect_err("refused").kind(), ErrorKind::ConnectionRefused);
        let many = connect(&[a; 2 * ADDRESS_COUNT_MAX]).await.expect_err("refused").to_string();
        assert_eq!(many.matches(&a.to_string()).count(), ADDRESS_COUNT_MAX);
        assert!(connect(&[]).await.is_err());
    }

    #[tokio::test]
    async fn a_lookup_that_hangs_is_not_repeated_and_its_late_answer_counts() {
        let (answer, answers) = mpsc::channel::<SocketAddr>();
        let (answers, count) = (std::sync::Mutex::new(answers), Arc::new(AtomicUsize::new(0)));
        let counted = Arc::clone(&count);
        let resolver = Arc::new(move |_: &str| {
            counted.fetch_add(1, Ordering::Relaxed);
            Ok(answers.lock().expect("no panic").recv().into_iter().collect())
        });
        let mut route = Route { resolver, lookup_time_max: Duration::ZERO, ..Route::new("peer:1") };
        for _ in 0..3 {
            let error = route.look_up().await.expect_err("no answer");
            assert!(error.to_string().starts_with("the DNS lookup"), "{error}");
        }
        route.lookup_time_max = LOOKUP_TIME_MAX;
        for (port, lookup_count) in [(1, 1), (2, 2)] {
            let address = SocketAddr::from(([127, 0, 0, 1], port));
            answer.send(address).expect("the resolver lives");
            assert_eq!(route.look_up().await.expect("an answer"), [address]);
            assert_eq!(count.load(Ordering::Relaxed), lookup_count);
        }
    }
}
