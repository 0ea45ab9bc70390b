//! Collects the values of one column of a row group.

use bytes::Bytes;
use data_encoding::HEXLOWER;
use parquet::{
    basic::{LogicalType, Repetition, TimeUnit, Type as Physical},
    column::writer::{ColumnWriter, ColumnWriterImpl},
    data_type::{ByteArray, DataType},
    errors::{ParquetError, Result},
    schema::types::Type,
};
use tables::values::Value;

use super::GROUP_SIZE_MAX;
use crate::plain::fields::{Cell, Field, Kind, Typing};

/// Number of rows that the library gets at once.
const BATCH_ROWS: usize = 1024;
/// Length in bytes of a UUID, and of a decimal that is too long for an integer.
const FIXED_LEN: i32 = 16;
/// Maximum length of a value in bytes. A page must stay below 2 GiB, also if compression makes it longer.
const VALUE_LEN_MAX: usize = 3 << 29;

pub(super) struct Column {
    kind: Kind,
    typing: Typing,
    /// Precision and scale of a decimal.
    size: (i32, i32),
    is_required: bool,
    /// 0 for each NULL, and 1 for each other value.
    levels: Vec<i16>,
    /// For each value that is not NULL: the integer, the bits of the floating-point number, or its end in `bytes`.
    numbers: Vec<i64>,
    bytes: Vec<u8>,
}

impl Column {
    pub(super) fn new(field: &Field) -> Self {
        Self {
            kind: field.kind(),
            typing: field.typing,
            size: field.decimal_size(),
            is_required: field.is_required,
            levels: Vec::new(),
            numbers: Vec::new(),
            bytes: Vec::new(),
        }
    }

    /// Returns an empty column for the next row group.
    pub(super) fn successor(&self) -> Self {
        Self {
            levels: Vec::with_capacity(self.levels.len()),
            numbers: Vec::with_capacity(self.numbers.len()),
            bytes: Vec::with_capacity(self.bytes.len().min(GROUP_SIZE_MAX)),
            ..*self
        }
    }

    pub(super) fn declare(&self, name: &str) -> Result<Type> {
        let (physical, logical) = self.types();
        let mut builder = Type::primitive_type_builder(name, physical).with_logical_type(logical);
        if self.kind == Kind::Decimal {
            builder = builder.with_precision(self.size.0).with_scale(self.size.1);
        }
        if physical == Physical::FIXED_LEN_BYTE_ARRAY {
            builder = builder.with_length(FIXED_LEN);
        }
        let repetition = match self.is_required {
            true => Repetition::REQUIRED,
            false => Repetition::OPTIONAL,
        };
        builder.with_repetition(repetition).build()
    }

    fn types(&self) -> (Physical, Option<LogicalType>) {
        let (precision, scale) = self.size;
        let (physical, logical) = match self.kind {
            Kind::Boolean => return (Physical::BOOLEAN, None),
            Kind::Float { bytes: 4 } => return (Physical::FLOAT, None),
            Kind::Float { .. } => return (Physical::DOUBLE, None),
            Kind::Binary => return (Physical::BYTE_ARRAY, None),
            Kind::Integer { bytes: 2 } => (Physical::INT32, LogicalType::integer(16, true)),
            Kind::Integer { bytes: 4 } => (Physical::INT32, LogicalType::integer(32, true)),
            Kind::Integer { .. } => (Physical::INT64, LogicalType::integer(64, true)),
            Kind::Decimal => match precision {
                ..=9 => (Physical::INT32, LogicalType::decimal(scale, precision)),
                10..=18 => (Physical::INT64, LogicalType::decimal(scale, precision)),
                _ => (
                    Physical::FIXED_LEN_BYTE_ARRAY,
                    LogicalType::decimal(scale, precision),
                ),
            },
            Kind::Date => (Physical::INT32, LogicalType::Date),
            Kind::Time => (Physical::INT64, LogicalType::time(false, TimeUnit::MICROS)),
            Kind::Timestamp => (
                Physical::INT64,
                LogicalType::timestamp(false, TimeUnit::MICROS),
            ),
            Kind::Instant => (
                Physical::INT64,
                LogicalType::timestamp(true, TimeUnit::MICROS),
            ),
            Kind::Uuid => (Physical::FIXED_LEN_BYTE_ARRAY, LogicalType::Uuid),
            Kind::Json => (Physical::BYTE_ARRAY, LogicalType::Json),
            Kind::Text | Kind::Mixed => (Physical::BYTE_ARRAY, LogicalType::String),
        };
        (physical, Some(logical))
    }

    /// Adds a value, and returns the number of bytes that it takes. Returns `None` if it does not fit the type.
    #[inline]
    pub(super) fn push(&mut self, value: Value<'_>) -> Option<usize> {
        if matches!(value, Value::Null) && !self.is_required {
            self.levels.push(0);
            return Some(size_of::<i16>());
        }
        let start = self.bytes.len();
        let number = match Cell::read(self.kind, self.typing, value)? {
            Cell::Boolean(value) => value.into(),
            Cell::Integer(integer) => integer,
            Cell::Float(float) => float.to_bits().cast_signed(),
            Cell::Decimal(digits) if self.size.0 <= 18 => {
                digits.scaled(self.size)?.try_into().ok()?
            }
            Cell::Decimal(digits) => self.append(&digits.scaled(self.size)?.to_be_bytes()),
            Cell::Uuid(uuid) => self.append(&uuid),
            Cell::Bytes(bytes) => self.append(bytes),
            Cell::FromHex(hex) => {
                self.bytes.resize(start + hex.len() / 2, 0);
                let decoded = HEXLOWER.decode_mut(hex.as_bytes(), &mut self.bytes[start..]);
                decoded.expect("the cell has only pairs of digits");
                self.end()
            }
            Cell::ToHex(bytes) => {
                self.bytes.extend_from_slice(b"\\x");
                self.bytes.resize(start + 2 + 2 * bytes.len(), 0);
                HEXLOWER.encode_mut(bytes, &mut self.bytes[start + 2..]);
                self.end()
            }
            Cell::Quoted(text) => {
                serde_json::to_writer(&mut self.bytes, text).expect("a vector takes all text");
                self.end()
            }
        };
        self.levels.push(1);
        self.numbers.push(number);
        Some(size_of::<i16>() + size_of::<i64>() + self.bytes.len() - start)
    }

    fn append(&mut self, bytes: &[u8]) -> i64 {
        self.bytes.extend_from_slice(bytes);
        self.end()
    }

    fn end(&self) -> i64 {
        self.bytes.len() as i64
    }

    /// Removes the last value, if the column has more than `rows`.
    pub(super) fn truncate(&mut self, rows: usize) {
        if self.levels.len() > rows && self.levels.pop() == Some(1) {
            self.numbers.pop();
            if !self.bytes.is_empty() {
                self.bytes
                    .truncate(self.numbers.last().map_or(0, |&end| end as usize));
            }
        }
    }

    pub(super) fn write(mut self, writer: &mut ColumnWriter<'_>) -> Result<()> {
        let (bytes, mut start) = (Bytes::from(std::mem::take(&mut self.bytes)), 0);
        let ends = std::iter::once(&0).chain(&self.numbers).zip(&self.numbers);
        if bytes.len() > VALUE_LEN_MAX && { ends }
            .any(|(start, end)| end - start > VALUE_LEN_MAX as i64)
        {
            return Err(ParquetError::General(
                "a value is longer than 1.5 GiB".to_owned(),
            ));
        }
        let mut slice = |end: i64| {
            let range = std::mem::replace(&mut start, end as usize)..end as usize;
            ByteArray::from(bytes.slice(range))
        };
        let float = |bits: i64| f64::from_bits(bits.cast_unsigned());
        // The narrowing casts lose nothing: `push` took only values that fit.
        match writer {
            ColumnWriter::BoolColumnWriter(writer) => self.write_as(writer, |bit| bit != 0),
            ColumnWriter::Int32ColumnWriter(writer) => self.write_as(writer, |wide| wide as i32),
            ColumnWriter::Int64ColumnWriter(writer) => self.write_as(writer, |integer| integer),
            ColumnWriter::FloatColumnWriter(writer) => {
                self.write_as(writer, |bits| float(bits) as f32)
            }
            ColumnWriter::DoubleColumnWriter(writer) => self.write_as(writer, float),
            ColumnWriter::ByteArrayColumnWriter(writer) => self.write_as(writer, slice),
            ColumnWriter::FixedLenByteArrayColumnWriter(writer) => {
                self.write_as(writer, |end| slice(end).into())
            }
            ColumnWriter::Int96ColumnWriter(_) => unreachable!("no column declares this type"),
        }
    }

    fn write_as<T: DataType>(
        &self,
        writer: &mut ColumnWriterImpl<'_, T>,
        mut convert: impl FnMut(i64) -> T::T,
    ) -> Result<()> {
        let (mut numbers, mut batch) = (self.numbers.iter(), Vec::with_capacity(BATCH_ROWS));
        for levels in self.levels.chunks(BATCH_ROWS) {
            let count = levels.iter().filter(|level| **level == 1).count();
            batch.clear();
            batch.extend(numbers.by_ref().take(count).map(|number| convert(*number)));
            writer.write_batch(&batch, (!self.is_required).then_some(levels), None)?;
        }
        Ok(())
    }
}
