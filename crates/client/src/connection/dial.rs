//! Opens a TCP connection: resolves the host name, and races its addresses with staggered starts.

use crate::config::address::Address;
use crate::limits::{ADDRESS_COUNT_MAX, CONNECT_STAGGER, CONNECT_TIMEOUT, LOOKUP_TIMEOUT};
use crate::time::clock;
use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::pin::pin;
use std::task::Poll;
use std::{io, thread};
use tokio::sync::oneshot;
use tokio::time::{sleep_until, timeout};

const NOTHING_AT_DEFAULT: &str = "nothing is listening on this address, which is the default \
    because no URL was given; set TICKETING_URL to your server's URL";

type Found = io::Result<Vec<SocketAddr>>;

/// Resolves the host name for one connection, with at most one lookup at a time.
pub(crate) struct Resolver {
    look_up: fn(&Address) -> Found,
    /// The lookup in progress. It can't be cancelled, so after a timeout the next connection
    /// attempt waits for it instead of starting another.
    under_way: Option<oneshot::Receiver<Found>>,
}

impl Resolver {
    pub(crate) fn new() -> Self {
        Self::with(|address| {
            let found = (&*address.host, address.port).to_socket_addrs()?;
            Ok(found.collect())
        })
    }

    fn with(look_up: fn(&Address) -> Found) -> Self {
        Self { look_up, under_way: None }
    }

    /// Returns the addresses in the resolver's order, or the reason why there are none.
    pub(crate) async fn resolve(&mut self, address: &Address) -> Result<Vec<SocketAddr>, String> {
        if let Ok(ip) = address.host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(ip, address.port)]);
        }
        let receiver = match &mut self.under_way {
            Some(receiver) => receiver,
            none => none.insert(start(self.look_up, address.clone())?),
        };
        let found = timeout(LOOKUP_TIMEOUT, receiver).await.map_err(|_| {
            format!("the DNS lookup took more than {LOOKUP_TIMEOUT:?}; check the name servers")
        })?;
        self.under_way = None;
        let found = found.unwrap_or_else(|error| Err(io::Error::other(error)));
        found.map_err(|error| format!("{error}; check the address"))
    }
}

/// Starts a lookup on a new thread. With `spawn_blocking`, it would delay the runtime's shutdown.
fn start(
    look_up: fn(&Address) -> Found,
    address: Address,
) -> Result<oneshot::Receiver<Found>, String> {
    let (sender, receiver) = oneshot::channel();
    let thread = thread::Builder::new().name("ticketing-lookup".into());
    thread.spawn(move || drop(sender.send(look_up(&address)))).map_err(|error| {
        format!("cannot start a thread for the DNS lookup: {error}; raise the thread limit")
    })?;
    Ok(receiver)
}

/// Returns the first connection that is made, or the reason why the last attempt failed. The next
/// attempt begins when one has failed, or after a short time. `is_default` is set if the user gave
/// no address.
pub(crate) async fn first_to_connect<S, F: Future<Output = io::Result<S>>>(
    addresses: Vec<SocketAddr>,
    is_default: bool,
    connect: impl Fn(SocketAddr) -> F,
) -> Result<S, String> {
    let mut addresses = addresses.into_iter().take(ADDRESS_COUNT_MAX);
    let mut reason = "the DNS lookup returned no IP address; check the host name".to_owned();
    let mut attempts = Vec::new();

    loop {
        if let Some(address) = addresses.next() {
            attempts.push(Box::pin(timeout(CONNECT_TIMEOUT, connect(address))));
        }
        if attempts.is_empty() {
            return Err(reason);
        }

        let mut stagger = pin!(sleep_until(clock::now() + CONNECT_STAGGER));
        let ended = poll_fn(|cx| {
            for index in 0..attempts.len() {
                if let Poll::Ready(result) = attempts[index].as_mut().poll(cx) {
                    drop(attempts.remove(index));
                    return Poll::Ready(Some(result));
                }
            }
            if addresses.len() == 0 {
                return Poll::Pending;
            }
            stagger.as_mut().poll(cx).map(|()| None)
        });

        reason = match ended.await {
            None => continue,
            Some(Ok(Ok(stream))) => return Ok(stream),
            Some(Ok(Err(error))) if error.kind() == io::ErrorKind::ConnectionRefused => {
                if is_default {
                    NOTHING_AT_DEFAULT.to_owned()
                } else {
                    format!("{error}; check that the server is running")
                }
            }
            Some(Ok(Err(error))) => format!("{error}; check the address"),
            Some(Err(_)) => format!(
                "no connection within {CONNECT_TIMEOUT:?}; check the address and the firewalls in \
                 between"
            ),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::{Barrier, Mutex};
    use std::time::Duration;
    use tokio::time::sleep;

    const DROPS: u16 = 1;
    const REFUSES: u16 = 2;
    const ACCEPTS: u16 = 3;
    const ACCEPTS_LATE: u16 = 4;

    /// Returns the port that has connected, and the milliseconds of each start and of the end.
    async fn tried(ports: &[u16]) -> (Result<u16, String>, Vec<u128>) {
        let (begin, times) = (clock::now(), Mutex::new(Vec::new()));
        let record = || times.lock().expect("no panic").push((clock::now() - begin).as_millis());
        let addresses = ports.iter().map(|port| SocketAddr::from(([127, 0, 0, 1], *port)));
        let connect = async |address: SocketAddr| {
            record();
            match address.port() {
                DROPS => std::future::pending().await,
                REFUSES => return Err(io::ErrorKind::ConnectionRefused.into()),
                ACCEPTS_LATE => sleep(Duration::from_secs(4)).await,
                _ => {}
            }
            Ok(address.port())
        };
        let result = first_to_connect(addresses.collect(), false, &connect).await;
        record();
        (result, times.into_inner().expect("no panic"))
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_that_drops_packets_delays_the_next_one_briefly() {
        let tried = tried(&[DROPS, REFUSES, ACCEPTS, ACCEPTS]).await;
        assert_eq!(tried, (Ok(ACCEPTS), vec![0, 250, 250, 250]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_says_if_the_address_is_the_default() {
        let refuse = async |_| Err::<(), _>(io::ErrorKind::ConnectionRefused.into());
        for is_default in [false, true] {
            let addresses = vec![SocketAddr::from(([127, 0, 0, 1], REFUSES))];
            let reason = first_to_connect(addresses, is_default, &refuse).await.expect_err("none");
            assert_eq!(reason.contains("because no URL was given"), is_default, "{reason}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_address_has_its_own_limit() {
        assert_eq!(tried(&[ACCEPTS_LATE, DROPS]).await, (Ok(ACCEPTS_LATE), vec![0, 250, 4000]));
        let (result, times) = tried(&[DROPS; 20]).await;
        assert!(result.is_err_and(|reason| reason.contains("no connection within 5s")));
        assert_eq!((times.len(), times[16]), (16 + 1, 15 * 250 + 5000));
        assert!(tried(&[]).await.0.is_err_and(|reason| reason.contains("no IP address")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_lookup_has_its_own_limit_and_is_not_begun_twice() {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        static ANSWER: Barrier = Barrier::new(2);
        let mut resolver = Resolver::with(|address| {
            COUNT.fetch_add(1, Ordering::Relaxed);
            ANSWER.wait();
            Ok(vec![SocketAddr::from(([127, 0, 0, 1], address.port))])
        });
        let address = Address::parse("slow.example:7").expect("valid");
        for _ in 0..2 {
            let begin = clock::now();
            let reason = resolver.resolve(&address).await.expect_err("no answer");
            assert!(reason.contains("lookup"), "{reason}");
            assert_eq!(clock::now() - begin, Duration::from_secs(30));
        }
        tokio::time::resume();
        ANSWER.wait();
        assert_eq!(resolver.resolve(&address).await.map(|found| found[0].port()), Ok(7));
        assert_eq!(COUNT.load(Ordering::Relaxed), 1);
    }
}
