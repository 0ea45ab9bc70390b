//! Describes a map, and the changes of one, in a few lines.

use std::collections::BTreeSet;

use super::{CodeLine, Map, Owner, OwnerLine, seen};

/// Maximum number of names in a line of a summary.
const NAMES_MAX: usize = 8;

impl OwnerLine {
    /// Returns true if a tenant can get rows of the table with all their columns.
    pub(crate) fn gives_whole_rows(&self) -> bool {
        matches!(self.owner, Owner::Tenant | Owner::Everybody) || !self.members.is_empty()
    }
}

impl Map {
    /// Returns a line for each kind of data that leaves or stays.
    #[must_use]
    pub fn summary(&self) -> Vec<String> {
        let tables = |has: fn(&OwnerLine) -> bool| {
            let lines = self.owners.iter().flatten();
            lines
                .filter(move |(_, line)| has(line))
                .map(|(name, _)| name)
        };
        let is_lent = |line: &OwnerLine| {
            line.owner != Owner::Tenant && line.columns.iter().flatten().next().is_some()
        };
        let is_hidden = |line: &OwnerLine| {
            matches!(line.owner, Owner::Person | Owner::Operator)
                && line.columns.iter().flatten().next().is_none()
        };
        let shared = tables(|line| line.owner == Owner::Everybody);
        let listed = self.shared.iter().chain(&self.framework);
        let code = self.code.iter().filter(|one| *one.1 == CodeLine::Withhold);

        let kinds: [(&str, BTreeSet<&String>); 6] = [
            (
                "a tenant gets its own rows of",
                tables(|line| line.owner == Owner::Tenant).collect(),
            ),
            (
                "a tenant gets all rows of",
                shared
                    .chain(listed.filter(|name| !self.not_shared.contains(name)))
                    .collect(),
            ),
            (
                "a tenant gets some columns of the rows that it refers to in",
                tables(is_lent).collect(),
            ),
            (
                "these tables stay behind:",
                tables(is_hidden).chain(&self.exclude).collect(),
            ),
            ("these columns stay behind:", self.withhold.iter().collect()),
            ("this code stays behind:", code.map(|one| one.0).collect()),
        ];
        let filled = kinds.into_iter().filter(|(_, names)| !names.is_empty());
        filled
            .map(|(start, names)| format!("{start} {}", abridged(&names)))
            .collect()
    }

    /// Returns a line for each decision that this map has, and the `earlier` one lacks.
    #[must_use]
    pub fn decisions_since(&self, earlier: &Self) -> Vec<String> {
        let seen = self.seen.clone().unwrap_or_default();
        let before = earlier.seen.clone().unwrap_or_default();
        let mut decisions = Vec::new();

        for (table, columns) in &seen.tables {
            let line = self.line(table);
            let known = before.tables.get(table);
            let is_for_all =
                |line: Option<&OwnerLine>| line.is_some_and(|line| line.owner == Owner::Everybody);
            if (self.not_shared.contains(table) && !earlier.not_shared.contains(table))
                || (is_for_all(earlier.line(table)) && !is_for_all(line))
            {
                decisions.push(format!("stop giving each tenant all rows of {table}"));
            }
            if let Some(line) = line.filter(|&line| Some(line) != earlier.line(table)) {
                decisions.push(format!("set the owner: {table} = {}", line.to_toml()));
            } else if known.is_none() {
                decisions.push(format!("treat the table {table} as the map says"));
            }

            let signs = before
                .waiting
                .get(table)
                .filter(|_| self.still_shares(table));
            decisions.extend(signs.into_iter().flatten().map(|sign| {
                format!(
                    "still give each tenant all rows of {table}, whatever {sign} says about them"
                )
            }));

            let leaves =
                !self.exclude.contains(table) && line.is_none_or(OwnerLine::gives_whole_rows);
            for (column, _) in columns.iter().map(|entry| seen::parts(entry)) {
                let label = format!("{table}.{column}");
                let is_new =
                    known.is_some_and(|known| known.iter().all(|one| seen::parts(one).0 != column));
                match (
                    self.withhold.contains(&label),
                    earlier.withhold.contains(&label),
                ) {
                    (true, false) => decisions.push(format!("withhold the column {label}")),
                    (false, _) if is_new && leaves => {
                        decisions.push(format!("deliver the column {label}"));
                    }
                    _ => {}
                }
            }
        }

        for (name, line) in &self.links {
            if earlier.links.get(name) != Some(line) {
                decisions.push(format!("set the link: {name} = {}", line.to_toml()));
            }
        }

        for (name, digest) in &seen.code {
            let line = self.code.get(name);
            if before.code.get(name) != Some(digest) || line != earlier.code.get(name) {
                let verb = match line {
                    Some(CodeLine::Withhold) => "withhold",
                    _ => "deliver",
                };
                decisions.push(format!("{verb} the {name}"));
            }
        }
        decisions
    }
}

fn abridged(names: &BTreeSet<&String>) -> String {
    let first: Vec<&str> = names
        .iter()
        .take(NAMES_MAX)
        .map(|one| one.as_str())
        .collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
