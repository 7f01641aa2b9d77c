//! Measures the speed and memory of each client against a real server.

use crate::driver::Driver;
use crate::failure::{Check, Failure, fail};
use crate::registry::Language;
use crate::scenario::TestContext;
use crate::server_process::ServerProcess;
use crate::tls::Authority;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

/// Concurrent callers. Each uses its own key.
const CALLER_COUNT: u32 = 64;
/// Memory is measured after each part, when no call is pending.
const PART_COUNT: usize = 4;
/// The driver may use this much more memory at the end than at half time.
const GROWTH_RATIO_MAX: f64 = 0.10;
/// Smaller growth is always allowed: it can come from the allocator or the garbage collector.
const GROWTH_BYTES_MAX: f64 = 2e6;
/// A client that needs more time per pair, over all callers, counts as stuck.
const PAIR_LIMIT: Duration = Duration::from_millis(2);
/// Added for startup.
const PART_LIMIT_MIN: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Figures {
    pub(crate) pairs_per_second: f64,
    /// After each part.
    pub(crate) resident_bytes: [u64; PART_COUNT],
    /// Of the client's processes, per pair. It says what the client costs, even if the server or
    /// the machine is slow.
    pub(crate) processor_time: Duration,
}

pub(crate) struct Line {
    language: String,
    outcome: Result<Figures, String>,
}

/// Runs `pair_count` pairs of acquire and release. The driver must have been built.
pub(crate) async fn measure(language: &Language, pair_count: u64) -> Check<Figures> {
    let server_failure = |seen| Failure { expected: "a running server".into(), seen };
    let server = ServerProcess::start_for_measuring().await.map_err(server_failure)?;
    let driver = Arc::new(Driver::start(&language.run, &language.directory)?);
    let context =
        TestContext::new(Arc::clone(&driver), Arc::new(Authority::new()?), &language.name, "bench");
    let broker = context.open(&format!("addrs={} mode=single", server.address)).await?;
    broker.ready().await?;
    let part = pair_count.div_ceil(PART_COUNT as u64);
    let limit = PART_LIMIT_MIN + PAIR_LIMIT * u32::try_from(part).unwrap_or(u32::MAX);
    let mut time = Duration::ZERO;
    let mut resident_bytes = [0; PART_COUNT];
    let mut usage = driver.usage()?;
    let before = usage.processor_time;
    for (index, resident) in resident_bytes.iter_mut().enumerate() {
        let options = format!("key=62656e6368 callers={CALLER_COUNT} count={part}");
        let outcome = broker.send("pairs", &options).outcome_within(limit).await?;
        let part_time = parse_outcome(&outcome.text, part)?;
        time += part_time;
        usage = driver.usage()?;
        *resident = usage.resident_bytes;
        eprintln!(
            "{}: {} %: {} pairs/s, {}",
            language.name,
            100 * (index + 1) / PART_COUNT,
            with_commas(part as f64 / part_time.as_secs_f64()),
            megabytes(*resident),
        );
    }
    broker.close().expect("ok").await?;
    server.stop().await.map_err(server_failure)?;
    let pairs_per_second = (part * PART_COUNT as u64) as f64 / time.as_secs_f64();
    let processor_time = (usage.processor_time - before).div_f64((part * PART_COUNT as u64) as f64);
    Ok(Figures { pairs_per_second, resident_bytes, processor_time })
}

/// Returns the time that the driver reports. Every pair must have succeeded.
fn parse_outcome(outcome: &str, count: u64) -> Check<Duration> {
    let head = format!("pairs count={count} failed=0 nanoseconds=");
    let nanoseconds = outcome.strip_prefix(&head).and_then(|text| text.parse().ok());
    nanoseconds.map_or_else(|| fail(head, outcome), |number| Ok(Duration::from_nanos(number)))
}

impl Figures {
    /// Tells whether memory stopped growing in the first half.
    fn is_steady(&self) -> bool {
        let [_, half, .., end] = self.resident_bytes.map(|bytes| bytes as f64);
        end - half <= (half * GROWTH_RATIO_MAX).max(GROWTH_BYTES_MAX)
    }
}

impl Line {
    /// `outcome` is an error if the language could not be measured.
    pub(crate) fn new(language: &str, outcome: Result<Figures, String>) -> Self {
        Self { language: language.to_owned(), outcome }
    }

    pub(crate) fn is_good(&self) -> bool {
        self.outcome.as_ref().is_ok_and(Figures::is_steady)
    }
}

/// Formats a Markdown table.
pub(crate) fn table(lines: &[Line]) -> String {
    let mut text = String::from(
        "| client | pairs/s | processor time per pair \
         | resident at 25 / 50 / 75 / 100 % | |\n\
         |---|---|---|---|---|\n",
    );
    for Line { language, outcome } in lines {
        let (speed, cost, memory, verdict) = match outcome {
            Ok(figures) => (
                with_commas(figures.pairs_per_second),
                format!("{:.2} µs", figures.processor_time.as_secs_f64() * 1e6),
                figures.resident_bytes.map(megabytes).join(" / "),
                if figures.is_steady() { "steady" } else { "**memory grows**" }.to_owned(),
            ),
            Err(why) => {
                let none = || "–".to_owned();
                (none(), none(), none(), format!("**failed**: {why}"))
            }
        };
        let _ = writeln!(text, "| {language} | {speed} | {cost} | {memory} | {verdict} |");
    }
    text
}

fn with_commas(number: f64) -> String {
    let digits = format!("{number:.0}");
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

fn megabytes(bytes: u64) -> String {
    format!("{:.1} MB", bytes as f64 / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figures(pairs_per_second: f64, megabytes: [u64; PART_COUNT]) -> Figures {
        let resident_bytes = megabytes.map(|megabytes| megabytes * 1_000_000);
        Figures { pairs_per_second, resident_bytes, processor_time: Duration::from_nanos(1_520) }
    }

    #[test]
    fn the_memory_of_a_client_must_stop_growing() {
        let is_good = |language, figures| Line::new(language, Ok(figures)).is_good();
        assert!(is_good("go", figures(20_000.0, [5, 30, 31, 33])));
        assert!(!is_good("ruby", figures(90_000.0, [30, 30, 32, 34])));
        // A small absolute growth is allowed even if it is a large fraction.
        assert!(is_good("c", figures(90_000.0, [3, 3, 4, 5])));
        assert!(!is_good("c", figures(90_000.0, [3, 3, 4, 6])));
        assert!(!Line::new("c", Err("no gcc".into())).is_good());
    }

    #[test]
    fn the_table_shows_figures_and_errors() {
        let lines = [
            Line::new("go", Ok(figures(123_456.0, [5, 30, 31, 40]))),
            Line::new("c", Err("no gcc".into())),
        ];
        let text = table(&lines);
        assert!(text.ends_with(
            "| go | 123,456 | 1.52 µs | 5.0 MB / 30.0 MB / 31.0 MB / 40.0 MB \
             | **memory grows** |\n\
             | c | – | – | – | **failed**: no gcc |\n"
        ));
    }

    #[test]
    fn a_failed_pair_is_an_error() {
        let second = Duration::from_secs(1);
        assert_eq!(parse_outcome("pairs count=5 failed=0 nanoseconds=1000000000", 5), Ok(second));
        assert!(parse_outcome("pairs count=5 failed=1 nanoseconds=1", 5).is_err());
        assert!(parse_outcome("pairs count=4 failed=0 nanoseconds=1", 5).is_err());
    }
}
