//! The mean of measured ratios, and how certain it is.

use std::fmt;

/// Fewer ratios give no useful interval.
pub(crate) const RATIO_COUNT_MIN: usize = 5;

/// A geometric mean with its confidence interval of 95 %.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Ratio {
    mean: f64,
    low: f64,
    high: f64,
}

impl Ratio {
    /// Panics if there are fewer than [`RATIO_COUNT_MIN`] ratios.
    pub(crate) fn of(ratios: impl Iterator<Item = f64>) -> Self {
        let logs: Vec<f64> = ratios.map(f64::ln).collect();
        assert!(logs.len() >= RATIO_COUNT_MIN, "too few ratios");
        let count = logs.len() as f64;
        let mean = logs.iter().sum::<f64>() / count;
        let variance = logs.iter().map(|log| (log - mean).powi(2)).sum::<f64>() / (count - 1.0);
        let margin = student(count - 1.0) * (variance / count).sqrt();
        Self { mean: mean.exp(), low: (mean - margin).exp(), high: (mean + margin).exp() }
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} ({:.3} to {:.3})", self.mean, self.low, self.high)
    }
}

/// The 97.5th percentile of Student's t-distribution, by the first terms of its series.
fn student(degrees: f64) -> f64 {
    [1.590, 2.556, 2.823, 2.372, 1.960].into_iter().fold(0.0, |sum, term| sum / degrees + term)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_percentiles_agree_with_the_tables() {
        for (degrees, expected) in [(4.0, 2.776), (9.0, 2.262), (29.0, 2.045), (120.0, 1.980)] {
            assert!((student(degrees) - expected).abs() < 0.001, "{degrees}");
        }
    }

    #[test]
    fn twice_and_half_cancel_out_and_widen_the_interval() {
        let text = |ratios: [f64; 5]| Ratio::of(ratios.into_iter()).to_string();
        assert_eq!(text([1.1; 5]), "1.100 (1.100 to 1.100)");
        assert_eq!(text([2.0, 0.5, 2.0, 0.5, 1.0]), "1.000 (0.423 to 2.364)");
    }
}
