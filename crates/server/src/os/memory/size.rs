//! Parses memory sizes such as `400M` and `1.5Gi`.

use crate::limits::MEMORY_LIMIT_SIZE_BYTES_MIN;
use bytesize::ByteSize;
use std::str::FromStr;
use ticketing_auth::bare;

/// A memory limit that is no smaller than the minimum that the server accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemorySize(usize);

/// The error for a memory size that is malformed, too small or too large.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a size of at least {}M, in bytes or with a unit, such as 400M or 1.5Gi",
    MEMORY_LIMIT_SIZE_BYTES_MIN / 1_000_000
)]
pub(crate) struct MemorySizeError;

impl MemorySize {
    /// The number of bytes.
    pub(crate) const fn bytes(self) -> usize {
        self.0
    }
}

impl FromStr for MemorySize {
    type Err = MemorySizeError;

    fn from_str(text: &str) -> Result<Self, MemorySizeError> {
        let size = bare(text).parse::<ByteSize>().map_err(|_| MemorySizeError)?;
        match usize::try_from(size.as_u64()) {
            // A size that overflows is parsed as the largest number, which would lift the limit.
            Ok(bytes @ MEMORY_LIMIT_SIZE_BYTES_MIN..usize::MAX) => Ok(Self(bytes)),
            _ => Err(MemorySizeError),
        }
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
        for text in ["1.5Gi", "1.50 GiB", "1536Mi", "1.5gi", "\"1.5Gi\"\r"] {
            assert_eq!(bytes(text), Ok(3 << 29), "{text}");
        }
        assert_eq!(["512MB", "512m", "0.512G"].map(bytes), [Ok(512_000_000); 3]);
        assert_eq!(["2.01G", "1.1Gi"].map(bytes), [Ok(2_010_000_000), Ok(1_181_116_006)]);
        assert_eq!(["1T", "1Ti"].map(bytes), [Ok(1_000_000_000_000), Ok(1 << 40)]);
        for text in ["18446744073709551616", "16Ei", "1e9"] {
            assert_eq!(bytes(text), Err(MemorySizeError), "{text}");
        }
        for text in ["", "0", "M", "-64M", "1K", "1,5G", "1.000.000K", "99999999999999999G", "€"]
        {
            assert_eq!(bytes(text), Err(MemorySizeError), "{text}");
        }
    }
}
