//! Numbers that show whether rows have changed.

use std::ops::ControlFlow;

use super::Scan;

/// Function that receives each line with its version: a hash that differs for other values in any column.
pub type VersionVisitor<'a> = dyn FnMut(&[u8], u64) -> ControlFlow<()> + 'a;

/// Options for reading the versions of the rows of a table.
#[derive(Clone, Copy, Debug)]
pub struct VersionScan<'a> {
    pub table: usize,
    /// Positions of the columns that the caller needs. The others may be NULL.
    pub columns: &'a [usize],
    /// Rows with the same bytes in these columns may come as one line, with the wrapping sum of their versions.
    pub may_merge: bool,
}

impl<'a> VersionScan<'a> {
    /// Returns the pass over the same columns, without versions.
    #[must_use]
    pub fn rows(self) -> Scan<'a> {
        Scan {
            columns: Some(self.columns),
            ..Scan::all(self.table)
        }
    }
}

/// Returns the lowest 64 bits of a version or a sum that an engine has written in decimal.
#[must_use]
pub fn parse_version(text: &[u8]) -> Option<u64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let number = digits.iter().try_fold(0_u64, |number, digit| {
        let digit = digit.wrapping_sub(b'0');
        (digit < 10).then(|| number.wrapping_mul(10).wrapping_add(digit.into()))
    })?;
    let is_negative = digits.len() < text.len();
    (!digits.is_empty()).then_some(if is_negative {
        number.wrapping_neg()
    } else {
        number
    })
}
