//! What the connections of an application may do.

use ticketing_wire_codec::Keys;

/// The name of an application and its limits.
#[derive(Debug, PartialEq, Eq)]
pub struct Rights {
    name: Box<str>,
    /// The allowed key prefixes, sorted. None starts with another, so at most one matches a key.
    prefixes: Vec<Box<[u8]>>,
    /// The prefixes that fit into a `u128`, also sorted. For most applications, that is all of
    /// them.
    short: Vec<ShortPrefix>,
    connection_count_max: Option<u32>,
}

const SHORT_PREFIX_SIZE_BYTES_MAX: usize = size_of::<u128>();

/// A short prefix packed into an integer, so that it can be compared without calling `memcmp`.
#[derive(Debug, PartialEq, Eq)]
struct ShortPrefix {
    value: u128,
    mask: u128,
}

impl ShortPrefix {
    fn new(prefix: &[u8]) -> Option<Self> {
        let mut mask = [0; SHORT_PREFIX_SIZE_BYTES_MAX];
        mask.get_mut(..prefix.len())?.fill(u8::MAX);
        let mask = u128::from_be_bytes(mask);
        Some(Self { value: head(prefix) & mask, mask })
    }
}

/// The first 16 bytes of `text` as a big-endian integer. Shorter input is padded with `0xFF`, which
/// never occurs in UTF-8.
#[inline]
fn head(text: &[u8]) -> u128 {
    let filled = || {
        let mut bytes = [u8::MAX; SHORT_PREFIX_SIZE_BYTES_MAX];
        bytes[..text.len()].copy_from_slice(text);
        bytes
    };
    u128::from_be_bytes(text.first_chunk().copied().unwrap_or_else(filled))
}

impl Rights {
    /// Creates an application's rights. An empty prefix allows every key.
    pub fn new<'a>(
        name: &str,
        prefixes: impl IntoIterator<Item = &'a str>,
        connection_count_max: Option<u32>,
    ) -> Self {
        let mut prefixes: Vec<Box<[u8]>> =
            prefixes.into_iter().map(|prefix| prefix.as_bytes().into()).collect();
        prefixes.sort_unstable();
        prefixes.dedup_by(|later, earlier| later.starts_with(earlier));
        let short = prefixes.iter().filter_map(|prefix| ShortPrefix::new(prefix)).collect();
        Self { name: name.into(), prefixes, short, connection_count_max }
    }

    /// The name of the application.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The application's own limit on connections to this server, if it has one.
    pub const fn connection_count_max(&self) -> Option<u32> {
        self.connection_count_max
    }

    /// The allowed key prefixes, omitting any that a shorter prefix already covers.
    pub fn prefixes(&self) -> impl Iterator<Item = &[u8]> {
        self.prefixes.iter().map(|prefix| &**prefix)
    }

    /// The first of these keys that begins with none of the prefixes.
    #[inline]
    pub(crate) fn foreign<'a>(&self, keys: Keys<'a>) -> Option<&'a [u8]> {
        match keys {
            Keys::One(key) if self.has_short_prefix(key) => None,
            keys => self.search(keys),
        }
    }

    #[inline]
    fn has_short_prefix(&self, key: &[u8]) -> bool {
        let head = head(key);
        let before = &self.short[..self.short.partition_point(|prefix| prefix.value <= head)];
        before.last().is_some_and(|prefix| head & prefix.mask == prefix.value)
    }

    #[inline(never)]
    fn search<'a>(&self, keys: Keys<'a>) -> Option<&'a [u8]> {
        match keys {
            Keys::One(key) => (!self.allows(key)).then_some(key),
            Keys::Set(mut set) => set.find(|key| !self.allows(key)),
        }
    }

    /// Whether the key begins with one of the prefixes.
    #[inline]
    pub fn allows(&self, key: &[u8]) -> bool {
        let candidate = match &self.prefixes[..] {
            [only] => Some(only),
            all => all[..all.partition_point(|prefix| **prefix <= *key)].last(),
        };
        candidate.is_some_and(|prefix| key.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(rights: &Rights, key: &str) -> bool {
        rights.foreign(Keys::One(key.as_bytes())).is_none()
    }

    #[test]
    fn a_key_is_allowed_exactly_if_it_begins_with_a_prefix() {
        let texts = ["", "a", "aa", "ab", "aba", "b", "ba", "bb"];
        for chosen in 0..1_u32 << texts.len() {
            let prefixes = || (0..).zip(texts).filter(|(at, _)| chosen >> at & 1 == 1);
            let rights = Rights::new("name", prefixes().map(|(_, text)| text), None);
            for key in ["a", "aa", "aab", "ab", "aba", "abb", "b", "ba", "bab", "bb", "c"] {
                for key in [key.to_owned(), format!("{key:-<16}"), format!("{key:a<40}")] {
                    let expected = prefixes().any(|(_, prefix)| key.starts_with(prefix));
                    assert_eq!(allows(&rights, &key), expected, "{key}, {rights:?}");
                }
            }
        }
    }

    #[test]
    fn every_byte_of_a_prefix_counts() {
        for size in 1..40 {
            let rights = Rights::new("name", [&*"a".repeat(size)], None);
            for place in 0..40 {
                let key = format!("{:a<40}", "a".repeat(place) + "b");
                assert_eq!(allows(&rights, &key), place >= size, "{key}, {rights:?}");
            }
        }
    }
}
