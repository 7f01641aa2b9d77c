//! Sizes as operators write them.

use crate::limits::MEMORY_LIMIT_SIZE_BYTES_MIN;
use std::str::FromStr;

/// An amount of memory that the server can work with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemorySize(usize);

/// Units, as in Kubernetes.
const UNITS: [(&str, usize); 7] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("K", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("", 1),
];

/// Not an amount of memory that the server can work with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not a size of at least {}M; write a number of bytes, or 400M, 2Gi",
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
        let digits = text.trim_end_matches(|end: char| !end.is_ascii_digit());
        let unit = &text[digits.len()..];
        let factor = UNITS.iter().find_map(|(name, factor)| (*name == unit).then_some(*factor));
        let count: usize = digits.parse().map_err(|_| MemorySizeError)?;
        let bytes = factor.and_then(|factor| count.checked_mul(factor)).ok_or(MemorySizeError)?;
        if bytes < MEMORY_LIMIT_SIZE_BYTES_MIN { Err(MemorySizeError) } else { Ok(Self(bytes)) }
    }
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
        for text in ["", "0", "M", "64m", "64 M", "-64M", "1K", "6.4G", "99999999999999999G", "€"]
        {
            assert_eq!(bytes(text), Err(MemorySizeError), "{text}");
        }
    }
}
