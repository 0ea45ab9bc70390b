//! Reads the rows of a Parquet file with flat columns.

use std::{
    fmt::Write,
    panic::{AssertUnwindSafe, catch_unwind},
};

use data_encoding::HEXLOWER;
use jiff::{
    SignedDuration,
    civil::{self, DateTime, Time},
};
use parquet::{
    basic::{ConvertedType as Converted, LogicalType, TimeUnit, Type as Physical},
    column::reader::{ColumnReader, ColumnReaderImpl},
    data_type::{ByteArray, DataType},
    errors::{ParquetError, Result},
    file::reader::{ChunkReader, FileReader, SerializedFileReader},
    schema::types::ColumnDescriptor,
};
use tables::values::Value;

/// Number of rows that the library decodes at once.
const BATCH_ROWS: usize = 1024;
const SCALE_MAX: usize = 38;
const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);

/// Reader of one file. Dates, times and UUIDs become text, and decimals become numbers with all digits of their type.
pub struct ParquetReader {
    file: Box<dyn FileReader>,
    names: Vec<String>,
    columns: Vec<Column>,
    /// Readers of the columns in the current row group.
    readers: Vec<ColumnReader>,
    next_group: usize,
    /// Number of rows that are decoded, and not yet returned.
    rows: usize,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Boolean,
    Integer,
    Float,
    Double,
    Decimal { scale: usize },
    Date,
    Time(TimeUnit),
    Timestamp { unit: TimeUnit, is_utc: bool },
    Uuid,
    Json,
    Text,
    Binary,
}

/// Decoded values of a column.
struct Column {
    kind: Kind,
    is_optional: bool,
    /// 0 for each NULL. Empty unless the column is optional.
    levels: Vec<i16>,
    /// Integers and the bits of floating-point numbers. A column has either these or `bytes`.
    numbers: Vec<i64>,
    bytes: Vec<ByteArray>,
    next_level: usize,
    next_value: usize,
    text: String,
}

impl ParquetReader {
    /// Reads the description at the end of a file.
    pub fn open(file: impl ChunkReader + 'static) -> Result<Self> {
        let file = guarded(|| SerializedFileReader::new(file))?;
        let described = file.metadata().file_metadata().schema_descr().columns();
        let column = |column: &ColumnDescriptor| {
            let unknown = || {
                malformed(format!(
                    "column {:.100?} has an unknown type",
                    column.name()
                ))
            };
            Ok(Column {
                kind: Kind::of(column).ok_or_else(unknown)?,
                is_optional: column.max_def_level() > 0,
                levels: Vec::new(),
                numbers: Vec::new(),
                bytes: Vec::new(),
                next_level: 0,
                next_value: 0,
                text: String::new(),
            })
        };
        let names = described.iter().map(|one| one.name().to_owned()).collect();
        let columns = described
            .iter()
            .map(|one| column(one))
            .collect::<Result<_>>()?;
        Ok(Self {
            file: Box::new(file),
            names,
            columns,
            readers: Vec::new(),
            next_group: 0,
            rows: 0,
        })
    }

    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Begins the next row, whose values must then be taken once each. Returns false at the end of the file.
    pub fn next_row(&mut self) -> Result<bool> {
        if self.rows == 0 {
            self.rows = guarded(|| self.decode())?;
        }
        let has_row = self.rows > 0;
        self.rows -= usize::from(has_row);
        Ok(has_row)
    }

    /// Takes the value of a column in the current row.
    pub fn value(&mut self, column: usize) -> Result<Value<'_>> {
        let name = &self.names[column];
        let unfit = || malformed(format!("the value of {name:.100?} does not fit its type"));
        self.columns[column].take().ok_or_else(unfit)
    }

    /// Decodes the next rows, and returns their number.
    fn decode(&mut self) -> Result<usize> {
        loop {
            let mut rows = None;
            for (column, reader) in self.columns.iter_mut().zip(&mut self.readers) {
                let count = column.decode(reader)?;
                if *rows.get_or_insert(count) != count {
                    return Err(malformed("the columns have different numbers of rows"));
                }
            }
            let rows = rows.unwrap_or(0);
            if rows > 0 || self.next_group == self.file.num_row_groups() {
                return Ok(rows);
            }
            let group = self.file.get_row_group(self.next_group)?;
            let readers = (0..self.columns.len()).map(|column| group.get_column_reader(column));
            self.readers = readers.collect::<Result<_>>()?;
            self.next_group += 1;
        }
    }
}

impl Kind {
    fn of(column: &ColumnDescriptor) -> Option<Self> {
        if column.max_rep_level() > 0 || column.path().parts().len() != 1 {
            return None;
        }
        let physical = column.physical_type();
        Some(match (column.logical_type_ref(), column.converted_type()) {
            (Some(LogicalType::Time(time)), _) => Self::Time(time.unit),
            (Some(LogicalType::Timestamp(time)), _) => Self::Timestamp {
                unit: time.unit,
                is_utc: time.is_adjusted_to_u_t_c,
            },
            (Some(LogicalType::Uuid), _) => Self::Uuid,
            (_, Converted::DECIMAL) => Self::Decimal {
                scale: (column.type_scale().try_into().ok()).filter(|scale| *scale <= SCALE_MAX)?,
            },
            (_, Converted::DATE) => Self::Date,
            (_, Converted::JSON) => Self::Json,
            (_, Converted::UTF8) => Self::Text,
            (_, Converted::INT_8 | Converted::INT_16 | Converted::INT_32 | Converted::INT_64) => {
                Self::Integer
            }
            (None, Converted::NONE) => match physical {
                Physical::BOOLEAN => Self::Boolean,
                Physical::INT32 | Physical::INT64 => Self::Integer,
                Physical::FLOAT => Self::Float,
                Physical::DOUBLE => Self::Double,
                Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY => Self::Binary,
                Physical::INT96 => return None,
            },
            _ => return None,
        })
    }
}

impl Column {
    /// Replaces the values by those of the next rows, and returns the number of these rows.
    fn decode(&mut self, reader: &mut ColumnReader) -> Result<usize> {
        let (levels, numbers, bytes) = (&mut self.levels, &mut self.numbers, &mut self.bytes);
        (self.next_level, self.next_value) = (0, 0);
        let bits = |float: f64| float.to_bits().cast_signed();
        match reader {
            ColumnReader::BoolColumnReader(reader) => read(reader, levels, numbers, i64::from),
            ColumnReader::Int32ColumnReader(reader) => read(reader, levels, numbers, i64::from),
            ColumnReader::Int64ColumnReader(reader) => read(reader, levels, numbers, |same| same),
            ColumnReader::FloatColumnReader(reader) => {
                read(reader, levels, numbers, |float| bits(float.into()))
            }
            ColumnReader::DoubleColumnReader(reader) => read(reader, levels, numbers, bits),
            ColumnReader::ByteArrayColumnReader(reader) => read(reader, levels, bytes, |same| same),
            ColumnReader::FixedLenByteArrayColumnReader(reader) => {
                read(reader, levels, bytes, ByteArray::from)
            }
            ColumnReader::Int96ColumnReader(_) => Err(malformed("a column has an unknown type")),
        }
    }

    /// Returns the next value, or `None` if its type cannot have it.
    fn take(&mut self) -> Option<Value<'_>> {
        self.next_level += 1;
        if self.is_optional && *self.levels.get(self.next_level - 1)? == 0 {
            return Some(Value::Null);
        }
        let number = self.numbers.get(self.next_value).copied();
        let bytes = self.bytes.get(self.next_value).map(ByteArray::data);
        let float = number.map(|bits| f64::from_bits(bits.cast_unsigned()));
        self.next_value += 1;
        let text = &mut self.text;
        text.clear();
        match self.kind {
            Kind::Boolean => return Some(Value::Boolean(number? != 0)),
            Kind::Binary => return bytes.map(Value::Binary),
            Kind::Text => return str::from_utf8(bytes?).ok().map(Value::Text),
            Kind::Json => return str::from_utf8(bytes?).ok().map(Value::Json),
            Kind::Float | Kind::Double if float?.is_infinite() => {
                text.push_str(if float? > 0.0 {
                    "Infinity"
                } else {
                    "-Infinity"
                });
            }
            Kind::Float => write!(text, "{:?}", float? as f32).ok()?,
            Kind::Double => write!(text, "{:?}", float?).ok()?,
            Kind::Integer => write!(text, "{}", number?).ok()?,
            Kind::Decimal { scale } => {
                let unscaled = number.map(i128::from).or_else(|| big_endian(bytes?))?;
                let (sign, width) = (if unscaled < 0 { "-" } else { "" }, scale + 1);
                write!(text, "{sign}{:0width$}", unscaled.unsigned_abs()).ok()?;
                if scale > 0 {
                    text.insert(text.len() - scale, '.');
                }
            }
            Kind::Date => {
                let days = SignedDuration::from_secs(number?.checked_mul(86_400)?);
                write!(text, "{}", after_epoch(days)?.date()).ok()?;
            }
            Kind::Time(unit) => {
                let time = Time::midnight().checked_add(duration(number?, unit)).ok()?;
                write!(text, "{time}").ok()?;
            }
            Kind::Timestamp { unit, is_utc } => {
                let time = after_epoch(duration(number?, unit))?;
                let zone = if is_utc { "+00:00" } else { "" };
                write!(text, "{} {}{zone}", time.date(), time.time()).ok()?;
            }
            Kind::Uuid => {
                HEXLOWER.encode_append(bytes.filter(|uuid| uuid.len() == 16)?, text);
                [8, 13, 18, 23]
                    .into_iter()
                    .for_each(|at| text.insert(at, '-'));
            }
        }
        Some(match self.kind {
            Kind::Date | Kind::Time(_) | Kind::Timestamp { .. } | Kind::Uuid => Value::Text(text),
            _ => Value::Decimal(text),
        })
    }
}

fn read<T: DataType, V>(
    reader: &mut ColumnReaderImpl<T>,
    levels: &mut Vec<i16>,
    values: &mut Vec<V>,
    convert: impl Fn(T::T) -> V,
) -> Result<usize> {
    levels.clear();
    values.clear();
    let mut stored = Vec::with_capacity(BATCH_ROWS);
    let (rows, ..) = reader.read_records(BATCH_ROWS, Some(levels), None, &mut stored)?;
    values.extend(stored.into_iter().map(convert));
    Ok(rows)
}

/// Reads an integer in two's complement.
fn big_endian(bytes: &[u8]) -> Option<i128> {
    let mut wide = [if *bytes.first()? < 0x80 { 0 } else { 0xff }; 16];
    wide[16usize.checked_sub(bytes.len())?..].copy_from_slice(bytes);
    Some(i128::from_be_bytes(wide))
}

fn duration(count: i64, unit: TimeUnit) -> SignedDuration {
    match unit {
        TimeUnit::MILLIS => SignedDuration::from_millis(count),
        TimeUnit::MICROS => SignedDuration::from_micros(count),
        TimeUnit::NANOS => SignedDuration::from_nanos(count),
    }
}

/// Returns `None` outside the years 1 to 9999.
fn after_epoch(duration: SignedDuration) -> Option<DateTime> {
    EPOCH
        .checked_add(duration)
        .ok()
        .filter(|time| time.year() > 0)
}

/// Calls the library, which panics on some damaged files.
fn guarded<T>(call: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|_| Err(malformed("the file is damaged")))
}

fn malformed(problem: impl Into<String>) -> ParquetError {
    ParquetError::General(problem.into())
}
