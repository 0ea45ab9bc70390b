//! Operations on AVX2 vectors.

use std::arch::x86_64::{
    __m256i, _mm256_permute2x128_si256, _mm256_set1_epi32, _mm256_unpackhi_epi32,
    _mm256_unpackhi_epi64, _mm256_unpacklo_epi32, _mm256_unpacklo_epi64,
};

/// Number of 32-bit words in a vector.
pub(super) const LANES: usize = 8;

/// Exchanges the rows and columns of 8 × 8 words.
#[target_feature(enable = "avx2")]
#[inline]
pub(super) fn transpose(rows: [__m256i; 8]) -> [__m256i; 8] {
    // The instructions work on each half of a vector by itself.
    let in_halves = |a, b, c, d| {
        let low = [_mm256_unpacklo_epi32(a, b), _mm256_unpacklo_epi32(c, d)];
        let high = [_mm256_unpackhi_epi32(a, b), _mm256_unpackhi_epi32(c, d)];
        [
            _mm256_unpacklo_epi64(low[0], low[1]),
            _mm256_unpackhi_epi64(low[0], low[1]),
            _mm256_unpacklo_epi64(high[0], high[1]),
            _mm256_unpackhi_epi64(high[0], high[1]),
        ]
    };
    let top = in_halves(rows[0], rows[1], rows[2], rows[3]);
    let bottom = in_halves(rows[4], rows[5], rows[6], rows[7]);
    let mut columns = rows;
    for word in 0..4 {
        columns[word] = _mm256_permute2x128_si256::<0x20>(top[word], bottom[word]);
        columns[word + 4] = _mm256_permute2x128_si256::<0x31>(top[word], bottom[word]);
    }
    columns
}

#[target_feature(enable = "avx2")]
#[inline]
pub(super) fn splat(word: u32) -> __m256i {
    _mm256_set1_epi32(word.cast_signed())
}
