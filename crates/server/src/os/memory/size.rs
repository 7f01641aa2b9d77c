//! Parses memory sizes such as `400M` and `1.5Gi`.

use crate::limits::MEMORY_LIMIT_SIZE_BYTES_MIN;
use std::str::FromStr;
use ticketing_auth::bare;

/// A memory limit that is no smaller than the minimum that the server accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemorySize(usize);

/// Units, as in Kubernetes. A `B` may follow, and the case does not matter.
const UNITS: [(&str, u128); 9] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
    ("K", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("T", 1_000_000_000_000),
    ("", 1),
];

/// The error for a memory size that is malformed or too small.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a size of at least {}M, in bytes or with a unit, such as 400M or 1.5Gi",
    MEMORY_LIMIT_SIZE_BYTES_MIN / 1_000_000
)]
pub struct MemorySizeError;

impl MemorySize {
    /// The number of bytes.
    pub const fn bytes(self) -> usize {
        self.0
    }
}

impl FromStr for MemorySize {
    type Err = MemorySizeError;

    fn from_str(text: &str) -> Result<Self, MemorySizeError> {
        let bytes = parse_bytes(bare(text)).ok_or(MemorySizeError)?;
        if bytes < MEMORY_LIMIT_SIZE_BYTES_MIN { Err(MemorySizeError) } else { Ok(Self(bytes)) }
    }
}

fn parse_bytes(text: &str) -> Option<usize> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit = unit.strip_suffix(['B', 'b']).unwrap_or(unit);
    let (_, factor) = UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit))?;
    let number = number.trim_end();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    (digits.checked_mul(*factor)? / scale).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_the_units_of_kubernetes() {
        let bytes = |text: &str| text.parse().map(MemorySize::bytes);
        assert_eq!(bytes("64000000"), Ok(64_000_000));
        assert_eq!(bytes("64M"), Ok(64_000_000));
        assert_eq!(bytes("64Mi"), Ok(64 << 20));
        assert_eq!(bytes("2G"), Ok(2_000_000_000));
        assert_eq!(bytes("2Gi"), Ok(2 << 30));
        assert_eq!(bytes("65536Ki"), Ok(64 << 20));
        for text in ["1.5Gi", "1.50 GiB", "1536Mi", "1.5gi", "\"1.5Gi\"\r"] {
            assert_eq!(bytes(text), Ok(3 << 29), "{text}");
        }
        assert_eq!(["512MB", "512m", "0.512G"].map(bytes), [Ok(512_000_000); 3]);
        for text in ["", "0", "M", "-64M", "1K", "1,5G", "1.000.000K", "99999999999999999G", "€"]
        {
            assert_eq!(bytes(text), Err(MemorySizeError), "{text}");
        }
    }
}
