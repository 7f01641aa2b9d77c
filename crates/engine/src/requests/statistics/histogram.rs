//! A histogram of durations that is cheap enough to update on every request: recording needs no
//! search, atomics or floating-point arithmetic.

use std::ops::{Add, RangeInclusive, Sub};
use std::time::Duration;

/// The bucket bounds that are exported, as exponents `n` of 2^n nanoseconds: 66 µs to 275 s.
const SHOWN: RangeInclusive<usize> = 16..=38;
/// How many bits below a value's highest set bit select its bucket within that power of two.
const PART_BITS: u32 = 2;
const PART_COUNT: usize = 1 << PART_BITS;
const BUCKET_COUNT: usize = u64::BITS as usize * PART_COUNT;

/// A histogram of durations, with four buckets per power of two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Histogram {
    /// Buckets `4 * n` to `4 * n + 3` evenly divide the range from 2^n to 2^(n+1) nanoseconds.
    /// Samples below 4 ns are not placed exactly.
    counts: [u64; BUCKET_COUNT],
    /// Needs 128 bits, because a million continuously held locks would overflow 64 in five hours.
    sum_nanoseconds: u128,
}

impl Histogram {
    /// Records one sample.
    #[inline]
    pub fn record(&mut self, nanoseconds: u64) {
        let power = (nanoseconds | 1 << PART_BITS).ilog2();
        let part = (nanoseconds >> (power - PART_BITS)) as usize % PART_COUNT;
        self.counts[power as usize * PART_COUNT + part] += 1;
        self.sum_nanoseconds += u128::from(nanoseconds);
    }

    /// Adds samples of zero duration until there are `count` samples in total.
    pub(crate) fn filled_to(mut self, count: u64) -> Self {
        self.counts[0] += count.saturating_sub(self.count());
        self
    }

    /// The number of samples.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// The sum of all samples.
    pub fn sum_seconds(&self) -> f64 {
        self.sum_nanoseconds as f64 / 1e9
    }

    /// Each exported bucket bound, with the number of samples below it.
    pub fn cumulative(&self) -> impl Iterator<Item = (Duration, u64)> {
        SHOWN.map(|power| {
            (Duration::from_nanos(1 << power), self.counts[..power * PART_COUNT].iter().sum())
        })
    }

    /// Estimates the quantile `share` (from 0 to 1), with a relative error of at most an eighth.
    /// Samples below 8 ns count as zero. `None` if there are no samples.
    pub fn quantile(&self, share: f64) -> Option<Duration> {
        let rank = share * self.count() as f64;
        let mut total = 0;
        let bucket = self.counts.iter().position(|count| {
            total += count;
            total > 0 && total as f64 >= rank
        });
        bucket.map(middle)
    }
}

/// The midpoint of a bucket. Interpolating instead could be off by the bucket's whole width,
/// because the waits for an overloaded key all cluster just below the callers' timeout.
fn middle(bucket: usize) -> Duration {
    let start = 1_u64 << (bucket / PART_COUNT);
    let part = (bucket % PART_COUNT) as u64;
    match start >> PART_BITS {
        // Samples of zero end up in these lowest buckets.
        0 | 1 => Duration::ZERO,
        width => Duration::from_nanos(start + part * width + width / 2),
    }
}

impl Default for Histogram {
    fn default() -> Self {
        Self { counts: [0; BUCKET_COUNT], sum_nanoseconds: 0 }
    }
}

impl Add for Histogram {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            counts: std::array::from_fn(|at| self.counts[at] + other.counts[at]),
            sum_nanoseconds: self.sum_nanoseconds + other.sum_nanoseconds,
        }
    }
}

/// Subtracting an earlier copy of a histogram leaves the samples recorded since then.
impl Sub for Histogram {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            counts: std::array::from_fn(|at| self.counts[at].saturating_sub(earlier.counts[at])),
            sum_nanoseconds: self.sum_nanoseconds.saturating_sub(earlier.sum_nanoseconds),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(times: &[u64]) -> Histogram {
        let mut histogram = Histogram::default();
        times.iter().for_each(|time| histogram.record(*time));
        histogram
    }

    #[test]
    fn a_time_counts_for_every_bound_above_it() {
        let histogram = of(&[0, 65_535, 65_537, 255_000_000_000, u64::MAX, u64::MAX]);
        let counts: Vec<_> = histogram.cumulative().map(|(_, count)| count).collect();
        assert_eq!((&counts[..2], &counts[21..]), (&[2, 3][..], &[3, 4][..]));
        assert_eq!(histogram.count(), 6);
        assert!(histogram.sum_seconds() > 1.9 * u64::MAX as f64 / 1e9);
    }

    #[test]
    fn equal_times_are_estimated_to_within_an_eighth() {
        let times = std::iter::successors(Some(1_000_u64), |time| time.checked_add(time / 16));
        for time in [5_000_000_000, 0, 1 << 32, u64::MAX].into_iter().chain(times) {
            for share in [0.5, 0.99] {
                let estimate = of(&[time; 3]).quantile(share).expect("times").as_nanos() as u64;
                assert!(estimate.abs_diff(time) <= time / 8, "{estimate} ns for {time} ns");
            }
        }
    }

    #[test]
    fn quantiles_are_within_the_bucket_of_the_true_time() {
        let earlier = of(&[1 << 30]);
        let recent = earlier + of(&[1_500, 1_500]).filled_to(100) - earlier;
        assert_eq!(recent.quantile(0.5), Some(Duration::ZERO));
        assert_eq!(recent.quantile(0.99), Some(Duration::from_nanos(1_408)));
        assert_eq!(of(&[]).quantile(0.5), None);
    }
}
