//! Stores the bytes of a key in fixed-size cells, padding the last cell with zeros. Keys are
//! compared cell by cell, and those of up to 48 bytes are also copied that way. This avoids calls
//! to `memcmp` and `memcpy`, which are slow with musl.

pub(crate) const CELL_SIZE_BYTES: usize = 16;

pub(crate) type Cell = [u8; CELL_SIZE_BYTES];

/// Returns the number of cells for a key of this size.
pub(crate) const fn cell_count(size_bytes: usize) -> usize {
    size_bytes.div_ceil(CELL_SIZE_BYTES)
}

/// Copies a non-empty key into `cells`, which must have exactly the length that the key needs.
#[inline(always)]
pub(crate) fn write(cells: &mut [Cell], key: &[u8]) {
    let [front @ .., last] = cells else { return };
    *last = last_cell(key);
    match (front, key.as_chunks().0) {
        ([], _) => {}
        ([cell], [first, ..]) => *cell = *first,
        ([cell, other], [first, second, ..]) => {
            *cell = *first;
            *other = *second;
        }
        (front, whole) => front.copy_from_slice(&whole[..front.len()]),
    }
}

/// Whether `cells` contain `key`. The caller must have checked that the key lengths are equal.
#[inline(always)]
pub(crate) fn are_equal(cells: &[Cell], key: &[u8]) -> bool {
    let [front @ .., last] = cells else { return false };
    *last == last_cell(key) && front.iter().zip(key.as_chunks().0).all(|(cell, part)| cell == part)
}

/// Returns the key's last cell, padded with zeros. For keys of 8 bytes or more, this uses
/// overlapping fixed-size loads and shifts instead of a variable-length copy.
#[inline(always)]
fn last_cell(key: &[u8]) -> Cell {
    let size = key.len();
    let number = if let Some(end) = key.last_chunk() {
        u128::from_le_bytes(*end) >> (size.wrapping_neg() % CELL_SIZE_BYTES * 8)
    } else if let (Some(start), Some(end)) = (key.first_chunk(), key.last_chunk()) {
        let [start, end] = [start, end].map(|half| u128::from(u64::from_le_bytes(*half)));
        start | end << ((size - size_of::<u64>()) * 8)
    } else {
        key.iter().rfold(0, |number, byte| number << 8 | u64::from(*byte)).into()
    };
    number.to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::KEY_SIZE_BYTES_MAX;
    use std::vec::Vec;

    #[test]
    fn a_key_of_any_size_comes_back_and_differs_from_others_in_any_byte() {
        for size in 1..=KEY_SIZE_BYTES_MAX {
            let key: Vec<u8> = (0..size as u8).map(|byte| 255 - byte).collect();
            let mut cells = std::vec![[7; CELL_SIZE_BYTES]; cell_count(size)];
            write(&mut cells, &key);
            assert_eq!(cells.as_flattened()[..size], key);
            assert!(are_equal(&cells, &key));
            for at in 0..size {
                let mut other = key.clone();
                other[at] ^= 1;
                assert!(!are_equal(&cells, &other), "byte {at} of {size}");
            }
        }
    }
}
