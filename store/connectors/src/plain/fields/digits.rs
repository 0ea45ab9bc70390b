//! Decimal numbers as integers of 128 bits.

use tables::values::Decimal;

use super::PRECISION_MAX;

/// Number with the value `unscaled / 10^scale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::plain) struct Digits {
    /// The digits, without zeros at the end.
    pub(super) unscaled: i128,
    pub(super) scale: i32,
    /// Number of digits after the point in the text.
    pub(super) written_scale: i32,
    /// Number of digits of `unscaled`.
    len: i32,
}

impl Digits {
    /// Reads a number of JSON. Returns `None` if it has too many digits, or is a negative zero.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let number = Decimal::of_text(text)?;
        let [whole, scale, written_scale] = number.places();
        // The limit keeps sums of scales far from overflowing.
        let small = |count: i64| i16::try_from(count).ok().map(i32::from);
        Some(Self {
            unscaled: number
                .unscaled()
                .filter(|digits| *digits != 0 || !number.is_negative())?,
            scale: small(scale)?,
            written_scale: small(written_scale)?,
            len: small(whole + scale).filter(|len| *len <= PRECISION_MAX)?,
        })
    }

    /// Returns the number of digits before the point. It is negative if zeros follow the point.
    pub(super) fn whole(self) -> i32 {
        self.len - self.scale
    }

    /// Returns the number as an integer with `scale` digits after its point, or `None` if it does not fit.
    pub(in crate::plain) fn scaled(self, (precision, scale): (i32, i32)) -> Option<i128> {
        let shift = u32::try_from(scale - self.scale).ok()?;
        (self.whole() <= precision - scale).then(|| self.unscaled * 10i128.pow(shift))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scales_only_numbers_that_fit() {
        let nines = "9".repeat(38);
        for (text, size, scaled) in [
            ("12.50", (4, 2), Some(1250)),
            ("12.50", (3, 1), Some(125)),
            ("12.51", (3, 1), None),
            ("100", (4, 2), None),
            ("-0.001", (3, 3), Some(-1)),
            ("0.000", (1, 1), Some(0)),
            ("1.5e3", (4, 0), Some(1500)),
            ("1E-2", (2, 2), Some(1)),
            (&nines, (38, 0), Some(10i128.pow(38) - 1)),
            (&format!("{nines}9"), (38, 0), None),
            ("1e38", (38, 0), None),
            ("1e99999", (38, 0), None),
            ("-0.0", (2, 1), None),
            ("NaN", (38, 0), None),
        ] {
            let found = Digits::parse(text).and_then(|digits| digits.scaled(size));
            assert_eq!(found, scaled, "{text}");
        }
    }
}
