//! `ticketing ping`: measures how long an acquire and a release take.

use crate::addresses::Addresses;
use crate::args::Ping;
use crate::clock;
use crate::exit::{Code, Failure, INTERNAL, NOT_ACQUIRED, SEVERAL_SERVERS, SUCCESS};
use crate::messages::Messages;
use crate::replicas;
use std::io::{self, ErrorKind, Write};
use std::time::Duration;
use ticketing_auth::visible;
use ticketing_client::{AcquireOptions, Broker, Error, ErrorCode};
use tokio::time::sleep;

/// The lease for test locks. It is short, so that the key is soon free again if a release fails.
const LEASE: Duration = Duration::from_secs(5);
/// How long `--all` waits for a silent address: enough for one TCP connect and one handshake.
const ALL_LIMIT: Duration = Duration::from_secs(16);
/// How long to wait for a silent address before warning about it, when `--all` isn't given.
const WARNING_LIMIT: Duration = Duration::from_secs(1);
const SEVERAL: &str = "several servers answer at this address and granted the same key twice, so \
                       locks are not exclusive; run only one server there, or a cluster with one \
                       address per node";

pub(crate) async fn run(ping: Ping, messages: &Messages) -> Result<Code, Failure> {
    let addresses = Addresses::new(&ping.settings.hosts());
    let builder = ping.settings.builder(messages)?.listener(addresses.listener());
    let brokers = builder.build_apart(replicas::CONNECTION_COUNT);
    let brokers = brokers.map_err(|error| ping.settings.explain(error))?;
    let result = async {
        check_addresses(&ping, &addresses, messages).await?;
        check_and_measure(&ping, &brokers).await
    };
    let result = result.await;
    for broker in brokers {
        broker.close().await;
    }
    result.map(|()| SUCCESS)
}

async fn check_addresses(
    ping: &Ping,
    addresses: &Addresses,
    messages: &Messages,
) -> Result<(), Failure> {
    let tried = addresses.tried(if ping.all { ALL_LIMIT } else { WARNING_LIMIT }).await;

    // If no address is usable, skip the warnings: the measurement will report the same problem.
    let is_any_usable = tried.iter().any(|address| address.failure().is_none());
    for address in &tried {
        let text = &address.text;
        let reason = address.failure().map(|(reason, _)| reason);
        if ping.all {
            print(&visible(format!("{text}: {}", reason.unwrap_or("connected"))))?;
        } else if let Some(reason) = reason
            && is_any_usable
        {
            messages.say(format_args!(
                "warning: {text}: {reason}; requests will fail if this node becomes the leader"
            ));
        }
    }

    match tried.iter().find_map(|address| Some((&address.text, address.failure()?.1))) {
        Some((text, code)) if ping.all => {
            let remedy = "check that the server is running and reachable, and that the token and \
                          TLS settings match";
            Err(Failure::new(code, format!("{text} cannot be used; {remedy}")))
        }
        _ => Ok(()),
    }
}

async fn check_and_measure(ping: &Ping, brokers: &[Broker]) -> Result<(), Failure> {
    let new_key =
        || format!("ticketing-ping-{}-{}", std::process::id(), clock::unix_now().as_nanos());
    let key = ping.key.clone().unwrap_or_else(new_key);
    let options = AcquireOptions::new().wait(Duration::ZERO).lease(LEASE);
    let explain = |error| match error {
        Error::Timeout => Failure::new(
            NOT_ACQUIRED,
            format!("{key} is already locked; pass a --key that is not in use"),
        ),
        Error::Rejected(ErrorCode::BadKey) => {
            let mut failure = Failure::of_rights(std::slice::from_ref(&key));
            failure.problem += ", or pass a --key that the token is allowed to lock";
            failure
        }
        error => ping.settings.explain_call(error, &brokers[0]),
    };

    let connected = replicas::connected(brokers).await.map_err(explain)?;
    if replicas::grant_twice(&connected, &key, options).await.map_err(explain)? {
        return Err(Failure::new(SEVERAL_SERVERS, SEVERAL));
    }

    let (broker, others) = connected.split_first().expect("one is connected");
    for other in others {
        other.close().await;
    }

    let mut times = Vec::new();
    for index in 0..ping.count {
        if index > 0 {
            sleep(ping.interval).await;
        }

        let begin = clock::now();
        let ticket = broker.acquire(&key, options).await.map_err(explain)?;
        let acquired = clock::now();
        let token = ticket.token();
        ticket.release().await?;
        let released = clock::now();

        let is_read = print(&format!(
            "acquire {} ms, release {} ms, token {token}",
            millis(acquired - begin),
            millis(released - acquired)
        ))?;
        if !is_read {
            return Ok(());
        }
        times.extend([acquired - begin, released - acquired]);
    }

    times.sort_unstable();
    if let (Some(min), Some(max)) = (times.first(), times.last()) {
        let median = times[times.len() / 2];
        print(&format!(
            "round trip: min {} ms, median {} ms, max {} ms",
            millis(*min),
            millis(median),
            millis(*max)
        ))?;
    }
    Ok(())
}

fn millis(duration: Duration) -> String {
    format!("{:.3}", duration.as_secs_f64() * 1000.0)
}

/// Prints a line. Returns `false` if the reader has closed the pipe, as `head` does.
fn print(line: &str) -> Result<bool, Failure> {
    match writeln!(io::stdout(), "{line}") {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => {
            let problem = format!(
                "cannot write to standard output: {error}; check the file or pipe that it is \
                 redirected to"
            );
            Err(Failure::new(INTERNAL, problem))
        }
    }
}
