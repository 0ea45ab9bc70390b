//! Reads the values of a filled table back, and compares them with those that were sent.
//!
//! The server converts a value to the type of its column, often without a warning, and by rules that differ between versions. The
//! table was empty, so a sum of hashes for each column shows such a change, in any order of the rows.

use std::{
    borrow::Cow,
    hash::{BuildHasher, RandomState},
    num::Wrapping,
    ops::{ControlFlow, Range},
};

use protocol::manifest::Column;

use super::equality::Equality;
use crate::mysql::{
    client::Client,
    column::Kind,
    failure::Failure,
    literal::{self, Field, quote},
    projection::Projection,
};

/// Column of a stream, with the existing column that takes its values.
pub(crate) struct Pair {
    pub(crate) source: Column,
    pub(crate) target: Column,
    /// True if spaces at the end mean nothing in the source.
    pub(crate) is_padded: bool,
    /// Trigger that can set the column.
    pub(crate) trigger: Option<String>,
}

pub(crate) struct Readback {
    table: String,
    columns: Vec<Compared>,
}

struct Compared {
    /// Position in the rows of the stream.
    position: usize,
    pair: Pair,
    sent: Digest,
    stored: Digest,
}

/// Sums of the hashes of some values.
#[derive(Clone)]
struct Digest {
    hasher: RandomState,
    equality: Equality,
    is_padded: bool,
    is_enum: bool,
    buffer: Vec<u8>,
    spellings: Wrapping<u64>,
    values: Wrapping<u64>,
}

impl Readback {
    /// `pairs` are in the order of the fields of a row.
    pub(crate) fn new(table: &str, pairs: Vec<Pair>) -> Self {
        let compared = |(position, pair): (usize, Pair)| {
            let (source, target) = pair.kinds();
            let sent = Digest {
                hasher: RandomState::new(),
                equality: Equality::between(source, target),
                is_padded: pair.is_padded,
                is_enum: source == Kind::Enum,
                buffer: Vec::new(),
                spellings: Wrapping(0),
                values: Wrapping(0),
            };
            let stored = Digest {
                is_enum: target == Kind::Enum,
                ..sent.clone()
            };
            pair.can_change().then_some(Compared {
                position,
                pair,
                sent,
                stored,
            })
        };
        Self {
            table: table.to_owned(),
            columns: pairs.into_iter().enumerate().filter_map(compared).collect(),
        }
    }

    /// Notes a row that is sent to the server.
    pub(crate) fn add(&mut self, line: &[u8], fields: &[Range<usize>]) {
        for column in &mut self.columns {
            column.sent.add(&line[fields[column.position].clone()]);
        }
    }

    /// Fails if the table has other values than those that were sent. Returns warnings.
    pub(crate) fn compare(mut self, client: &mut Client) -> Result<Vec<String>, Failure> {
        if self.columns.is_empty() {
            return Ok(Vec::new());
        }
        self.read(client)?;
        let mut changed = Vec::new();
        let mut warnings = Vec::new();
        for column in &self.columns {
            let Pair { source, target, .. } = &column.pair;
            let name = format!("{}.{}", self.table, source.name);
            let types = format!("from {} to {}", source.native_type, target.native_type);
            if column.sent.values == column.stored.values {
                warnings.extend(column.is_respelled().then(|| {
                    format!(
                        "{name} has the same values, but in the spelling of the server ({types})"
                    )
                }));
            } else if let Some(trigger) = &column.pair.trigger {
                let other = match column.pair.is_alike() {
                    true => String::new(),
                    false => format!(", or the server may have changed them ({types})"),
                };
                warnings.push(format!(
                    "values of {name} differ from the snapshot; the trigger {trigger} may have set them{other}"
                ));
            } else if column.pair.is_alike() && Kind::of(&source.native_type) == Kind::Json {
                // A new table would get the same values.
                warnings.push(format!(
                    "the server has rounded numbers in the JSON of {name}"
                ));
            } else {
                changed.push(format!("{name} ({types})"));
            }
        }
        if changed.is_empty() {
            return Ok(warnings);
        }
        Err(Failure::new(
            format!("the server would change values of {}", changed.join(", ")),
            "give the column the type and the character set that it has in the snapshot, and let it take NULL if that does; or restore into an empty database",
        ))
    }

    fn read(&mut self, client: &mut Client) -> Result<(), Failure> {
        let projections = Vec::from_iter(self.columns.iter().map(|c| c.pair.projection()));
        let list = Vec::from_iter(projections.iter().map(|one| &*one.sql)).join(",");
        // Without the lock, the query could see rows that were deleted since the transaction began.
        let query = format!(
            "SELECT {list} FROM {} LOCK IN SHARE MODE",
            quote(&self.table)
        );
        let mut field = Vec::new();
        let read = client.for_each_row(query, &mut |mut row| {
            for (column, projection) in self.columns.iter_mut().zip(&projections) {
                field.clear();
                projection.write(&mut row, b',', &mut field)?;
                column.stored.add(&field);
            }
            Ok(ControlFlow::Continue(()))
        });
        read.map(drop)
    }
}

impl Pair {
    fn kinds(&self) -> (Kind, Kind) {
        (
            Kind::of(&self.source.native_type),
            Kind::of(&self.target.native_type),
        )
    }

    /// Returns true if the existing column stores values as a new one would.
    fn is_alike(&self) -> bool {
        let Self { source, target, .. } = self;
        // A counter or a timestamp can take the place of NULL.
        let keeps_null = source.required || (!target.required && target.identity.is_none());
        source.native_type == target.native_type
            && source.collation == target.collation
            && target.generated.is_none()
            && keeps_null
    }

    fn can_change(&self) -> bool {
        !self.is_alike() || self.trigger.is_some() || self.kinds().1 == Kind::Json
    }

    /// Selects the stored values in the form that is closest to that of the source.
    fn projection(&self) -> Projection {
        let own = &*self.target.native_type;
        let read_as = match self.kinds() {
            _ if own == self.source.native_type => own,
            (Kind::Binary, Kind::Bit) => "blob",
            (Kind::Text, target) if target.is_number() && own.contains("zerofill") => "text",
            (Kind::Float, Kind::Float) => own,
            // A real with a scale stands for the digits that the server prints.
            (_, Kind::Float | Kind::Double) if own.contains(',') => "decimal zerofill",
            _ => own,
        };
        Projection::new([Some(&Column {
            native_type: read_as.to_owned(),
            ..self.target.clone()
        })])
    }
}

impl Compared {
    /// Returns true if a reader can see another text than in the source, or a time for a number.
    fn is_respelled(&self) -> bool {
        let is_text = |kind| matches!(kind, Kind::Text | Kind::Binary | Kind::Enum | Kind::Json);
        let (source, target) = self.pair.kinds();
        // A conversion has spelled these anew: `true` as `1`, and a time with an offset in UTC.
        let is_converted = matches!(
            &*self.pair.source.native_type,
            "tinyint(1)" | "datetime(6)" | "time(6)"
        );
        if is_converted && matches!(target, Kind::Text | Kind::Binary | Kind::Json) {
            return self.sent.spellings != Wrapping(0);
        }
        let is_time = matches!(self.sent.equality, Equality::Time | Equality::Instant);
        self.sent.spellings != self.stored.spellings
            && (is_text(source) || is_text(target) || (source.is_number() && is_time))
    }
}

impl Digest {
    /// NULL adds nothing, so a value in its place changes the sums.
    fn add(&mut self, field: &[u8]) {
        let text;
        let value: Cow<'_, [u8]> = match Field::parse(field) {
            Some(Field::Null) => return,
            // The error value shows as empty text.
            Some(Field::Number("0")) if self.is_enum => Cow::default(),
            Some(Field::Text(escaped)) => {
                text = literal::unescape(escaped);
                text.as_bytes().into()
            }
            Some(Field::Hex(digits)) => literal::unhex(digits).unwrap_or_default().into(),
            Some(Field::Number(_)) | None => field.into(),
        };
        let mut value = &*value;
        while self.is_padded
            && let [rest @ .., b' '] = value
        {
            value = rest;
        }
        let spelling = self.hasher.hash_one(value);
        self.spellings += spelling;
        self.values += match self.equality {
            Equality::Bytes => spelling,
            other => self
                .hasher
                .hash_one(other.canonical(value, &mut self.buffer)),
        };
    }
}
