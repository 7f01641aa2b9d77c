//! The steps in which a pool of the table grows.

use alloc::vec::Vec;

/// A full pool grows by this fraction of its size. Large blocks of memory grow without being
/// copied, so doubling them would save little time and leave up to half of them unused.
const GROWTH_DIVISOR: usize = 8;
/// A pool grows by no more than this at once.
const GROWTH_SIZE_BYTES_MAX: usize = 64 << 20;
/// A step takes at most this fraction of the memory that is left. So all pools reach the limit
/// together, and little of it stays unused.
const LEFT_DIVISOR: usize = 8;

/// Returns how many more entries fit into the memory of `entries`. If those are fewer than `count`,
/// allocates more, but at most `bytes_left`.
pub(crate) fn make_room<T>(entries: &mut Vec<T>, count: usize, bytes_left: &mut usize) -> usize {
    let used = entries.len();
    let capacity = entries.capacity();
    if capacity - used < count {
        let step_bytes_max = GROWTH_SIZE_BYTES_MAX.min(*bytes_left / LEFT_DIVISOR);
        let step = (capacity / GROWTH_DIVISOR).min(step_bytes_max / size_of::<T>());
        let more = count.max(step);
        let growth_bytes = (used + more - capacity) * size_of::<T>();
        if growth_bytes <= *bytes_left && entries.try_reserve_exact(more).is_ok() {
            *bytes_left -= growth_bytes;
        }
    }
    entries.capacity() - used
}
