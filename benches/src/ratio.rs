//! The mean of measured ratios, and how certain it is.

use std::fmt;

/// Fewer ratios give no useful interval.
pub(crate) const RATIO_COUNT_MIN: usize = 5;

/// A geometric mean.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Ratio {
    pub(crate) mean: f64,
    /// The confidence interval of 95 %, if there were at least [`RATIO_COUNT_MIN`] ratios.
    pub(crate) interval: Option<[f64; 2]>,
}

impl Ratio {
    /// Returns `None` if there are no ratios.
    pub(crate) fn of(ratios: impl Iterator<Item = f64>) -> Option<Self> {
        let logs: Vec<f64> = ratios.map(f64::ln).collect();
        let count = logs.len() as f64;
        let mean = logs.iter().sum::<f64>() / count;
        let interval = (logs.len() >= RATIO_COUNT_MIN).then(|| {
            let variance = logs.iter().map(|log| (log - mean).powi(2)).sum::<f64>() / (count - 1.0);
            let margin = student(count - 1.0) * (variance / count).sqrt();
            [(mean - margin).exp(), (mean + margin).exp()]
        });
        (!logs.is_empty()).then(|| Self { mean: mean.exp(), interval })
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = if self.mean < 1.5 { 3 } else { 2 };
        write!(f, "{:.digits$}", self.mean)?;
        self.interval
            .map_or(Ok(()), |[low, high]| write!(f, " ({low:.digits$} to {high:.digits$})"))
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
        let text = |ratios: [f64; 5]| Ratio::of(ratios.into_iter()).expect("five").to_string();
        assert_eq!(text([1.1; 5]), "1.100 (1.100 to 1.100)");
        assert_eq!(text([2.0, 0.5, 2.0, 0.5, 1.0]), "1.000 (0.423 to 2.364)");
    }
}
