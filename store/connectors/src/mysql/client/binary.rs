//! Decodes the rows of the binary protocol, in which the server does not spell out numbers and times.

use super::Reader;

/// Number of unused bits before those that mark NULL.
const NULL_OFFSET: usize = 2;
const UNSIGNED_FLAG: u64 = 0x20;
const FRACTION_LEN_MAX: u8 = 6;

/// Value of a row in either protocol.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Value<'a> {
    Null,
    Bytes(&'a [u8]),
    Signed(i64),
    Unsigned(u64),
    Double(f64),
    Time(Time<'a>),
}

/// Date, timestamp or duration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Time<'a> {
    kind: TimeKind,
    fraction_len: u8,
    /// Parts from the largest unit to the smallest. The server leaves out the last ones if they are zero.
    parts: &'a [u8],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimeKind {
    Date,
    Timestamp,
    Duration,
}

/// Encoding of the values of a column.
#[derive(Clone, Copy, Debug)]
pub(super) enum Encoding {
    Bytes,
    Integer { len: u8, is_unsigned: bool },
    Double { has_negative_zero: bool },
    Time { kind: TimeKind, fraction_len: u8 },
}

/// Unread values of a row.
pub(crate) struct BinaryRow<'a> {
    encodings: &'a [Encoding],
    nulls: &'a [u8],
    values: Reader<'a>,
    column: usize,
}

impl Encoding {
    /// Decodes the definition of a column. Returns `None` for a type that only the text protocol can read.
    pub(super) fn parse(packet: &[u8], is_mariadb: bool) -> Option<Self> {
        let mut reader = Reader(packet);
        // The catalog, the database, and two names each of the table and the column come first.
        let mut details = Reader(std::iter::from_fn(|| reader.bytes()).nth(6)?);
        // The collation and the width.
        details.take(6)?;
        let type_number = details.integer(1)?;
        let is_unsigned = details.integer(2)? & UNSIGNED_FLAG != 0;
        let fraction_len = details.take(1)?[0];
        let integer = |len| Some(Self::Integer { len, is_unsigned });
        let time =
            |kind| (fraction_len <= FRACTION_LEN_MAX).then_some(Self::Time { kind, fraction_len });
        match type_number {
            1 => integer(1),
            2 => integer(2),
            3 | 9 => integer(4),
            8 => integer(8),
            // The text of MariaDB has no negative zero, and both protocols must give the same rows.
            5 => Some(Self::Double {
                has_negative_zero: !is_mariadb,
            }),
            7 | 12 => time(TimeKind::Timestamp),
            10 => time(TimeKind::Date),
            11 => time(TimeKind::Duration),
            // NULL, JSON, decimals, labels, texts, binary data and shapes.
            6 | 15 | 245..=255 => Some(Self::Bytes),
            _ => None,
        }
    }
}

impl<'a> BinaryRow<'a> {
    #[inline]
    pub(super) fn parse(packet: &'a [u8], encodings: &'a [Encoding]) -> Option<Self> {
        let mut values = Reader(packet.strip_prefix(&[0])?);
        Some(Self {
            encodings,
            nulls: values.take((NULL_OFFSET + encodings.len()).div_ceil(8))?,
            values,
            column: 0,
        })
    }

    pub(crate) fn unread_len(&self) -> usize {
        self.values.0.len()
    }

    /// Returns `None` if the row is malformed, or has no more values.
    #[inline(always)]
    pub(crate) fn value(&mut self) -> Option<Value<'a>> {
        let encoding = *self.encodings.get(self.column)?;
        let bit = NULL_OFFSET + self.column;
        self.column += 1;
        if self.nulls[bit / 8] & (1 << (bit % 8)) != 0 {
            return Some(Value::Null);
        }
        Some(match encoding {
            Encoding::Bytes => Value::Bytes(self.values.bytes()?),
            Encoding::Integer { len, is_unsigned } => {
                let bits = self.values.integer(len.into())?;
                if is_unsigned {
                    Value::Unsigned(bits)
                } else {
                    let unused = 64 - 8 * len;
                    Value::Signed((bits << unused).cast_signed() >> unused)
                }
            }
            Encoding::Double { has_negative_zero } => {
                let number = f64::from_bits(self.values.integer(8)?);
                Value::Double(if has_negative_zero {
                    number
                } else {
                    number + 0.0
                })
            }
            Encoding::Time { kind, fraction_len } => Value::Time(Time {
                kind,
                fraction_len,
                parts: self.values.bytes()?,
            }),
        })
    }
}

impl Time<'_> {
    /// Appends the text that the server would send. Returns `None` if that text cannot hold the value.
    #[inline]
    pub(crate) fn put(self, out: &mut Vec<u8>) -> Option<()> {
        let mut parts = Reader(self.parts);
        let mut part = |len| parts.integer(len).unwrap_or(0);
        if self.kind == TimeKind::Duration {
            out.extend((part(1) != 0).then_some(b'-'));
            match 24 * part(4) + part(1) {
                hours @ ..100 => put_digits::<2>(b"", hours, out)?,
                hours => put_digits::<3>(b"", hours, out)?,
            }
        } else {
            put_digits::<4>(b"", part(2), out)?;
            put_digits::<2>(b"-", part(1), out)?;
            put_digits::<2>(b"-", part(1), out)?;
            if self.kind == TimeKind::Date {
                return parts.0.is_empty().then_some(());
            }
            put_digits::<2>(b" ", part(1), out)?;
        }
        put_digits::<2>(b":", part(1), out)?;
        put_digits::<2>(b":", part(1), out)?;
        if self.fraction_len > 0 {
            put_digits::<6>(b".", part(4), out)?;
            for _ in self.fraction_len..FRACTION_LEN_MAX {
                out.pop().filter(|digit| *digit == b'0')?;
            }
        }
        parts.0.is_empty().then_some(())
    }
}

/// Appends exactly `N` digits after a separator. Returns `None` if the number has more.
#[inline(always)]
fn put_digits<const N: usize>(separator: &[u8], mut number: u64, out: &mut Vec<u8>) -> Option<()> {
    let mut digits = [0; N];
    for digit in digits.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
    out.extend_from_slice(separator);
    out.extend_from_slice(&digits);
    (number == 0).then_some(())
}

/// Decodes definitions of columns, each after its length, and then a row, for the fuzzer.
pub(crate) fn decode_all(input: &[u8]) {
    let mut reader = Reader(input);
    let encodings = Vec::from_iter(std::iter::from_fn(|| {
        Encoding::parse(reader.bytes()?, false)
    }));
    let mut row = BinaryRow::parse(reader.0, &encodings);
    while let Some(value) = row.as_mut().and_then(BinaryRow::value) {
        if let Value::Time(time) = value {
            time.put(&mut Vec::new());
        }
    }
}
