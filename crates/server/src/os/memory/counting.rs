//! An allocator that counts allocated bytes. The counting costs little, because serving requests
//! doesn't allocate in the steady state.

use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicUsize, Ordering};

/// Wraps the system allocator and counts the allocated bytes. The `ticketing-server` binary
/// installs it so that the server knows how much memory it is using.
#[derive(Debug)]
pub struct CountingAllocator;

static ALLOCATED_BYTES: AtomicUsize = AtomicUsize::new(0);

/// Returns the number of bytes currently allocated, or 0 if the process uses another allocator.
pub(super) fn allocated_bytes() -> usize {
    ALLOCATED_BYTES.load(Ordering::Relaxed)
}

// SAFETY: every call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller upholds the contract of `alloc`.
        let block = unsafe { System.alloc(layout) };
        count(block, 0, layout.size());
        block
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller upholds the contract of `alloc_zeroed`.
        let block = unsafe { System.alloc_zeroed(layout) };
        count(block, 0, layout.size());
        block
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller upholds the contract of `dealloc`.
        unsafe { System.dealloc(block, layout) };
        count(block, layout.size(), 0);
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller upholds the contract of `realloc`.
        let block = unsafe { System.realloc(block, layout, size) };
        count(block, layout.size(), size);
        block
    }
}

/// Records a block's change in size, unless the allocation failed.
fn count(block: *mut u8, before: usize, after: usize) {
    if !block.is_null() {
        ALLOCATED_BYTES.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
    }
}
