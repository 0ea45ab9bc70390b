//! BLAKE3 with a different input in each lane of the AVX2 vectors. The names are those of the BLAKE3 specification.

use std::arch::x86_64::{
    __m256i, _mm256_add_epi32, _mm256_or_si256, _mm256_slli_epi32, _mm256_srli_epi32,
    _mm256_xor_si256,
};

use blake3::{
    BLOCK_LEN, CHUNK_LEN,
    hazmat::{self, Mode},
};
use fearless_simd::{Avx2, SimdFrom, u8x32, u32x8};

use super::vectors::{LANES, splat, transpose};

/// Length in bytes from which one input fills the vectors of the `blake3` crate.
const LONG_LEN: usize = LANES * CHUNK_LEN;

const IV: [u32; 4] = [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a];
const CHUNK_START: u32 = 1;
const CHUNK_END: u32 = 2;
const ROOT: u32 = 8;
const KEYED_HASH: u32 = 16;

/// Chunks with the same number of blocks, one in each lane.
#[derive(Default)]
struct Group<'a> {
    count: usize,
    chunks: [&'a [u8]; LANES],
    counters: [u32; LANES],
    /// Flags of the last blocks.
    flags: [u32; LANES],
    /// Positions for the chaining values.
    targets: [usize; LANES],
}

pub(super) fn keyed_hashes(simd: Avx2, key: &[u8; 32], inputs: &[&[u8]]) -> Vec<[u8; 32]> {
    // The hashes come first, and then the chaining values of the inputs with several chunks.
    let mut values = vec![[0; 32]; inputs.len()];
    let mut trees = Vec::new();
    let mut groups: [Group<'_>; CHUNK_LEN / BLOCK_LEN] = Default::default();
    for (number, input) in inputs.iter().enumerate() {
        if input.is_empty() || input.len() >= LONG_LEN {
            values[number] = blake3::keyed_hash(key, input).into();
            continue;
        }
        let is_root = input.len() <= CHUNK_LEN;
        let first = if is_root { number } else { values.len() };
        if !is_root {
            values.resize(first + input.len().div_ceil(CHUNK_LEN), [0; 32]);
            trees.push((number, first..values.len()));
        }
        for (counter, chunk) in (0..).zip(input.chunks(CHUNK_LEN)) {
            let group = &mut groups[(chunk.len() - 1) / BLOCK_LEN];
            group.chunks[group.count] = chunk;
            group.counters[group.count] = counter;
            group.flags[group.count] = CHUNK_END | if is_root { ROOT } else { 0 };
            group.targets[group.count] = first + counter as usize;
            group.count += 1;
            if group.count == LANES {
                hash_group(simd, key, group, &mut values);
                group.count = 0;
            }
        }
    }
    for group in groups.iter_mut().filter(|group| group.count > 0) {
        let filler = group.chunks[0];
        group.chunks[group.count..].fill(filler);
        hash_group(simd, key, group, &mut values);
    }
    let mode = Mode::KeyedHash(key);
    for (number, leaves) in trees {
        let [left, right] = children(&values[leaves], mode);
        values[number] = hazmat::merge_subtrees_root(&left, &right, mode).into();
    }
    values.truncate(inputs.len());
    values
}

/// Returns the chaining values of the two subtrees over at least two leaves.
fn children(leaves: &[[u8; 32]], mode: Mode<'_>) -> [[u8; 32]; 2] {
    let (left, right) = leaves.split_at(leaves.len().next_power_of_two() / 2);
    [left, right].map(|leaves| {
        if let [leaf] = leaves {
            return *leaf;
        }
        let [left, right] = children(leaves, mode);
        hazmat::merge_subtrees_non_root(&left, &right, mode)
    })
}

fearless_simd::kernel!(
    fn hash_group(simd: Avx2, key: &[u8; 32], group: &Group<'_>, values: &mut [[u8; 32]]) {
        let words = |words: [u32; LANES]| __m256i::from(u32x8::simd_from(simd, words));
        let load = |bytes: &[u8; 32]| __m256i::from(u8x32::simd_from(simd, *bytes));
        let last = (group.chunks[0].len() - 1) / BLOCK_LEN * BLOCK_LEN;
        let mut last_blocks = [[0; BLOCK_LEN]; LANES];
        let mut last_lens = [0; LANES];
        for (lane, chunk) in group.chunks.iter().enumerate() {
            let rest = &chunk[last..];
            last_blocks[lane][..rest.len()].copy_from_slice(rest);
            last_lens[lane] = rest.len() as u32;
        }
        let mut chaining = transpose([load(key); LANES]);
        for start in (0..=last).step_by(BLOCK_LEN) {
            let mut low = [splat(0); LANES];
            let mut high = low;
            for (lane, chunk) in group.chunks.iter().enumerate() {
                let block = if start == last {
                    &last_blocks[lane]
                } else {
                    &chunk[start..]
                };
                let (halves, _) = block.as_chunks();
                low[lane] = load(&halves[0]);
                high[lane] = load(&halves[1]);
            }
            let mut flags = splat(KEYED_HASH | if start == 0 { CHUNK_START } else { 0 });
            let mut lens = splat(BLOCK_LEN as u32);
            if start == last {
                flags = _mm256_or_si256(flags, words(group.flags));
                lens = words(last_lens);
            }
            let parameters = [words(group.counters), splat(0), lens, flags];
            compress(
                &mut chaining,
                &[transpose(low), transpose(high)],
                parameters,
            );
        }
        for (target, value) in group.targets[..group.count]
            .iter()
            .zip(&transpose(chaining))
        {
            values[*target] = u8x32::simd_from(simd, *value).into();
        }
    }
);

/// Applies the compression function. `parameters` are the last four words of its state.
#[target_feature(enable = "avx2")]
#[inline]
fn compress(chaining: &mut [__m256i; 8], message: &[[__m256i; 8]; 2], parameters: [__m256i; 4]) {
    let m = message.as_flattened();
    let mut v = [splat(0); 16];
    for word in 0..4 {
        v[word] = chaining[word];
        v[word + 4] = chaining[word + 4];
        v[word + 8] = splat(IV[word]);
        v[word + 12] = parameters[word];
    }
    // Functions with target features cannot be forced inline, so these steps are macros.
    macro_rules! xor_rotate {
        ($x:literal, $y:literal, $bits:literal) => {
            let both = _mm256_xor_si256(v[$x], v[$y]);
            let low = _mm256_srli_epi32::<$bits>(both);
            v[$x] = _mm256_or_si256(low, _mm256_slli_epi32::<{ 32 - $bits }>(both));
        };
    }
    // Applies one half of the function G to four columns or diagonals, each with a word of the message.
    macro_rules! mix {
        ($first:literal, $second:literal: $($a:literal $b:literal $c:literal $d:literal $word:expr),*) => {
            $(v[$a] = _mm256_add_epi32(_mm256_add_epi32(v[$a], m[$word]), v[$b]);)*
            $(xor_rotate!($d, $a, $first);)*
            $(v[$c] = _mm256_add_epi32(v[$c], v[$d]);)*
            $(xor_rotate!($b, $c, $second);)*
        };
    }
    macro_rules! round {
        ($schedule:expr) => {
            let s: [usize; 16] = $schedule;
            mix!(16, 12: 0 4 8 12 s[0], 1 5 9 13 s[2], 2 6 10 14 s[4], 3 7 11 15 s[6]);
            mix!(8, 7: 0 4 8 12 s[1], 1 5 9 13 s[3], 2 6 10 14 s[5], 3 7 11 15 s[7]);
            mix!(16, 12: 0 5 10 15 s[8], 1 6 11 12 s[10], 2 7 8 13 s[12], 3 4 9 14 s[14]);
            mix!(8, 7: 0 5 10 15 s[9], 1 6 11 12 s[11], 2 7 8 13 s[13], 3 4 9 14 s[15]);
        };
    }
    round!([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]);
    round!([2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8]);
    round!([3, 4, 10, 12, 13, 2, 7, 14, 6, 5, 9, 0, 11, 15, 8, 1]);
    round!([10, 7, 12, 9, 14, 3, 13, 15, 4, 0, 11, 2, 5, 8, 1, 6]);
    round!([12, 13, 9, 11, 15, 10, 14, 8, 7, 2, 5, 3, 0, 1, 6, 4]);
    round!([9, 14, 11, 5, 8, 12, 15, 1, 13, 3, 0, 10, 2, 6, 4, 7]);
    round!([11, 15, 5, 0, 1, 9, 8, 6, 14, 10, 2, 12, 3, 4, 7, 13]);
    for (word, value) in chaining.iter_mut().enumerate() {
        *value = _mm256_xor_si256(v[word], v[word + 8]);
    }
}
