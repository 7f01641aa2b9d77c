//! A histogram of times that is cheap enough for every request: no search, no atomic operation and
//! no floating-point number.

use std::ops::{Add, RangeInclusive, Sub};
use std::time::Duration;

/// The bounds that are shown, as powers of two of nanoseconds: 66 µs to 275 s.
const SHOWN: RangeInclusive<usize> = 16..=38;
const BUCKET_COUNT: usize = u64::BITS as usize;

/// Numbers of times, in buckets that are powers of two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Histogram {
    /// Bucket `n` counts the times from 2^n nanoseconds up to twice that, and the first one 0 too.
    counts: [u64; BUCKET_COUNT],
    /// A million locks that are held all the time would fill 64 bits in five hours.
    sum_nanoseconds: u128,
}

impl Histogram {
    /// Adds one time.
    #[inline]
    pub fn record(&mut self, nanoseconds: u64) {
        self.counts[(nanoseconds | 1).ilog2() as usize] += 1;
        self.sum_nanoseconds += u128::from(nanoseconds);
    }

    /// Adds times of zero until there are `count` times.
    pub(crate) fn filled_to(mut self, count: u64) -> Self {
        self.counts[0] += count.saturating_sub(self.count());
        self
    }

    /// The number of times.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// The sum of all times.
    pub fn sum_seconds(&self) -> f64 {
        self.sum_nanoseconds as f64 / 1e9
    }

    /// Each bound, and the number of times below it.
    pub fn cumulative(&self) -> impl Iterator<Item = (Duration, u64)> {
        SHOWN.map(|power| (Duration::from_nanos(1 << power), self.counts[..power].iter().sum()))
    }

    /// Estimates the time that this share of all times stays below. `None` if there are none.
    pub fn quantile(&self, share: f64) -> Option<Duration> {
        let mut rank = share * self.count() as f64;
        for (power, count) in self.counts.map(|count| count as f64).into_iter().enumerate() {
            if count > 0.0 && rank <= count {
                let lower = Duration::from_nanos(if power == 0 { 0 } else { 1 << power });
                return Some(lower.mul_f64(1.0 + rank / count));
            }
            rank -= count;
        }
        None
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

/// The times since an earlier state.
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
    fn quantiles_are_within_the_bucket_of_the_true_time() {
        let earlier = of(&[1 << 30]);
        let recent = earlier + of(&[1_500, 1_500]).filled_to(100) - earlier;
        assert_eq!(recent.quantile(0.5), Some(Duration::ZERO));
        assert_eq!(recent.quantile(0.99), Some(Duration::from_nanos(1_536)));
        assert_eq!(of(&[]).quantile(0.5), None);
    }
}
