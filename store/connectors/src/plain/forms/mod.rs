//! Notes on the cells that a plain file does not describe exactly, such as `12` in CSV, which can be a number or a text.
//!
//! A restore records the form of each such cell in `datapackage.json`, and an import reads the cells by these notes.
//! `docs/json-format.md` specifies them.

mod recorder;
mod replay;
mod spelling;

use std::{collections::BTreeMap, fmt, str::FromStr};

use serde::{Deserialize, Serialize, de::IgnoredAny};
use snapshot::target::TableFormat;
use tables::values::{Decimal, Value};

pub(super) use self::recorder::Recorder;
pub(crate) use self::replay::Replay;
use self::spelling::TimeStyle;
use super::fields::{Field, Kind, Typing};

/// Maximum number of runs in a column. Later cells get no note.
const RUNS_MAX: usize = 2048;

/// Notes on the columns of a table, by name.
pub(crate) type Forms = BTreeMap<String, ColumnForms>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ColumnForms {
    cells: Ambiguity,
    runs: Runs,
}

/// Cells of a column that need a note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Ambiguity {
    /// Cells that look like a number or like binary data.
    Untyped,
    /// Strings of JSON that look like infinity or like binary data.
    Strings,
    /// Empty texts in an enumeration that has this label.
    Labels,
    /// Cells that look like JSON.
    Json,
    /// The `null` of JSON.
    Nulls,
    /// The `null` and the strings of JSON, in a column that can also have invalid JSON.
    Documents,
    /// Numbers of a type that does not keep their last zeros.
    Numbers,
    /// Times of a type that does not keep their spelling.
    Times,
}

/// Meaning or spelling of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// The value that the cell looks like.
    Usual,
    /// The text of the cell.
    Text,
    /// Text that is not valid in its encoding.
    Malformed,
    /// A number with at least this many digits after its point.
    Scale(u8),
    Time(TimeStyle),
}

/// Forms in the order of the rows, each with the number of cells that have it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
struct Runs(Vec<(u64, Form)>);

impl ColumnForms {
    /// Returns the member of a resource that has this note. Earlier releases refuse notes on labels among the others.
    pub(super) fn member(&self) -> &'static str {
        if self.cells == Ambiguity::Labels {
            "labels"
        } else {
            "forms"
        }
    }
}

impl Ambiguity {
    /// For Parquet, the field must have its final type.
    fn of(field: &Field, format: TableFormat) -> Option<Self> {
        use TableFormat::{Csv, Json, Jsonl, Parquet};
        use Typing::{Loose, Strict};
        match (format, field.typing, field.kind()) {
            (Csv, Loose, _) | (Parquet, Loose, Kind::Mixed | Kind::Json | Kind::Binary) => {
                Some(Self::Untyped)
            }
            (Json | Jsonl, Loose, _) => Some(Self::Strings),
            (Csv, Typing::Json, _) => Some(Self::Json),
            (Csv | Json | Jsonl | Parquet, Strict, Kind::Text)
                if field.has_odd_texts && field.has_empty_label =>
            {
                Some(Self::Labels)
            }
            (Csv | Json | Jsonl | Parquet, Strict, Kind::Text) if field.has_odd_texts => {
                Some(Self::Strings)
            }
            (Json | Jsonl, Strict, Kind::Json) if field.has_odd_texts => Some(Self::Documents),
            (Json | Jsonl, Strict, Kind::Json) => Some(Self::Nulls),
            (Parquet, _, _) if field.is_predictable() => None,
            (Parquet, _, Kind::Decimal | Kind::Float { .. }) => Some(Self::Numbers),
            (Parquet, _, Kind::Time | Kind::Timestamp | Kind::Instant) => Some(Self::Times),
            _ => None,
        }
    }

    /// Returns true if a value needs a note. The answer is the same for the value and for its cell in the file.
    fn covers(self, value: Value<'_>) -> bool {
        match (self, value) {
            (Self::Labels, _) => value == Value::Text(""),
            (Self::Nulls | Self::Documents, Value::Null) => true,
            (Self::Documents, Value::Json(json)) => json.trim_ascii().starts_with(['n', '"']),
            (Self::Documents, Value::Decimal(_)) => false,
            (Self::Nulls, Value::Json(json)) => json.trim_ascii() == "null",
            (Self::Nulls, _) | (_, Value::Null) => false,
            (Self::Untyped, Value::Text(text) | Value::Json(text)) => {
                Decimal::parse(text.as_bytes()).is_some() || looks_special(text)
            }
            (Self::Strings, Value::Text(text) | Value::Decimal(text)) => looks_special(text),
            (Self::Json, Value::Text(text)) => serde_json::from_str::<IgnoredAny>(text).is_ok(),
            _ => true,
        }
    }
}

/// Returns true for the text of infinity or of binary data.
fn looks_special(text: &str) -> bool {
    matches!(text, "Infinity" | "-Infinity") || hex_digits(text).is_some()
}

fn hex_digits(text: &str) -> Option<&str> {
    let is_digit = |digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
    (text.strip_prefix("\\x")).filter(|hex| hex.len() % 2 == 0 && hex.bytes().all(is_digit))
}

impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Usual => f.write_str("usual"),
            Self::Text => f.write_str("text"),
            Self::Malformed => f.write_str("malformed"),
            Self::Scale(digits) => write!(f, ".{digits}"),
            Self::Time(style) => style.fmt(f),
        }
    }
}

impl FromStr for Form {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        match (text, text.strip_prefix('.')) {
            ("usual", _) => Ok(Self::Usual),
            ("text", _) => Ok(Self::Text),
            ("malformed", _) => Ok(Self::Malformed),
            (_, Some(digits)) => digits.parse().map(Self::Scale).map_err(drop),
            _ => TimeStyle::parse(text).map(Self::Time).ok_or(()),
        }
    }
}

impl From<Runs> for String {
    fn from(runs: Runs) -> Self {
        let runs = runs.0.iter().map(|(count, form)| format!("{count} {form}"));
        runs.collect::<Vec<_>>().join(", ")
    }
}

impl TryFrom<String> for Runs {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let run = |run: &str| {
            let (count, form) = run.split_once(' ')?;
            Some((count.parse().ok()?, form.parse().ok()?))
        };
        let runs: Option<Vec<_>> = text.split(", ").take(RUNS_MAX).map(run).collect();
        runs.map(Self).ok_or("the forms of a column are malformed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_only_the_runs_that_it_writes() {
        let text = "3 usual, 1 text, 2 malformed, 7 .2, 1 T3!Z, 9 _6?+00:00, 1 _0?";
        let runs = Runs::try_from(text.to_owned()).expect("valid");
        assert_eq!(String::from(runs), text);
        for text in ["", "usual", "-1 text", "1 .256", "1 T7!", "1 T3!+01", "1 é"] {
            assert!(Runs::try_from(text.to_owned()).is_err(), "{text}");
        }
    }
}
