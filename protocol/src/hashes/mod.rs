//! SHA-256, and BLAKE3 of several inputs at once.
//!
//! The `blake3` crate fills its vectors only from one input of many kilobytes, and rows and small chunks are much shorter.

#[cfg(target_arch = "x86_64")]
mod blake3_lanes;
#[cfg(target_arch = "x86_64")]
mod vectors;

use ring::digest::{SHA256, digest};

/// Hashes with `ring`, whose assembly is also fast on processors without SHA instructions.
#[must_use]
pub fn sha256(bytes: &[u8]) -> [u8; 32] {
    let hash = digest(&SHA256, bytes);
    hash.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// Returns [`blake3::keyed_hash`] of each input.
pub(crate) fn keyed_hashes(key: &[u8; 32], inputs: &[&[u8]]) -> Vec<[u8; 32]> {
    #[cfg(target_arch = "x86_64")]
    if inputs.len() >= vectors::LANES
        && let Some(simd) = fearless_simd::Level::new().as_avx2()
    {
        return blake3_lanes::keyed_hashes(simd, key, inputs);
    }
    let hash = |input: &&[u8]| *blake3::keyed_hash(key, input).as_bytes();
    inputs.iter().map(hash).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_blake3_for_all_lengths_in_any_mix() {
        let mut noise = vec![0; 20_000];
        blake3::Hasher::new().finalize_xof().fill(&mut noise);
        let key = noise.first_chunk().expect("long enough");
        // The factor shuffles all lengths below the prime.
        let inputs = Vec::from_iter((0..9221).map(|n| &noise[n..][..n * 5099 % 9221]));
        let hash = |input: &&[u8]| *blake3::keyed_hash(key, input).as_bytes();
        let expected = Vec::from_iter(inputs.iter().map(hash));
        for count in (0..40).chain([inputs.len()]) {
            assert!(keyed_hashes(key, &inputs[..count]) == expected[..count]);
        }
    }
}
