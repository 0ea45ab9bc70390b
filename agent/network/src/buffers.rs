//! Pool of large buffers for blocks and messages.
//!
//! The system clears pages that it hands out, which costs one page fault per 4 KiB. Reusing buffers avoids
//! this for code that reads blocks or messages in a loop.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use bytes::Bytes;

/// Maximum number of pooled buffers.
const SPARE_BUFFERS_MAX: usize = 16;
/// Range of pooled buffer sizes in bytes. Smaller buffers are cheap to allocate.
const SIZE_MIN: usize = 64 << 10;
const SIZE_MAX: usize = 2 << 20;

/// Pool of unused buffers, the most recently used first. Clones share the pool.
#[derive(Clone, Debug, Default)]
pub(crate) struct Buffers(Arc<Mutex<VecDeque<Vec<u8>>>>);

/// Bytes that return their buffer to the pool when dropped.
struct Lent {
    bytes: Vec<u8>,
    to: Buffers,
}

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        self.to.give(std::mem::take(&mut self.bytes));
    }
}

impl Buffers {
    /// Returns a buffer with a capacity between `size` and `size * 3 / 2` bytes, from the pool if possible.
    /// The buffer can contain old data.
    pub(crate) fn take(&self, size: usize) -> Vec<u8> {
        let mut spare = self.0.lock().expect("no panic while it is held");
        let fits = |buffer: &Vec<u8>| (size..=size + size / 2).contains(&buffer.capacity());
        let best = spare
            .iter()
            .enumerate()
            .filter(|(_, buffer)| fits(buffer))
            .min_by_key(|(_, buffer)| buffer.capacity())
            .map(|(place, _)| place);
        let kept = best.and_then(|place| spare.remove(place));
        drop(spare);
        kept.unwrap_or_else(|| Vec::with_capacity(size))
    }

    /// Converts a buffer to `Bytes` that return it to the pool when the last clone is dropped.
    pub(crate) fn lend(&self, bytes: Vec<u8>) -> Bytes {
        if bytes.capacity() < SIZE_MIN {
            return bytes.into();
        }
        let to = self.clone();
        Bytes::from_owner(Lent { bytes, to })
    }

    fn give(&self, buffer: Vec<u8>) {
        if !(SIZE_MIN..=SIZE_MAX).contains(&buffer.capacity()) {
            return;
        }
        let mut spare = self.0.lock().expect("no panic while it is held");
        spare.push_front(buffer);
        let oldest = if spare.len() > SPARE_BUFFERS_MAX {
            spare.pop_back()
        } else {
            None
        };
        drop((spare, oldest));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(buffers: &Buffers) -> Vec<usize> {
        let spare = buffers.0.lock().expect("no panic");
        spare.iter().map(Vec::capacity).collect()
    }

    #[test]
    fn reuses_a_buffer_once_its_last_slice_is_dropped() {
        let buffers = Buffers::default();
        let bytes = buffers.lend(vec![7; SIZE_MIN]);
        let part = bytes.slice(3..5);
        drop(bytes);
        assert!(kept(&buffers).is_empty());
        assert_eq!(part, [7, 7].as_slice());
        drop(part);
        assert_eq!(kept(&buffers), [SIZE_MIN]);
    }

    #[test]
    fn picks_the_smallest_suitable_buffer() {
        let buffers = Buffers::default();
        for size in [300_000, 200_000, 100_000] {
            buffers.give(Vec::with_capacity(size));
        }
        assert_eq!(buffers.take(190_000).capacity(), 200_000);
        assert_eq!(buffers.take(190_000).capacity(), 190_000, "a new one");
        assert_eq!(buffers.take(200_000).capacity(), 300_000);
        assert_eq!(kept(&buffers), [100_000]);
    }

    #[test]
    fn limits_the_number_of_spare_buffers() {
        let buffers = Buffers::default();
        for more in 0..2 * SPARE_BUFFERS_MAX {
            drop(buffers.lend(Vec::with_capacity(SIZE_MIN + more)));
        }
        let last: Vec<usize> = (SPARE_BUFFERS_MAX..2 * SPARE_BUFFERS_MAX)
            .map(|n| SIZE_MIN + n)
            .collect();
        assert_eq!(kept(&buffers), last.into_iter().rev().collect::<Vec<_>>());
        buffers.give(Vec::with_capacity(SIZE_MIN - 1));
        buffers.give(Vec::with_capacity(SIZE_MAX + 1));
        assert_eq!(kept(&buffers).len(), SPARE_BUFFERS_MAX);
        assert!(!kept(&buffers).contains(&(SIZE_MAX + 1)));
    }
}
