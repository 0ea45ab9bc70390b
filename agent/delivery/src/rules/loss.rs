//! Compares two deliveries, or two snapshots of a database: what does the later one lack?

use std::{
    collections::{HashMap, HashSet},
    fmt,
    sync::LazyLock,
};

use protocol::manifest::{Omission, OmissionKind};
use snapshot::catalog::circumstances::is_much_smaller;

use crate::{Contents, Table};

/// Maximum number of rows whose loss from one table can be routine, whatever its name is.
const ROUTINE_ROWS_MAX: u64 = 10;
/// Words in the names of tables whose rows come and go.
const TRANSIENT: &[&str] = &[
    "basket", "cache", "cart", "lock", "outbox", "queue", "session", "token",
];
/// Words that may accompany a [`TRANSIENT`] word. Any other word can change the meaning, as in `therapy_sessions`.
const NEUTRAL: &[&str] = &[
    "access", "app", "auth", "django", "email", "entries", "entry", "item", "job", "line", "login",
    "mail", "message", "oauth", "password", "product", "refresh", "reset", "shop", "shopping",
    "task", "user", "web",
];
/// Maximum number of rows of a transient table for which losing nearly all of them is routine.
const EMPTIED_ROWS_MAX: u64 = 1000;

/// Tables and sizes of a delivery, which a home knows without reading its rows.
#[derive(Clone, Copy, Debug)]
pub struct Summary<'a> {
    pub contents: &'a Contents,
    /// Names of the sources, with their sizes in bytes.
    pub sizes: &'a [(String, u64)],
}

/// Losses from one delivery to a later one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shrinkage {
    /// Losses that need consent.
    pub lost: Vec<Loss>,
    /// Losses of everyday use, such as an emptied cart.
    pub routine: Vec<Loss>,
    /// Sources that are gone, or have less than half of their size.
    pub halved: Vec<String>,
}

/// Table that has disappeared with rows, or has lost at least half of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The table as it was.
    pub table: Table,
    /// `None` if the table is gone or withheld.
    pub rows: Option<u64>,
    pub explanation: Option<Explanation>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Explanation {
    /// The map or the name of the table says that its rows come and go.
    Turnover,
    /// A new table with this name has the same columns, and over half as many rows. That can be chance, so one earlier delivery stays.
    Renamed(String),
}

/// Compares two deliveries. Small losses are routine if all that nothing explains is below a third of the rows.
pub fn loss<'a>(earlier: impl Into<Summary<'a>>, later: impl Into<Summary<'a>>) -> Shrinkage {
    let earlier = earlier.into();
    let later = later.into();
    let losses = of_tables(earlier.contents, later.contents);

    let unexplained = losses.iter().filter(|loss| loss.explanation.is_none());
    let missing = unexplained.map(Loss::missing).fold(0, u64::saturating_add);
    let all = earlier.contents.tables.iter().map(|table| table.rows);
    let is_little = missing.saturating_mul(3) < all.fold(0, u64::saturating_add);

    let (routine, lost) = losses.into_iter().partition(|loss| {
        let is_small = is_little && loss.missing() <= ROUTINE_ROWS_MAX;
        loss.rows.is_some() && (is_small || loss.explanation.is_some())
    });
    Shrinkage {
        lost,
        routine,
        halved: halved(earlier.sizes, later.sizes),
    }
}

/// Returns true for data that is missing without an explanation.
#[must_use]
pub fn is_loss(omitted: &Omission) -> bool {
    matches!(omitted.kind, OmissionKind::Files | OmissionKind::Other)
}

/// Returns true for data of whose absence the manifest warns, and which the tenant can accept.
#[must_use]
pub fn is_gap(omitted: &Omission) -> bool {
    matches!(
        omitted.kind,
        OmissionKind::HiddenObjects | OmissionKind::LostFolder | OmissionKind::OwnerlessFiles
    )
}

fn halved(earlier: &[(String, u64)], later: &[(String, u64)]) -> Vec<String> {
    let is_halved = |(name, before): &&(String, u64)| {
        let now = later.iter().find(|(own, _)| own == name);
        is_much_smaller(now.map_or(0, |(_, size)| *size), *before)
    };
    let halved = earlier.iter().filter(is_halved);
    halved.map(|(name, _)| name.clone()).collect()
}

fn of_tables(earlier: &Contents, later: &Contents) -> Vec<Loss> {
    let now = later.tables.iter().map(|table| (&*table.name, table.rows));
    let now: HashMap<_, _> = now.collect();
    let renamed = renamed(earlier, later);

    let loss = |table: &Table| {
        let successor = renamed.get(&*table.name).copied();
        let rows = now.get(successor.unwrap_or(&table.name)).copied();
        let explanation = if rows.is_some_and(|rows| rows > table.rows / 2) {
            Some(Explanation::Renamed(successor?.to_owned()))
        } else {
            let stays_filled = table.rows <= EMPTIED_ROWS_MAX || rows >= Some(table.rows / 10);
            let is_turnover =
                later.purged.contains(&table.name) || (is_transient(table) && stays_filled);
            is_turnover.then_some(Explanation::Turnover)
        };
        Some(Loss {
            table: table.clone(),
            rows,
            explanation,
        })
    };
    let filled = earlier.tables.iter().filter(|table| table.rows > 0);
    filled.filter_map(loss).collect()
}

/// Returns the new names by the old ones: of each shape, exactly one table has gone, and exactly one has come.
fn renamed<'a>(earlier: &'a Contents, later: &'a Contents) -> HashMap<&'a str, &'a str> {
    let only_in = |own: &'a Contents, other: &Contents| {
        let names = other.tables.iter().map(|table| &table.name);
        let names: HashSet<&String> = names.chain(&other.withheld).collect();

        let mut by_shape = HashMap::<u32, Vec<&str>>::new();
        for (table, &shape) in own.tables.iter().zip(&own.shapes) {
            if !names.contains(&table.name) {
                by_shape.entry(shape).or_default().push(&table.name);
            }
        }
        by_shape
    };

    let new = only_in(later, earlier);
    let pair = |(shape, old): (u32, Vec<&'a str>)| match (&old[..], &new.get(&shape)?[..]) {
        (&[old], &[new]) => Some((old, new)),
        _ => None,
    };
    only_in(earlier, later)
        .into_iter()
        .filter_map(pair)
        .collect()
}

fn is_transient(table: &Table) -> bool {
    let name = table.name.rsplit('.').next().unwrap_or_default();
    let words = name.as_bytes().chunk_by(|a, b| {
        a.is_ascii_alphabetic()
            && (b.is_ascii_lowercase() || (a.is_ascii_uppercase() && b.is_ascii_uppercase()))
    });
    let words = words.filter(|word| word[0].is_ascii_alphabetic() || !word.is_ascii());
    let words = Vec::from_iter(words.map(|word| String::from_utf8_lossy(word).to_lowercase()));
    let is_in = |list: &[&str], word: &str| {
        list.iter()
            .any(|known| matches!(word.strip_prefix(*known), Some("" | "s")))
    };
    words.iter().any(|word| is_in(TRANSIENT, word))
        && words
            .iter()
            .all(|word| is_in(TRANSIENT, word) || is_in(NEUTRAL, word))
}

impl<'a> Summary<'a> {
    #[must_use]
    pub fn of_sizes(sizes: &'a [(String, u64)]) -> Self {
        static NO_TABLES: LazyLock<Contents> = LazyLock::new(Contents::default);
        Self {
            contents: &NO_TABLES,
            sizes,
        }
    }
}

impl<'a> From<&'a Contents> for Summary<'a> {
    fn from(contents: &'a Contents) -> Self {
        Self {
            contents,
            sizes: &[],
        }
    }
}

impl Shrinkage {
    /// Iterates over the tables of which no row may be left, however few these were: those that are emptied or seem to be renamed.
    pub fn vanished(&self) -> impl Iterator<Item = &Loss> {
        let all = self.lost.iter().chain(&self.routine);
        all.filter(|loss| match loss.explanation {
            Some(Explanation::Turnover) => false,
            Some(Explanation::Renamed(_)) => true,
            None => loss.rows == Some(0),
        })
    }
}

impl Loss {
    fn missing(&self) -> u64 {
        self.table.rows.saturating_sub(self.rows.unwrap_or(0))
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Table { name, rows: before } = &self.table;
        match (&self.explanation, self.rows) {
            (Some(Explanation::Renamed(new)), _) => {
                write!(f, "the table {name} seems to be called {new} now")
            }
            (_, None) => write!(
                f,
                "the table {name} has disappeared (rows before: {before})"
            ),
            (_, Some(rows)) => write!(
                f,
                "the table {name} has shrunk from {before} rows to {rows}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contents(tables: &[(&str, u64)]) -> Contents {
        Contents {
            tables: Vec::from_iter(tables.iter().map(|&(name, rows)| Table {
                name: name.to_owned(),
                rows,
            })),
            ..Contents::default()
        }
    }

    #[test]
    fn tells_routine_losses_from_lost_data() {
        for (name, before, now, others, lost_and_routine) in [
            ("unused", 0, None, 3, (0, 0)),
            ("wishes", 1, Some(0), 3, (0, 1)),
            ("wishes", 10, Some(0), 100, (0, 1)),
            ("shop.CartItems", 500, Some(0), 3, (0, 1)),
            ("USER_SESSIONS", 500, Some(2), 3, (0, 1)),
            ("sessions", 5000, Some(900), 3, (0, 1)),
            ("sessions", 5000, Some(1), 100_000, (1, 0)),
            ("therapy_sessions", 5000, Some(0), 100_000, (1, 0)),
            ("session_notes", 40, Some(0), 100_000, (1, 0)),
            ("cart.cartons", 500, Some(0), 3, (1, 0)),
            ("carts", 1, None, 100, (1, 0)),
            ("orders", 2, Some(0), 2, (1, 0)),
            ("orders", 11, Some(0), 100_000, (1, 0)),
        ] {
            let old = contents(&[("others", others), (name, before)]);
            let mut new = vec![("others", others)];
            new.extend(now.map(|rows| (name, rows)));
            let Shrinkage { lost, routine, .. } = loss(&old, &contents(&new));
            assert_eq!((lost.len(), routine.len()), lost_and_routine, "{name}");
        }
    }

    #[test]
    fn purged_table_may_shrink_but_not_disappear() {
        let old = contents(&[("events", 50_000), ("orders", 40)]);
        for (tables, lost_and_routine) in [
            (&[("events", 0), ("orders", 40)][..], (0, 1)),
            (&[("events", 0), ("orders", 2)], (1, 1)),
            (&[("orders", 40)], (1, 0)),
        ] {
            let mut new = contents(tables);
            new.purged.push("events".to_owned());
            let Shrinkage { lost, routine, .. } = loss(&old, &new);
            assert_eq!((lost.len(), routine.len()), lost_and_routine, "{tables:?}");
        }
    }

    #[test]
    fn finds_tables_that_disappear_or_shrink_by_half() {
        let before = contents(&[("a", 10), ("b", 10), ("c", 0), ("d", 1), ("e", 1), ("f", 3)]);
        let now = contents(&[("a", 5), ("b", 6), ("c", 0), ("e", 0), ("f", 2), ("g", 0)]);
        let losses = of_tables(&before, &now).into_iter();
        let losses = Vec::from_iter(losses.map(|loss| (loss.table.name, loss.rows)));
        let expected = [("a", Some(5)), ("d", None), ("e", Some(0))];
        assert_eq!(losses, expected.map(|(name, rows)| (name.to_owned(), rows)));
    }

    #[test]
    fn renamed_table_is_routine_if_only_one_name_can_be_its_new_one() {
        let shaped = |tables: &[(&str, u64, u32)]| Contents {
            shapes: tables.iter().map(|table| table.2).collect(),
            ..contents(&Vec::from_iter(tables.iter().map(|one| (one.0, one.1))))
        };
        let old = shaped(&[("orders", 900, 7), ("users", 50, 8)]);
        for (tables, lost_and_routine) in [
            (&[("sales", 900, 7), ("users", 50, 8)][..], (0, 1)),
            (&[("sales", 930, 7), ("users", 50, 8)], (0, 1)),
            (&[("sales", 450, 7), ("users", 50, 8)], (1, 0)),
            (&[("sales", 900, 9), ("users", 50, 8)], (1, 0)),
            (&[("users", 900, 7)], (1, 0)),
            (&[("a", 900, 7), ("b", 900, 7), ("users", 50, 8)], (1, 0)),
        ] {
            let Shrinkage { lost, routine, .. } = loss(&old, &shaped(tables));
            assert_eq!((lost.len(), routine.len()), lost_and_routine, "{tables:?}");
        }

        let twins = shaped(&[("orders", 900, 7), ("refunds", 900, 7)]);
        assert_eq!(loss(&twins, &shaped(&[("sales", 900, 7)])).lost.len(), 2);
        let unknown = contents(&[("sales", 900), ("users", 50)]);
        assert_eq!(loss(&old, &unknown).lost.len(), 1);
    }
}
