//! The growth policy for the lock table's pools.

use alloc::vec::Vec;

/// A full pool normally grows by its capacity divided by this number. Allocators can often grow a
/// large block without copying it, so doubling would save little time and leave up to half of the
/// memory unused.
const GROWTH_DIVISOR: usize = 8;
/// The most that a pool grows in one step, unless the caller asks for more.
const GROWTH_SIZE_BYTES_MAX: usize = 64 << 20;
/// A growth step is capped at the remaining memory divided by this number, unless the caller asks
/// for more. This keeps one pool's spare capacity from taking the memory that the others need.
const LEFT_DIVISOR: usize = 8;

/// Tries to reserve capacity for `count` more entries. Allocates at most `bytes_left`, and
/// subtracts the allocation from it. Returns how many more entries now fit.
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
