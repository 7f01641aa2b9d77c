//! Throughput, latency and processor time per request.

use serde::Serialize;

use crate::clock::NANOS_PER_SECOND;
use crate::histogram::Histogram;
use crate::load::Tally;
use crate::measure::meter::Reading;

/// From this share on, a core is saturated.
const SATURATED: f64 = 0.95;
/// A server below this share of its core has capacity left.
const HAS_ROOM: f64 = 0.90;
/// Results are unreliable if other programs took more than this share. A real-time process always
/// loses 5 %, which the kernel reserves for other processes.
const DISTURBED: f64 = 0.06;

/// Percentiles of a duration, in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(crate) struct Percentiles {
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    pub(crate) p999: f64,
}

impl Percentiles {
    /// Returns `None` if the histogram is empty.
    pub(crate) fn of(histogram: &Histogram) -> Option<Self> {
        let micros = |share| histogram.quantile(share).map(|nanos| nanos as f64 / 1e3);
        Some(Self { p50: micros(0.5)?, p99: micros(0.99)?, p999: micros(0.999)? })
    }
}

/// The result of a run, or the medians of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(crate) struct Sample {
    /// Completed pairs of acquire and release.
    pub(crate) pairs_per_second: f64,
    /// Answered requests, including denied ones.
    pub(crate) ops_per_second: f64,
    /// Acquires that were denied because the key was taken.
    pub(crate) denied_per_second: f64,
    /// Time from request to reply.
    pub(crate) latency_micros: Percentiles,
    /// Time from an acquire to its grant. 0 without contention.
    pub(crate) wait_micros: Percentiles,
    /// The longest of these times.
    pub(crate) longest_wait_micros: f64,
    /// Time from a release to the next grant. 0 without contention.
    pub(crate) hand_off_micros: Percentiles,
    /// Processor time of the server, or of a cluster's leader.
    pub(crate) server_cpu_seconds_per_million_ops: f64,
    /// Processor time of the server, or of a cluster's leader, per time.
    pub(crate) server_core_share: f64,
    /// Processor time of a cluster's followers per time.
    pub(crate) followers_core_share: f64,
    /// Processor time of the load generator per time.
    pub(crate) generator_core_share: f64,
    /// Share of the time that other programs took from the server.
    pub(crate) server_lost_share: f64,
    /// Share of the time that other programs took from the load generator.
    pub(crate) generator_lost_share: f64,
    /// Peak resident memory of the server, or of a cluster's leader.
    pub(crate) server_peak_bytes: u64,
}

impl Sample {
    pub(super) fn of(tally: &Tally, spent: Reading, server_peak_bytes: u64) -> Self {
        let seconds = spent.nanos as f64 / NANOS_PER_SECOND as f64;
        let server_seconds = spent.server.cpu_nanos as f64 / NANOS_PER_SECOND as f64;
        let millions = tally.requests as f64 / 1e6;
        Self {
            pairs_per_second: tally.pairs as f64 / seconds,
            ops_per_second: tally.requests as f64 / seconds,
            denied_per_second: tally.denied as f64 / seconds,
            latency_micros: Percentiles::of(&tally.latency).unwrap_or_default(),
            wait_micros: Percentiles::of(&tally.wait).unwrap_or_default(),
            longest_wait_micros: tally.longest_wait_nanos as f64 / 1e3,
            hand_off_micros: Percentiles::of(&tally.hand_off).unwrap_or_default(),
            server_cpu_seconds_per_million_ops: server_seconds / millions,
            server_core_share: spent.used(spent.server),
            followers_core_share: spent.followers_cpu_nanos as f64 / spent.nanos as f64,
            generator_core_share: spent.used(spent.generator),
            server_lost_share: spent.lost(spent.server),
            generator_lost_share: spent.lost(spent.generator),
            server_peak_bytes,
        }
    }

    /// Whether the load generator limited the throughput.
    pub(crate) fn generator_is_bottleneck(&self) -> bool {
        // Time that other programs took is not available capacity.
        let generator = self.generator_core_share + self.generator_lost_share;
        let server = self.server_core_share + self.server_lost_share;
        generator > SATURATED && server < HAS_ROOM
    }

    /// Whether other programs affected the result.
    pub(crate) fn is_disturbed(&self) -> bool {
        self.lost_share() > DISTURBED
    }

    /// Returns the larger share that other programs took.
    pub(crate) fn lost_share(&self) -> f64 {
        self.server_lost_share.max(self.generator_lost_share)
    }

    /// Returns the median of each value, but the highest peak and the longest wait.
    /// Panics if there are no samples.
    pub(crate) fn median(samples: &[Self]) -> Self {
        let of = |figure: fn(&Self) -> f64| median(samples.iter().map(figure).collect());
        let percentiles = |figure: fn(&Self) -> Percentiles| {
            let of = |part: fn(Percentiles) -> f64| {
                median(samples.iter().map(figure).map(part).collect())
            };
            Percentiles { p50: of(|p| p.p50), p99: of(|p| p.p99), p999: of(|p| p.p999) }
        };
        Self {
            pairs_per_second: of(|s| s.pairs_per_second),
            ops_per_second: of(|s| s.ops_per_second),
            denied_per_second: of(|s| s.denied_per_second),
            latency_micros: percentiles(|s| s.latency_micros),
            wait_micros: percentiles(|s| s.wait_micros),
            longest_wait_micros: samples.iter().map(|s| s.longest_wait_micros).fold(0.0, f64::max),
            hand_off_micros: percentiles(|s| s.hand_off_micros),
            server_cpu_seconds_per_million_ops: of(|s| s.server_cpu_seconds_per_million_ops),
            server_core_share: of(|s| s.server_core_share),
            followers_core_share: of(|s| s.followers_core_share),
            generator_core_share: of(|s| s.generator_core_share),
            server_lost_share: of(|s| s.server_lost_share),
            generator_lost_share: of(|s| s.generator_lost_share),
            server_peak_bytes: samples.iter().map(|s| s.server_peak_bytes).max().unwrap_or(0),
        }
    }
}

/// Panics if there are no values.
pub(super) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    let middle = values.len() / 2;
    if values.len() % 2 == 1 {
        values[middle]
    } else {
        f64::midpoint(values[middle - 1], values[middle])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::meter::Party;

    #[test]
    fn a_median_is_taken_of_each_value() {
        assert_eq!(median(vec![3.0, 1.0, 2.0]), 2.0);
        assert_eq!(median(vec![4.0, 1.0, 2.0, 3.0]), 2.5);
        let sample = |pairs_per_second| Sample { pairs_per_second, ..Sample::default() };
        let samples = [sample(5.0), sample(1.0), sample(4.0)];
        assert_eq!(Sample::median(&samples).pairs_per_second, 4.0);
        let peaks = [1, 3, 2].map(|bytes| Sample { server_peak_bytes: bytes, ..Sample::default() });
        assert_eq!(Sample::median(&peaks).server_peak_bytes, 3);
    }

    #[test]
    fn samples_are_computed_from_counters() {
        let mut tally = Tally { pairs: 1_000_000, requests: 2_000_000, ..Tally::default() };
        tally.latency.record(2_000);
        let party = |cpu_nanos| Party { cpu_nanos, queued_nanos: 0, core_nanos: cpu_nanos };
        let spent = Reading {
            nanos: 2_000_000_000,
            server: party(1_000_000_000),
            generator: party(1_990_000_000),
            followers_cpu_nanos: 500_000_000,
        };
        let sample = Sample::of(&tally, spent, 7);
        assert_eq!((sample.followers_core_share, sample.server_peak_bytes), (0.25, 7));
        assert_eq!(sample.pairs_per_second, 500_000.0);
        assert_eq!(sample.ops_per_second, 1_000_000.0);
        assert_eq!(sample.server_cpu_seconds_per_million_ops, 0.5);
        assert!(sample.latency_micros.p50 >= 2.0 && sample.latency_micros.p50 < 2.1);
        assert!(sample.generator_is_bottleneck() && !sample.is_disturbed());
        let (queued_nanos, core_nanos) = (900_000_000, 1_900_000_000);
        let server = Party { queued_nanos, core_nanos, ..spent.server };
        let spent = Reading { server, ..spent };
        let sample = Sample::of(&tally, spent, 7);
        assert!(!sample.generator_is_bottleneck() && sample.is_disturbed());
    }
}
