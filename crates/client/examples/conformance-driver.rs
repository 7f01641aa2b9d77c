//! The client's conformance driver. It reads commands from standard input, calls the public API,
//! and writes the outcomes to standard output. The contract is `conformance/DRIVER.md`.

use std::collections::HashMap;
use std::io::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Waker};
use std::time::{Duration, Instant};
use ticketing_client::{
    AcquireOptions, Broker, BrokerBuilder, Error, Event, ReleaseOutcome, Ticket, TicketSet, Tls,
};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::sync::oneshot;

/// A ticket of either kind.
enum Held {
    One(Ticket),
    Set(TicketSet),
}

/// Why a command was refused before calling the API.
enum Refusal {
    /// The contract has no such command.
    BadCommand,
    /// The API's types cannot express the value.
    InvalidInput,
}

#[derive(Default)]
struct Driver {
    brokers: Mutex<HashMap<String, Broker>>,
    /// For the brokers with a listener.
    events: Mutex<HashMap<String, Arc<EventCounts>>>,
    tickets: Mutex<HashMap<String, Arc<Held>>>,
    /// Cancels the acquire with this tag.
    acquires: Mutex<HashMap<String, oneshot::Sender<()>>>,
}

/// How often each event was reported.
#[derive(Default)]
struct EventCounts {
    connected: AtomicU64,
    disconnected: AtomicU64,
    acquired: AtomicU64,
    acquire_failed: AtomicU64,
    released: AtomicU64,
}

/// The `name=value` options of a command. Each must be used.
struct Options<'a>(HashMap<&'a str, &'a str>);

/// Writes the log to standard error.
struct Logger;

impl log::Log for Logger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        eprintln!("{}", record.args());
    }

    fn flush(&self) {}
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    log::set_logger(&Logger).expect("the first logger");
    log::set_max_level(log::LevelFilter::Warn);
    let driver = Arc::new(Driver::default());
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let mut words = line.split(' ');
        let (Some(verb), Some(tag)) = (words.next(), words.next()) else {
            continue;
        };
        let outcome = match Options::parse(words) {
            Some(options) => driver.start(verb, tag, options),
            None => Err(Refusal::BadCommand),
        };
        match outcome {
            Ok(()) => {}
            Err(Refusal::BadCommand) => print(tag, "error BadCommand"),
            Err(Refusal::InvalidInput) => print(tag, "error InvalidInput"),
        }
    }
    let brokers: Vec<Broker> = lock(&driver.brokers).drain().map(|(_, broker)| broker).collect();
    for broker in brokers {
        broker.close().await;
    }
    Ok(())
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn print(tag: &str, outcome: &str) {
    let mut stdout = std::io::stdout().lock();
    // Writing fails if the judge has closed the pipe. It does not need the outcome then.
    let _ = writeln!(stdout, "{tag} {outcome}").and_then(|()| stdout.flush());
}

fn name(error: &Error) -> String {
    match error {
        Error::Rejected(code) => format!("error Rejected {}", *code as u8),
        _ => format!("error {}", error.name()),
    }
}

/// The outcome of an error. With `explain=yes`, it ends with the message.
fn explained(error: &Error, is_explained: bool) -> String {
    if !is_explained {
        return name(error);
    }
    let message = base16ct::lower::encode_string(error.to_string().as_bytes());
    format!("{} message={message}", name(error))
}

/// Runs a task up to its first wait, so that calls begin in the order of their lines.
fn begin_now(task: impl Future<Output = ()> + Send + 'static) {
    let mut task = Box::pin(task);
    if task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
        tokio::spawn(task);
    }
}

fn unhex(text: &str) -> Result<Vec<u8>, Refusal> {
    if text == "-" {
        return Ok(Vec::new());
    }
    base16ct::mixed::decode_vec(text).map_err(|_| Refusal::BadCommand)
}

impl EventCounts {
    fn count(&self, event: &Event<'_>) {
        let count = match event {
            Event::Connected { .. } => &self.connected,
            Event::Disconnected { .. } => &self.disconnected,
            Event::Acquired { .. } => &self.acquired,
            Event::AcquireFailed { .. } => &self.acquire_failed,
            Event::Released { .. } => &self.released,
            _ => return,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }
}

impl<'a> Options<'a> {
    fn parse(words: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut options = HashMap::new();
        for word in words {
            let (name, value) = word.split_once('=')?;
            if options.insert(name, value).is_some() {
                return None;
            }
        }
        Some(Self(options))
    }

    fn take(&mut self, name: &str) -> Result<&'a str, Refusal> {
        self.0.remove(name).ok_or(Refusal::BadCommand)
    }

    /// Takes a number. If it is no `u64`, no duration or count can express it.
    fn number(&mut self, name: &str) -> Result<u64, Refusal> {
        let text = self.take(name)?;
        let digits = text.strip_prefix('-').unwrap_or(text);
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(Refusal::BadCommand);
        }
        text.parse().map_err(|_| Refusal::InvalidInput)
    }

    fn optional_number(&mut self, name: &str) -> Result<Option<u64>, Refusal> {
        if self.0.contains_key(name) { self.number(name).map(Some) } else { Ok(None) }
    }

    fn is_yes(&mut self, name: &str) -> Result<bool, Refusal> {
        match self.0.remove(name) {
            None => Ok(false),
            Some("yes") => Ok(true),
            Some(_) => Err(Refusal::BadCommand),
        }
    }

    fn terms(&mut self) -> Result<AcquireOptions, Refusal> {
        let mut terms = AcquireOptions::new()
            .wait(Duration::from_millis(self.number("wait_ms")?))
            .lease(Duration::from_secs(self.number("lease")?));
        if let Some(millis) = self.optional_number("budget_ms")? {
            terms = terms.budget(Duration::from_millis(millis));
        }
        if let Some(millis) = self.optional_number("wait_max_ms")? {
            terms = terms.wait_max(Duration::from_millis(millis));
        }
        if let Some(seconds) = self.optional_number("hold_max")? {
            terms = terms.hold_max(Duration::from_secs(seconds));
        }
        Ok(terms)
    }

    fn finish(self) -> Result<(), Refusal> {
        if self.0.is_empty() { Ok(()) } else { Err(Refusal::BadCommand) }
    }
}

impl Driver {
    fn start(self: &Arc<Self>, verb: &str, tag: &str, options: Options<'_>) -> Result<(), Refusal> {
        match verb {
            "open" => self.open(tag, options),
            "ready" => self.ready(tag, options),
            "acquire" => self.acquire(tag, options, false),
            "acquire-set" => self.acquire(tag, options, true),
            "block" => self.block(tag, options),
            "cancel" => self.cancel(tag, options),
            "release" => self.release(tag, options),
            "lease-end" => self.lease_end(tag, options),
            "remaining" => self.remaining(tag, options),
            "events" => self.events(tag, options),
            "drop" => self.abandon(tag, options),
            "close" => self.close(tag, options),
            "pairs" => self.pairs(tag, options),
            _ => Err(Refusal::BadCommand),
        }
    }

    fn broker(&self, options: &mut Options<'_>) -> Result<Broker, Refusal> {
        let tag = options.take("broker")?;
        lock(&self.brokers).get(tag).cloned().ok_or(Refusal::BadCommand)
    }

    fn open(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let is_explained = options.is_yes("explain")?;
        let mut builder = match (options.take("url"), options.take("mode")) {
            (Ok(url), Err(_)) => BrokerBuilder::from_url(url).map_err(|_| Refusal::InvalidInput)?,
            // The API derives the mode from the fingerprint.
            (Err(_), Ok("single" | "cluster")) => {
                let addresses = options.take("addrs")?.replace("%20", " ").replace("%09", "\t");
                Broker::builder().addresses(addresses.split(','))
            }
            _ => return Err(Refusal::BadCommand),
        };
        if let Ok(text) = options.take("fingerprint") {
            match text.parse() {
                Ok(fingerprint) => builder = builder.fingerprint(fingerprint),
                Err(error) => {
                    print(tag, &explained(&error, is_explained));
                    return Ok(());
                }
            }
        }
        if let Ok(token) = options.take("token") {
            builder = builder.token(unhex(token)?);
        }
        match options.take("tls") {
            Err(_) | Ok("off") => {}
            Ok("system") => builder = builder.tls(Tls::SystemRoots),
            Ok("insecure") => builder = builder.tls(Tls::InsecureAcceptAnyCertificate),
            Ok(other) => {
                let path = other.strip_prefix("ca:").ok_or(Refusal::BadCommand)?;
                builder = builder.tls(Tls::CaFile(path.into()));
            }
        }
        if let Ok(name) = options.take("server_name") {
            builder = builder.tls_server_name(name);
        }
        if let Ok(name) = options.take("name") {
            let name = String::from_utf8(unhex(name)?).map_err(|_| Refusal::InvalidInput)?;
            builder = builder.client_name(name);
        }
        if let Some(count) = options.optional_number("pending")? {
            builder =
                builder.pending_limit(usize::try_from(count).map_err(|_| Refusal::InvalidInput)?);
        }
        if options.is_yes("events")? {
            let counts = Arc::<EventCounts>::default();
            lock(&self.events).insert(tag.to_owned(), Arc::clone(&counts));
            builder = builder.listener(move |event| counts.count(event));
        }
        options.finish()?;
        match builder.build() {
            Ok(broker) => {
                lock(&self.brokers).insert(tag.to_owned(), broker);
                print(tag, "ok");
            }
            Err(error) => {
                eprintln!("{tag}: {error}");
                print(tag, &explained(&error, is_explained));
            }
        }
        Ok(())
    }

    fn ready(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let broker = self.broker(&mut options)?;
        let limit = Duration::from_millis(options.number("timeout_ms")?);
        let is_explained = options.is_yes("explain")?;
        options.finish()?;
        let tag = tag.to_owned();
        tokio::spawn(async move {
            match broker.ready(limit).await {
                Ok(()) => print(&tag, "ok"),
                Err(error) => print(&tag, &explained(&error, is_explained)),
            }
        });
        Ok(())
    }

    fn acquire(
        self: &Arc<Self>,
        tag: &str,
        mut options: Options<'_>,
        is_set: bool,
    ) -> Result<(), Refusal> {
        let broker = self.broker(&mut options)?;
        let keys = match options.take(if is_set { "keys" } else { "key" })? {
            "" if is_set => Vec::new(),
            text if is_set => text.split(',').map(unhex).collect::<Result<_, _>>()?,
            text => vec![unhex(text)?],
        };
        let terms = options.terms()?;
        let is_explained = options.is_yes("explain")?;
        let dropped = options.take("drop").ok().map(|tag| self.take_held(tag)).transpose()?;
        options.finish()?;
        let (cancel, cancelled) = oneshot::channel();
        lock(&self.acquires).insert(tag.to_owned(), cancel);
        let (driver, tag) = (Arc::clone(self), tag.to_owned());
        begin_now(async move {
            let acquired = async {
                drop(dropped);
                if is_set {
                    broker.acquire_set(&keys, terms).await.map(Held::Set)
                } else {
                    broker.acquire(&keys[0], terms).await.map(Held::One)
                }
            };
            let outcome = tokio::select! {
                acquired = acquired => Some(acquired),
                // This branch drops the acquire, which cancels it.
                Ok(()) = cancelled => None,
            };
            lock(&driver.acquires).remove(&tag);
            match outcome {
                Some(Ok(held)) => driver.grant(&tag, held),
                Some(Err(error)) => print(&tag, &explained(&error, is_explained)),
                None => print(&tag, &explained(&Error::Cancelled, is_explained)),
            }
        });
        Ok(())
    }

    fn grant(&self, tag: &str, held: Held) {
        let (token, remaining) = match &held {
            Held::One(ticket) => (ticket.token(), ticket.remaining()),
            Held::Set(tickets) => (tickets.token(), tickets.remaining()),
        };
        lock(&self.tickets).insert(tag.to_owned(), Arc::new(held));
        print(tag, &format!("granted token={token} remaining_ms={}", remaining.as_millis()));
    }

    fn block(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let broker = self.broker(&mut options)?;
        let key = unhex(options.take("key")?)?;
        let terms = options.terms()?;
        let work_time = Duration::from_millis(options.number("work_ms")?);
        let fails = options.is_yes("fail")?;
        let is_explained = options.is_yes("explain")?;
        options.finish()?;

        // `None` is the work's own error.
        let work = async move {
            tokio::time::sleep(work_time).await;
            if fails { Err(None::<Error>) } else { Ok(()) }
        };
        let tag = tag.to_owned();
        tokio::spawn(async move {
            match async { broker.acquire(&key, terms).await?.hold_while(work).await }.await {
                Ok(()) => print(&tag, "ok"),
                Err(None) => print(&tag, "failed"),
                Err(Some(error)) => print(&tag, &explained(&error, is_explained)),
            }
        });
        Ok(())
    }

    fn cancel(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let target = options.take("target")?;
        options.finish()?;
        // Sending fails if the acquire has just ended.
        if let Some(cancel) = lock(&self.acquires).remove(target) {
            let _ = cancel.send(());
        }
        print(tag, "ok");
        Ok(())
    }

    fn held(&self, options: &mut Options<'_>) -> Result<Arc<Held>, Refusal> {
        let tag = options.take("ticket")?;
        lock(&self.tickets).get(tag).cloned().ok_or(Refusal::BadCommand)
    }

    fn take_held(&self, tag: &str) -> Result<Arc<Held>, Refusal> {
        lock(&self.tickets).remove(tag).ok_or(Refusal::BadCommand)
    }

    fn release(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let held = self.held(&mut options)?;
        let is_explained = options.is_yes("explain")?;
        options.finish()?;
        let tag = tag.to_owned();
        tokio::spawn(async move {
            let outcome = match &*held {
                Held::One(ticket) => ticket.release().await,
                Held::Set(tickets) => tickets.release().await,
            };
            match outcome {
                Ok(ReleaseOutcome::Released) => print(&tag, "released"),
                Ok(ReleaseOutcome::NotHeld) => print(&tag, "not-held"),
                Err(error) => print(&tag, &explained(&error, is_explained)),
            }
        });
        Ok(())
    }

    fn lease_end(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let held = self.held(&mut options)?;
        options.finish()?;
        let tag = tag.to_owned();
        tokio::spawn(async move {
            match &*held {
                Held::One(ticket) => ticket.lease_end().await,
                Held::Set(tickets) => tickets.lease_end().await,
            }
            print(&tag, "ended");
        });
        Ok(())
    }

    fn remaining(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let held = self.held(&mut options)?;
        options.finish()?;
        let remaining = match &*held {
            Held::One(ticket) => ticket.remaining(),
            Held::Set(tickets) => tickets.remaining(),
        };
        print(tag, &format!("remaining ms={}", remaining.as_millis()));
        Ok(())
    }

    fn events(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let broker = options.take("broker")?;
        options.finish()?;
        let counts = lock(&self.events).get(broker).cloned().ok_or(Refusal::BadCommand)?;
        let count = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let outcome = format!(
            "events connected={} disconnected={} acquired={} acquire_failed={} released={}",
            count(&counts.connected),
            count(&counts.disconnected),
            count(&counts.acquired),
            count(&counts.acquire_failed),
            count(&counts.released)
        );
        print(tag, &outcome);
        Ok(())
    }

    fn abandon(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let ticket = options.take("ticket")?;
        options.finish()?;
        drop(self.take_held(ticket)?);
        print(tag, "ok");
        Ok(())
    }

    fn close(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let broker = self.broker(&mut options)?;
        options.finish()?;
        let tag = tag.to_owned();
        tokio::spawn(async move {
            broker.close().await;
            print(&tag, "ok");
        });
        Ok(())
    }

    fn pairs(&self, tag: &str, mut options: Options<'_>) -> Result<(), Refusal> {
        let broker = self.broker(&mut options)?;
        let key = unhex(options.take("key")?)?;
        let (callers, count) = (options.number("callers")?, options.number("count")?);
        let is_shared = options.0.remove("shared").is_some();
        options.finish()?;
        let tag = tag.to_owned();
        tokio::spawn(async move {
            let terms =
                AcquireOptions::new().wait(Duration::from_secs(5)).lease(Duration::from_secs(30));
            let (started, left) = (AtomicU64::new(0), AtomicU64::new(0));
            let counters = Arc::new((started, left));
            #[expect(clippy::disallowed_methods, reason = "a measurement reads the clock")]
            let begin = Instant::now();
            let mut tasks = tokio::task::JoinSet::new();
            for caller in 0..callers {
                let (broker, counters) = (broker.clone(), Arc::clone(&counters));
                let suffix = if is_shared { 0 } else { caller }.to_string();
                let key = [&*key, suffix.as_bytes()].concat();
                tasks.spawn(async move {
                    let mut waits = Vec::new();
                    while counters.0.fetch_add(1, Ordering::Relaxed) < count {
                        let asked = is_shared.then(|| begin.elapsed());
                        let ticket = broker.acquire(&key, terms).await;
                        waits.extend(asked.map(|asked| (begin.elapsed() - asked).as_nanos()));
                        let is_done = match ticket {
                            Ok(ticket) => ticket.release().await.is_ok(),
                            Err(_) => false,
                        };
                        if !is_done {
                            counters.1.fetch_add(1, Ordering::Relaxed);
                        }
                    }
                    waits
                });
            }
            let waits = tasks.join_all().await;
            let failed = counters.1.load(Ordering::Relaxed);
            let nanoseconds = begin.elapsed().as_nanos();
            let waits: Vec<String> = waits.iter().flatten().map(u128::to_string).collect();
            let times = format!("nanoseconds={nanoseconds} waits={}", waits.join(","));
            print(&tag, &format!("pairs count={count} failed={failed} {times}"));
        });
        Ok(())
    }
}
