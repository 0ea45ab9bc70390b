//! SHA-256 with a different input in each lane of the AVX2 vectors. The names are those of FIPS 180-4.

use std::arch::x86_64::{
    __m256i, _mm256_add_epi32, _mm256_and_si256, _mm256_shuffle_epi8, _mm256_slli_epi32,
    _mm256_srli_epi32, _mm256_xor_si256,
};

use fearless_simd::{Avx2, SimdFrom, u8x32};

use super::vectors::{LANES, splat, transpose};

const BLOCK_LEN: usize = 64;
/// Number of lanes that must be busy on average to be faster than one input after the other.
const BUSY_LANES_MIN: usize = 3;

const INITIAL: [u32; 8] = [
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
];
const K: [u32; 64] = [
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
];

pub(super) fn hashes(simd: Avx2, inputs: &[&[u8]]) -> Vec<[u8; 32]> {
    let mut hashes = vec![[0; 32]; inputs.len()];
    // A group takes as long as its longest input.
    let mut order = Vec::from_iter(0..inputs.len());
    order.sort_by_key(|&number| inputs[number].len());
    while let Some(&longest) = order.last() {
        let start = order.len().saturating_sub(LANES);
        let lens = order[start..].iter().map(|&number| inputs[number].len());
        if lens.sum::<usize>() < BUSY_LANES_MIN * inputs[longest].len() {
            hashes[longest] = super::sha256(inputs[longest]);
            order.pop();
            continue;
        }
        let group = Vec::from_iter(
            order[start..]
                .iter()
                .map(|&number| Padded::new(inputs[number])),
        );
        for (number, hash) in order.drain(start..).zip(hash_group(simd, &group)) {
            hashes[number] = hash;
        }
    }
    hashes
}

struct Padded<'a> {
    whole_blocks: &'a [[u8; BLOCK_LEN]],
    /// Rest of the input, with its padding and its length.
    tail: [[u8; BLOCK_LEN]; 2],
    /// Number of all blocks.
    count: usize,
}

impl<'a> Padded<'a> {
    fn new(input: &'a [u8]) -> Self {
        let (whole_blocks, rest) = input.as_chunks();
        let bits = (8 * input.len() as u64).to_be_bytes();
        let end = (rest.len() + 1 + bits.len()).next_multiple_of(BLOCK_LEN);
        let mut tail = [[0; BLOCK_LEN]; 2];
        let bytes = tail.as_flattened_mut();
        bytes[..rest.len()].copy_from_slice(rest);
        bytes[rest.len()] = 0x80;
        bytes[end - bits.len()..end].copy_from_slice(&bits);
        let count = whole_blocks.len() + end / BLOCK_LEN;
        Self {
            whole_blocks,
            tail,
            count,
        }
    }

    /// Returns arbitrary bytes after the last block.
    #[inline]
    fn block(&self, number: usize) -> &[u8; BLOCK_LEN] {
        let in_tail = || &self.tail[(number - self.whole_blocks.len()) % 2];
        self.whole_blocks.get(number).unwrap_or_else(in_tail)
    }
}

fearless_simd::kernel!(
    /// Hashes inputs that are sorted by length.
    fn hash_group(simd: Avx2, group: &[Padded<'_>]) -> [[u8; 32]; LANES] {
        let load = |bytes: &[u8; 32]| __m256i::from(u8x32::simd_from(simd, *bytes));
        let big_endian = load(&std::array::from_fn(|at| at as u8 ^ 3));
        let mut state = INITIAL.map(|word| splat(word));
        let mut hashes = [[0; 32]; LANES];
        let mut done = 0;
        for (ending, input) in group.iter().enumerate() {
            for number in done..input.count {
                let mut low = [splat(0); LANES];
                let mut high = low;
                for (lane, input) in group.iter().enumerate() {
                    let (halves, _) = input.block(number).as_chunks();
                    low[lane] = _mm256_shuffle_epi8(load(&halves[0]), big_endian);
                    high[lane] = _mm256_shuffle_epi8(load(&halves[1]), big_endian);
                }
                compress(&mut state, [transpose(low), transpose(high)]);
            }
            done = input.count;
            let hash = _mm256_shuffle_epi8(transpose(state)[ending], big_endian);
            hashes[ending] = u8x32::simd_from(simd, hash).into();
        }
        hashes
    }
);

#[target_feature(enable = "avx2")]
#[inline]
fn compress(state: &mut [__m256i; 8], mut message: [[__m256i; 8]; 2]) {
    let add = |x, y| _mm256_add_epi32(x, y);
    let xor = |x, y| _mm256_xor_si256(x, y);
    // Combines some rotations of a word with another value.
    macro_rules! sigma {
        ($x:expr, [$($bits:literal),*], $other:expr) => {{
            let mut all = $other;
            $(all = xor(all, xor(_mm256_srli_epi32::<$bits>($x), _mm256_slli_epi32::<{ 32 - $bits }>($x)));)*
            all
        }};
    }
    // The last 16 words of the schedule.
    let w = message.as_flattened_mut();
    let mut variables = *state;
    for (pass, k) in K.as_chunks::<16>().0.iter().enumerate() {
        // The compiler would not unroll a loop, and so would move all variables in each step.
        macro_rules! steps {
            ($($number:literal)*) => {$(
                let t: usize = $number;
                if pass > 0 {
                    let [x, y] = [w[(t + 1) % 16], w[(t + 14) % 16]];
                    let s0 = sigma!(x, [7, 18], _mm256_srli_epi32::<3>(x));
                    let s1 = sigma!(y, [17, 19], _mm256_srli_epi32::<10>(y));
                    w[t] = add(add(w[t], w[(t + 9) % 16]), add(s0, s1));
                }
                let [a, b, c, d, e, f, g, h] = variables;
                let choice = xor(g, _mm256_and_si256(e, xor(f, g)));
                let majority = xor(b, _mm256_and_si256(xor(a, b), xor(b, c)));
                let t1 = add(add(h, add(splat(k[t]), w[t])), add(choice, sigma!(e, [6, 11, 25], splat(0))));
                let t2 = add(majority, sigma!(a, [2, 13, 22], splat(0)));
                variables = [add(t1, t2), a, b, c, add(d, t1), e, f, g];
            )*};
        }
        steps!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    }
    for (word, variable) in state.iter_mut().zip(&variables) {
        *word = add(*word, *variable);
    }
}
