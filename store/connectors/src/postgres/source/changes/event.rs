//! Parses the lines of the output plugin `test_decoding`.
//!
//! ```text
//! table public.tasks: UPDATE: old-key: id[integer]:1 new-tuple: id[integer]:2 title[text]:'Ann''s' body[text]:unchanged-toast-datum
//! ```

use tables::rows::stand_ins::has_stand_ins;

use crate::postgres::name::{TableName, identifier};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Field {
    Null,
    Text(String),
    /// The line lacks the value.
    Unknown,
}

/// Names and values of some columns.
pub(super) type Tuple = Vec<(String, Field)>;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Event {
    Insert(Tuple),
    /// `old` is `None` if the key is the same, or if the table has none.
    Update {
        old: Option<Tuple>,
        new: Tuple,
    },
    Delete(Tuple),
    /// `TRUNCATE` of this table, and maybe of others.
    Truncate,
}

/// Returns `None` if the line is malformed. If it `is_cut`, the tuples lack the columns from the cut on.
pub(super) fn parse(line: &str, is_cut: bool) -> Option<(TableName, Event)> {
    let mut rest = line.strip_prefix("table ")?;
    let table = TableName::take(&mut rest)?;
    let event = if skip(&mut rest, ": INSERT:") {
        Event::Insert(tuple(&mut rest, is_cut))
    } else if skip(&mut rest, ": DELETE:") {
        Event::Delete(tuple(&mut rest, is_cut))
    } else if skip(&mut rest, ": UPDATE:") {
        let old = skip(&mut rest, " old-key:").then(|| tuple(&mut rest, is_cut));
        if old.is_some() && !skip(&mut rest, " new-tuple:") && !is_cut {
            return None;
        }
        let new = tuple(&mut rest, is_cut);
        Event::Update { old, new }
    } else if skip(&mut rest, ": TRUNCATE:") || skip(&mut rest, ", ") {
        return Some((table, Event::Truncate));
    } else {
        return None;
    };
    (is_cut || matches!(rest, "" | " (no-tuple-data)")).then_some((table, event))
}

/// Parses a text as a whole line and as a cut one, for the fuzzer.
pub(crate) fn decode_all(text: &str) {
    let cut = parse(text, true);
    assert!(cut.is_some() || parse(text, false).is_none());
}

fn skip(rest: &mut &str, prefix: &str) -> bool {
    let after = rest.strip_prefix(prefix);
    *rest = after.unwrap_or(rest);
    after.is_some()
}

/// Takes the complete columns at the start of a text.
fn tuple(rest: &mut &str, is_cut: bool) -> Tuple {
    let mut columns = Vec::new();
    let mut after = *rest;
    while let Some(column) = column(&mut after) {
        // The value may go on behind the cut.
        if is_cut && after.is_empty() {
            break;
        }
        columns.push(column);
        *rest = after;
    }
    columns
}

fn column(rest: &mut &str) -> Option<(String, Field)> {
    *rest = rest.strip_prefix(' ')?;
    let name = identifier(rest)?;
    *rest = rest.strip_prefix('[')?;
    // The name of a type has colons only between quotes.
    let mut is_quoted = false;
    let (kind, after) = rest.split_once(|c| {
        is_quoted ^= c == '"';
        c == ':' && !is_quoted
    })?;
    *rest = kind.ends_with(']').then_some(after)?;
    Some((name, value(rest)?))
}

fn value(rest: &mut &str) -> Option<Field> {
    if skip(rest, "'") || skip(rest, "B'") {
        let mut text = String::new();
        loop {
            let (part, after) = rest.split_once('\'')?;
            text.push_str(part);
            *rest = after;
            if !skip(rest, "'") {
                break;
            }
            text.push('\'');
        }
        // A row has another text for bytes without a character.
        return Some(if has_stand_ins(&text) {
            Field::Unknown
        } else {
            Field::Text(text)
        });
    }
    let (word, after) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
    *rest = after;
    Some(match word {
        "" => return None,
        "null" => Field::Null,
        "unchanged-toast-datum" => Field::Unknown,
        "true" | "false" => Field::Text(word[..1].to_owned()),
        number => Field::Text(number.to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const UPDATE: &str = "table public.\"a: b\": UPDATE: old-key: id[integer]:12 new-tuple: id[integer]:34 \
        \"x[\"\"\"[public.\"t]:\"[]]:'it''s id[integer]:5' b[boolean]:true n[text]:null t[text]:unchanged-toast-datum";

    fn tuples(line: &str, is_cut: bool) -> Option<(Tuple, Tuple)> {
        match parse(line, is_cut)?.1 {
            Event::Update { old, new } => Some((old?, new)),
            _ => None,
        }
    }

    #[test]
    fn names_and_values_cannot_pose_as_columns() {
        let text = |name: &str, value: &str| (name.to_owned(), Field::Text(value.to_owned()));
        let new = vec![
            text("id", "34"),
            text("x[\"", "it's id[integer]:5"),
            text("b", "t"),
            ("n".to_owned(), Field::Null),
            ("t".to_owned(), Field::Unknown),
        ];
        assert_eq!(tuples(UPDATE, false), Some((vec![text("id", "12")], new)));
    }

    #[test]
    fn cut_line_has_no_wrong_value() {
        let (old, new) = tuples(UPDATE, false).expect("an update");
        for cut in (0..UPDATE.len()).filter_map(|len| tuples(&UPDATE[..len], true)) {
            assert!(
                old.starts_with(&cut.0) && new.starts_with(&cut.1),
                "{cut:?}"
            );
        }
    }

    #[test]
    fn rejects_malformed_lines() {
        for end in [
            "MERGE:",
            "INSERT: a[text]:'x",
            "INSERT: a[text]:",
            "INSERT: a:1",
            "UPDATE: old-key: a[integer]:1",
        ] {
            assert_eq!(parse(&format!("table s.t: {end}"), false), None, "{end}");
        }
    }
}
