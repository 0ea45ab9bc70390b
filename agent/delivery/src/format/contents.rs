//! List of what a delivery includes. The entry of the delivery contains its digest.

use std::{collections::BTreeMap, fmt};

use protocol::manifest::{Omission, OmissionKind};
use serde::{Deserialize, Serialize};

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

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    pub tables: Vec<Table>,
    /// Names of the tables of which the tenant gets no rows.
    pub withheld: Vec<String>,
    /// Names of the tables whose rows the application deletes routinely.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purged: Vec<String>,
    /// All that is withheld or missing, without keys and paths.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<Omission>,
    /// A random mark for each table with unexplained rows. It changes when rows of this tenant may have joined them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub orphan_marks: BTreeMap<String, u32>,
    /// `None` if this delivery itself tells of all rows that have lost their owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orphan_check: Option<OrphanCheck>,
}

/// Delivery that tells of the rows which an earlier one lacks because of a broken foreign key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OrphanCheck {
    Next,
    /// The next one that does not say this too.
    #[serde(other)]
    Later,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub name: String,
    pub rows: u64,
}

/// Change from one delivery to the next that can mean lost data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The table as it was.
    pub table: Table,
    /// `None` if the table is gone or withheld.
    pub rows: Option<u64>,
}

/// Losses from one delivery to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shrinkage {
    /// Losses that need the tenant's consent.
    pub lost: Vec<Loss>,
    /// Losses of everyday use, such as an emptied cart.
    pub routine: Vec<Loss>,
}

#[derive(Serialize, Deserialize)]
struct Wire {
    v: u64,
    /// Keeps readers of the log from guessing the numbers.
    salt: String,
    /// True if the server has made notes of the persons in the delivery. Earlier releases made none.
    #[serde(default)]
    noted: bool,
    #[serde(flatten)]
    contents: Contents,
}

impl Contents {
    pub(crate) fn encode(&self, salt: &[u8]) -> Vec<u8> {
        let mut wire = Wire {
            v: 1,
            salt: data_encoding::HEXLOWER.encode(salt),
            noted: true,
            contents: self.clone(),
        };
        // A node shows the items of a kind that it does not know.
        let advice = vec!["upgrade it to open this delivery".to_owned()];
        let omissions = &mut wire.contents.omissions;
        omissions.push(Omission::new(OmissionKind::Format, advice));
        serde_json::to_vec(&wire).expect("plain structures serialize")
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        Self::parse_noted(bytes).map(|(contents, _)| contents)
    }

    /// Returns the list, and true if the server has made notes of the persons in its delivery.
    pub(crate) fn parse_noted(bytes: &[u8]) -> Option<(Self, bool)> {
        let mut wire: Wire = serde_json::from_slice(bytes).ok()?;
        let omissions = &mut wire.contents.omissions;
        omissions.retain(|omission| omission.kind != OmissionKind::Format);
        (wire.v == 1).then_some((wire.contents, wire.noted))
    }

    /// Returns the tables of an earlier delivery that have disappeared with rows, or lost at least half of them.
    #[must_use]
    pub fn losses(&self, earlier: &Self) -> Vec<Loss> {
        let now = self.tables.iter().map(|table| (&table.name, table.rows));
        let now: BTreeMap<_, _> = now.collect();
        let loss = |table: &Table| {
            let rows = now.get(&table.name).copied();
            let table = table.clone();
            (table.rows > 0 && rows.is_none_or(|rows| rows <= table.rows / 2))
                .then_some(Loss { table, rows })
        };
        earlier.tables.iter().filter_map(loss).collect()
    }

    /// Classifies the [`losses`](Self::losses). Small losses are routine if the total, apart from normal
    /// turnover, is below a third of all rows.
    #[must_use]
    pub fn compare(&self, earlier: &Self) -> Shrinkage {
        let losses = self.losses(earlier);
        let is_turnover = |loss: &Loss| self.is_turnover(loss);
        let lasting = losses.iter().filter(|loss| !is_turnover(loss));
        let missing = lasting.map(Loss::missing).fold(0, u64::saturating_add);
        let all = earlier.tables.iter().map(|table| table.rows);
        let is_little = missing.saturating_mul(3) < all.fold(0, u64::saturating_add);
        let (routine, lost) = losses.into_iter().partition(|loss| {
            loss.rows.is_some()
                && (is_turnover(loss) || (is_little && loss.missing() <= ROUTINE_ROWS_MAX))
        });
        Shrinkage { lost, routine }
    }

    /// Returns the [`losses`](Self::losses) of all rows of a table, apart from normal turnover.
    #[must_use]
    pub fn emptied(&self, earlier: &Self) -> Vec<Loss> {
        let mut losses = self.losses(earlier);
        losses.retain(|loss| loss.rows == Some(0) && !self.is_turnover(loss));
        losses
    }

    fn is_turnover(&self, loss: &Loss) -> bool {
        loss.is_turnover() || self.purged.contains(&loss.table.name)
    }
}

impl Table {
    fn is_transient(&self) -> bool {
        let name = self.name.rsplit('.').next().unwrap_or_default();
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
}

impl Loss {
    fn is_turnover(&self) -> bool {
        let before = self.table.rows;
        self.table.is_transient()
            && (before <= EMPTIED_ROWS_MAX || self.rows.unwrap_or(0) >= before / 10)
    }

    fn missing(&self) -> u64 {
        self.table.rows.saturating_sub(self.rows.unwrap_or(0))
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Table { name, rows: before } = &self.table;
        match self.rows {
            None => write!(
                f,
                "the table {name} has disappeared (rows before: {before})"
            ),
            Some(rows) => write!(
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
            let Shrinkage { lost, routine } = contents(&new).compare(&old);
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
            let Shrinkage { lost, routine } = new.compare(&old);
            assert_eq!((lost.len(), routine.len()), lost_and_routine, "{tables:?}");
        }
    }

    #[test]
    fn finds_tables_that_disappear_or_shrink_by_half() {
        let before = contents(&[("a", 10), ("b", 10), ("c", 0), ("d", 1), ("e", 1), ("f", 3)]);
        let now = contents(&[("a", 5), ("b", 6), ("c", 0), ("e", 0), ("f", 2), ("g", 0)]);
        let losses = now.losses(&before).into_iter();
        let losses = Vec::from_iter(losses.map(|loss| (loss.table.name, loss.rows)));
        let expected = [("a", Some(5)), ("d", None), ("e", Some(0))];
        assert_eq!(losses, expected.map(|(name, rows)| (name.to_owned(), rows)));
    }
}
