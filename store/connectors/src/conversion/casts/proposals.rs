//! Finds the columns whose values look like those of another type.

use std::{fmt, ops::ControlFlow};

use serde::Serialize;
use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Cast, CastMemory, ColumnCast, Notation, RowReader, Table},
    database::{Description, Scan},
    values::{TypeKind, Value},
};

use super::{CastRule, bind, check::is_plausible, is_untyped, title};
use crate::conversion::{Retyped, scan::Scanner};

/// Number of rows of a stream on which proposals are based.
const ROWS_MAX: u64 = 100_000;
/// Last words in the names of numbers that are neither flags nor times.
const QUANTITIES: [&str; 14] = [
    "id", "count", "size", "bytes", "number", "phone", "amount", "total", "quantity", "position",
    "order", "level", "version", "type",
];
/// Words in the names of flags.
const FLAGS: [&str; 8] = [
    "is", "has", "can", "active", "enabled", "disabled", "deleted", "flag",
];

/// Casts that the user may want for a column.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Proposal {
    /// Name of the table in the snapshot.
    pub table: String,
    pub column: String,
    /// Values for `--cast`. There are two if the rows leave the choice open.
    pub casts: Vec<CastRule>,
    pub reason: &'static str,
    /// The cast cuts nanoseconds, so it also needs `--allow-loss`.
    pub loses: bool,
    /// Without a cast, the column does not get the type that its source suggests. The import itself warns of that.
    #[serde(skip)]
    pub is_notable: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Look {
    /// With `is_named`, the name says so, and one of the two values is enough.
    Flag {
        is_named: bool,
    },
    UnixTime,
    Text,
    Uuid,
    Time,
    LocalDate,
    LocalNumber,
    Thousands,
}

/// Cast that all values have fitted so far.
struct Guess {
    look: Look,
    cast: ColumnCast,
    /// A value speaks for the cast, and does not merely fit.
    has_evidence: bool,
    has_zero: bool,
    loses: bool,
}

/// Returns the proposals for the surveyed columns: all if `is_thorough`, and otherwise only the notable ones.
pub(in crate::conversion) fn propose(
    scanner: &mut Scanner<'_>,
    schema: &Blueprint,
    retyped: &[Retyped],
    is_thorough: bool,
) -> Result<Vec<Proposal>, SourceError> {
    let description = scanner.description;
    let mut proposals = Vec::new();
    for table in &schema.tables {
        let is_notable = |at: usize| {
            let column = &table.columns[at];
            let was_time = |other: &Retyped| {
                other.was_time && other.table == table.source_name && other.column == column.name
            };
            is_untyped(description) && column.kind != TypeKind::BIGINT
                || retyped.iter().any(was_time)
        };
        let proposal = |at: usize, casts: Vec<Cast>, reason, loses| Proposal {
            table: table.source_name.clone(),
            column: table.columns[at].name.clone(),
            casts: Vec::from_iter(casts.into_iter().map(|cast| CastRule {
                column: title(table, at),
                cast,
            })),
            reason,
            loses,
            is_notable: is_notable(at),
        };
        let wanted = (0..table.stored().len()).filter(|&at| is_thorough || is_notable(at));
        let mut open = Vec::from_iter(wanted.map(|at| (at, guesses(description, table, at))));
        open.retain(|(_, guesses)| !guesses.is_empty());
        sift(scanner, table, &mut open)?;
        for (at, mut guesses) in open {
            guesses.retain(Guess::is_convincing);
            let Some(best) = guesses.first() else {
                continue;
            };
            let equals = guesses.iter().filter(|other| {
                other.look == best.look && other.cast.cast.kind == best.cast.cast.kind
            });
            let casts = equals.map(|guess| guess.cast.cast.clone()).collect();
            proposals.push(proposal(at, casts, best.look.reason(), best.loses));
        }
        for at in (0..table.stored().len()).filter(|&at| table.columns[at].may_have_codes) {
            let text = Cast {
                kind: TypeKind::TEXT,
                notation: Notation::Standard,
            };
            proposals.push(proposal(
                at,
                vec![text],
                "becomes a number, and may have codes in which 3.10 is not 3.1",
                false,
            ));
        }
    }
    Ok(proposals)
}

impl Proposal {
    /// Returns true if nanoseconds alone keep the column from the type that its source suggests.
    #[must_use]
    pub fn only_cuts(&self) -> bool {
        self.loses
            && self.is_notable
            && self
                .casts
                .iter()
                .all(|rule| rule.cast.notation == Notation::Standard)
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            table,
            column,
            reason,
            ..
        } = self;
        let loss = if self.loses {
            ", which cuts nanoseconds and needs `--allow-loss`"
        } else {
            ""
        };
        write!(
            f,
            "{table}.{column} {reason}; consider {}{loss}",
            CastRule::alternatives(&self.casts)
        )
    }
}

/// Removes the guesses that a value contradicts. Stops reading when none is left.
fn sift(
    scanner: &mut Scanner<'_>,
    table: &Table,
    open: &mut [(usize, Vec<Guess>)],
) -> Result<(), SourceError> {
    let columns = Vec::from_iter(
        open.iter()
            .map(|(at, guesses)| (*at, guesses[0].cast.stored.clone())),
    );
    let mut memory = CastMemory::default();
    for part in table.parts.iter().filter(|_| !columns.is_empty()) {
        let mut reader = RowReader::for_table(scanner.description, table, part, &columns);
        let mut rows = 0;
        let scan = Scan {
            limit: Some(ROWS_MAX),
            ..Scan::all(part.table)
        };
        scanner.database.read_rows(scan, &mut |line| {
            rows += 1;
            let read = reader.read(line, |index, value| {
                open[index]
                    .1
                    .retain_mut(|guess| guess.takes(value, &mut memory))
            });
            // The import reports a malformed row.
            if read.is_err()
                || rows >= ROWS_MAX
                || open.iter().all(|(_, guesses)| guesses.is_empty())
            {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
    }
    Ok(())
}

/// Returns the casts that a column could need, the most likely first.
fn guesses(description: &Description, table: &Table, at: usize) -> Vec<Guess> {
    let column = &table.columns[at];
    let mut all = Vec::new();
    // A reference follows the cast of its key.
    if column.cast.is_some()
        || column.identity.is_some()
        || table.foreign.iter().any(|key| key.columns.contains(&at))
    {
        return all;
    }
    let mut add = |look, kinds: &[TypeKind], notations: &[Notation]| {
        for kind in kinds {
            all.extend(notations.iter().map(|&notation| Guess {
                look,
                cast: bind(
                    description,
                    column,
                    Cast {
                        kind: kind.clone(),
                        notation,
                    },
                ),
                has_evidence: false,
                has_zero: false,
                loses: false,
            }));
        }
    };
    let standard = &[Notation::Standard];
    let decimal = &[TypeKind::decimal(None)];
    let words = words(&column.name);
    let has_commas = description
        .source
        .dialect
        .as_ref()
        .is_none_or(|dialect| dialect.separator == ',');
    match column.kind {
        TypeKind::Binary => {
            add(Look::Text, &[TypeKind::TEXT], standard);
            add(Look::Uuid, &[TypeKind::Uuid], standard);
        }
        TypeKind::Text { .. } if description.syntax.features().is_strict => {
            add(Look::Uuid, &[TypeKind::Uuid], standard)
        }
        TypeKind::Text { .. } if column.longest > 0 => {
            let times = [
                TypeKind::Date,
                TypeKind::Timestamp,
                TypeKind::TimestampTz,
                TypeKind::Time,
            ];
            add(Look::Uuid, &[TypeKind::Uuid], standard);
            add(Look::Time, &times, standard);
            add(
                Look::LocalDate,
                &times[..3],
                &[Notation::DayFirst, Notation::MonthFirst],
            );
            add(
                Look::LocalNumber,
                decimal,
                &[Notation::DecimalComma, Notation::DecimalPoint],
            );
        }
        TypeKind::Decimal { .. } if !has_commas => {
            add(Look::Thousands, decimal, &[Notation::DecimalComma])
        }
        _ if words
            .last()
            .is_some_and(|last| QUANTITIES.contains(&&**last)) => {}
        TypeKind::Integer { .. } => {
            let is_named = words.iter().any(|word| FLAGS.contains(&&**word));
            add(Look::Flag { is_named }, &[TypeKind::Boolean], standard);
            add(Look::UnixTime, &[TypeKind::TimestampTz], &Notation::UNIX);
        }
        TypeKind::Decimal { .. } | TypeKind::Float { .. } => {
            add(Look::UnixTime, &[TypeKind::TimestampTz], &Notation::UNIX)
        }
        _ => {}
    }
    all
}

/// Splits `is_active` and `isActive` into words in lower case.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for letter in name.chars() {
        spaced
            .extend((letter.is_uppercase() && spaced.ends_with(char::is_lowercase)).then_some(' '));
        spaced.push(letter);
    }
    spaced
        .split([' ', '_', '-'])
        .map(str::to_lowercase)
        .collect()
}

impl Guess {
    fn takes(&mut self, value: Value<'_>, memory: &mut CastMemory) -> bool {
        let result = match self.cast.apply(value, memory) {
            None => return false,
            Some(Value::Null) => return true,
            Some(result) => result,
        };
        let before = value.as_str().unwrap_or_default();
        let after = result.as_str().unwrap_or_default();
        let (fits, is_evidence) = match self.look {
            Look::Flag { is_named } => (true, is_named || result == Value::Boolean(true)),
            Look::UnixTime => (
                is_plausible(&self.cast.cast, result),
                after.starts_with('2'),
            ),
            Look::Text => (
                !after.contains(|c: char| c.is_control() && !c.is_whitespace()),
                !after.is_empty(),
            ),
            // 32 digits can also be a hash.
            Look::Uuid => (
                true,
                before.contains('-') || matches!(value, Value::Binary(_)),
            ),
            Look::Time | Look::LocalDate => {
                let has_zone = before
                    .split_once(':')
                    .is_some_and(|(_, rest)| rest.contains(['Z', '+', '-', 'U']));
                (
                    !has_zone || self.cast.cast.kind == TypeKind::TimestampTz,
                    true,
                )
            }
            Look::LocalNumber | Look::Thousands => {
                let is_code = matches!(before.as_bytes(), [b'0', b'0'..=b'9', ..]);
                (
                    !is_code,
                    before.contains(|c: char| !c.is_ascii_alphanumeric() && !"+-".contains(c)),
                )
            }
        };
        self.has_evidence |= is_evidence;
        self.has_zero |= result == Value::Boolean(false);
        self.loses |= memory.is_cut;
        fits
    }

    fn is_convincing(&self) -> bool {
        self.has_evidence && (self.has_zero || self.look != Look::Flag { is_named: false })
    }
}

impl Look {
    fn reason(self) -> &'static str {
        match self {
            Self::Flag { .. } => "has only 0 and 1",
            Self::UnixTime => "has numbers that look like Unix times",
            Self::Text => "has bytes that look like text",
            Self::Uuid => "has values that look like UUIDs",
            Self::Time => "stays text, and looks like dates or times",
            Self::LocalDate => "stays text, and looks like local dates",
            Self::LocalNumber => "stays text, and looks like local numbers",
            Self::Thousands => {
                "has points that are read as decimal marks, and may separate thousands"
            }
        }
    }
}
