//! Writes a draft as TOML.

use std::fmt::Write;

use super::{Drafter, units::Unit};
use owners::error::printable;

const HEADER: &str = "# Draft of rules for `souverain anonymize`. Check each rule: no program recognises all personal data.\ndomain = \"default\"\n";

impl Drafter<'_> {
    pub(super) fn render(&self) -> String {
        let mut out = HEADER.to_owned();
        for name in &self.removed_parts {
            line(&mut out, name, "\"drop\"", "they can contain anything");
        }
        let excluded = self
            .excluded
            .iter()
            .map(|(name, reason)| (&**name, &**reason));
        listing(&mut out, "exclude", excluded);
        let dropped = self
            .dropped
            .iter()
            .map(|name| (&**name, "REVIEW: it allows no rule that hides its column"));
        listing(&mut out, "drop-constraints", dropped);
        let ordinary = self
            .not_identifiers
            .iter()
            .map(|(text, reason)| (&**text, &**reason));
        listing(&mut out, "not-identifiers", ordinary);
        for unit in self.units.iter().filter(|unit| self.is_copied(unit)) {
            self.table(&mut out, unit);
        }
        for (title, rules) in [("defaults", &self.defaults), ("enums", &self.enums)] {
            out.extend((!rules.is_empty()).then(|| format!("\n[{title}]\n")));
            for (name, (rule, reason)) in rules {
                line(&mut out, &key(name), &quoted(rule), reason);
            }
        }
        for (reference, reason) in &self.references {
            out += &reference.to_toml(reason);
        }
        out
    }

    fn table(&self, out: &mut String, unit: &Unit<'_>) {
        let (table, name) = (unit.tables[0], key(&unit.name));
        let mut in_json = String::new();
        let mut quasi_identifiers = Vec::new();
        let _ = write!(out, "\n[tables.{name}]\n");
        for (position, column) in table
            .columns
            .iter()
            .enumerate()
            .filter(|(_, column)| !column.is_rowid)
        {
            let own = key(&column.name);
            if let Some(parent) = self.inherited_from(unit, position) {
                let _ = writeln!(out, "# {own} inherits the rule of {}", printable(&parent));
                continue;
            }
            let choice = self.choice((table.index, position));
            if let Some(json) = choice.json() {
                let _ = write!(in_json, "\n[tables.{name}.{own}]\n");
                for [name, value, comment] in &json.lines {
                    line(&mut in_json, name, value, comment);
                }
                if let Some(unless) = &json.spared {
                    line(
                        &mut in_json,
                        "unless",
                        unless,
                        "these settings are harmless",
                    );
                }
                continue;
            }
            line(
                out,
                &own,
                &choice.rule().unwrap_or_default(),
                &choice.comment(),
            );
            quasi_identifiers.extend(
                choice
                    .category
                    .is_quasi_identifier()
                    .then_some(&*column.name),
            );
        }
        *out += &in_json;
        if !quasi_identifiers.is_empty() {
            let _ = write!(out, "\n[anonymity.{name}]\n");
            let reason = "the report measures their risk; `k = 5` would limit it";
            line(
                out,
                "quasi-identifiers",
                &list(quasi_identifiers.into_iter()),
                reason,
            );
        }
    }
}

fn line(out: &mut String, name: &str, value: &str, comment: &str) {
    let _ = match comment {
        "" => writeln!(out, "{name} = {value}"),
        _ => writeln!(out, "{name} = {value}  # {}", printable(comment)),
    };
}

/// Writes a list with a comment for each item, unless it is empty.
fn listing<'a>(out: &mut String, name: &str, items: impl Iterator<Item = (&'a str, &'a str)>) {
    let lines: String = items
        .map(|(item, comment)| format!("    {},  # {}\n", quoted(item), printable(comment)))
        .collect();
    if !lines.is_empty() {
        let _ = write!(out, "{name} = [\n{lines}]\n");
    }
}

/// Returns a string of TOML, which has the escapes of JSON.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text)
        .to_string()
        .replace('\u{7f}', "\\u007f")
}

pub(super) fn key(name: &str) -> String {
    match !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
    {
        true => name.to_owned(),
        false => quoted(name),
    }
}

pub(super) fn list<'a>(names: impl Iterator<Item = &'a str>) -> String {
    format!("[{}]", names.map(quoted).collect::<Vec<_>>().join(", "))
}
