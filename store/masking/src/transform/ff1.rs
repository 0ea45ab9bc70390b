//! FF1 of NIST SP 800-38G with AES-256 and radix 2, for numbers of up to 128 bits.

use aes::{
    Aes256Enc,
    cipher::{BlockEncrypt, KeyInit},
};

const ROUNDS: u8 = 10;
/// Minimum number of bits, so that each half has several values.
const BITS_MIN: u32 = 4;

pub(super) struct Ff1(Aes256Enc);

impl Ff1 {
    pub(super) fn new(key: &[u8; 32]) -> Self {
        Self(Aes256Enc::new(key.into()))
    }

    /// Permutes the numbers below `count`: encrypts again until the result is one of them.
    pub(super) fn permute(&self, mut number: u128, count: u128, tweak: u128) -> u128 {
        let bits = (u128::BITS - (count - 1).leading_zeros()).max(BITS_MIN);
        let start = self.start(bits, tweak);
        loop {
            number = self.encrypt(number, bits, start);
            if number < count {
                return number;
            }
        }
    }

    /// Returns the CBC-MAC of the block P and of a tweak of 16 bytes, which all rounds share.
    fn start(&self, bits: u32, tweak: u128) -> u128 {
        let p = [
            1,
            2,
            1,
            0,
            0,
            2,
            ROUNDS,
            (bits / 2) as u8,
            0,
            0,
            0,
            bits as u8,
            0,
            0,
            0,
            16,
        ];
        self.aes(self.aes(u128::from_be_bytes(p)) ^ tweak)
    }

    /// Encrypts a number. The variables have the names of the standard.
    fn encrypt(&self, number: u128, bits: u32, start: u128) -> u128 {
        let (u, v) = (bits / 2, bits - bits / 2);
        let half_bytes = v.div_ceil(8);
        let d = 4 * half_bytes.div_ceil(4) + 4;
        let mask = |bits: u32| u64::MAX >> (64 - bits);
        let (mut a, mut b) = ((number >> v) as u64, number as u64 & mask(v));
        for round in 0..ROUNDS {
            let q = u128::from(round) << (8 * half_bytes) | u128::from(b);
            let y = (self.aes(start ^ q) >> (128 - 8 * d)) as u64;
            (a, b) = (
                b,
                a.wrapping_add(y) & mask(if round % 2 == 0 { u } else { v }),
            );
        }
        u128::from(a) << v | u128::from(b)
    }

    fn aes(&self, block: u128) -> u128 {
        let mut block = block.to_be_bytes().into();
        self.0.encrypt_block(&mut block);
        u128::from_be_bytes(block.into())
    }
}

#[cfg(test)]
mod tests {
    use fpe::ff1::{FF1, FlexibleNumeralString};

    use super::*;

    proptest::proptest! {
        // The crate refuses fewer than a million values.
        #[test]
        fn equals_the_crate_fpe(key: [u8; 32], number: u128, tweak: u128, bits in 20..=128_u32) {
            let digits = |number: u128| (0..bits).rev().map(|bit| (number >> bit & 1) as u16).collect::<Vec<_>>();
            let (own, number) = (Ff1::new(&key), number >> (128 - bits));
            let other = FF1::<aes_of_fpe::Aes256>::new(&key, 2).unwrap();
            let expected = other.encrypt(&tweak.to_be_bytes(), &FlexibleNumeralString::from(digits(number))).unwrap();
            assert_eq!(digits(own.encrypt(number, bits, own.start(bits, tweak))), Vec::from(expected));
        }
    }
}
