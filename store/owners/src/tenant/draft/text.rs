//! Adds the proposals to the text of the given map, and puts the questions before it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use tables::schema::Table;
use toml_edit::{DocumentMut, Key, Value};

use super::Drafter;
use crate::{
    error::printable,
    map::{
        LinkLine, NO_TABLE, OwnerLine,
        document::{append, section},
        seen,
    },
    tenant::{decisions, files},
};

const HEADER: &str = "# The owner of each table. docs/owners.md describes the lines.\n";

/// Maximum number of characters in a line of a comment.
const WIDTH: usize = 120;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Topic {
    Leaves,
    Stays,
}

/// All that a draft adds to a map, beside the lines of the tables.
#[derive(Default)]
pub(super) struct Proposal {
    /// Each question has its text, and the line for the other answer.
    pub(super) questions: Vec<(Topic, String, Option<String>)>,
    /// Tables whose given lines the draft extends.
    pub(super) changed: BTreeSet<usize>,
    /// Comment beside the line of a table.
    pub(super) remarks: BTreeMap<usize, String>,
    pub(super) links: BTreeMap<String, LinkLine>,
    /// Columns without a line, each with the tables that it can refer to.
    pub(super) unclear: Vec<(String, Vec<usize>)>,
    pub(super) withhold: BTreeSet<String>,
    pub(super) uploads: Vec<files::Proposal>,
    pub(super) rehearsal: Vec<String>,
}

impl Drafter<'_> {
    pub(super) fn ask(
        &mut self,
        topic: Topic,
        table: &Table,
        text: &str,
        answer: Option<OwnerLine>,
    ) {
        let answer = answer.map(|line| format!("{} = {}", Key::new(table.name()), line.to_toml()));
        self.proposal
            .questions
            .push((topic, format!("{}: {text}", table.name()), answer));
        self.proposal
            .remarks
            .insert(table.index, "review".to_owned());
    }

    pub(super) fn ask_all(&mut self, topic: Topic, tables: &[&Table], text: &str) {
        let names =
            Vec::from_iter(BTreeSet::from_iter(tables.iter().map(|table| table.name()))).join(", ");
        self.proposal
            .questions
            .extend((!tables.is_empty()).then(|| (topic, format!("{names}: {text}"), None)));
        self.proposal.remarks.extend(
            tables
                .iter()
                .map(|table| (table.index, "review".to_owned())),
        );
    }

    pub(super) fn to_toml(&self, given: &str) -> String {
        // The request has the same map, so the text is valid.
        let mut map: DocumentMut = given.parse().unwrap_or_default();
        let key = self
            .tenants
            .key
            .map(|(table, column)| self.schema.tables[table].label(column));
        if let Some(key) = key
            .or(self.tenants.column.clone())
            .filter(|key| self.given.tenant.as_ref() != Some(key))
        {
            map["tenant"] = toml_edit::value(key);
        }
        if self.given.personal.is_empty() {
            map.remove("open");
        }
        let uploads = self
            .proposal
            .uploads
            .iter()
            .filter(|one| one.is_verified && self.given.uploads.is_empty());
        append(&mut map, "shared", &self.given.shared);
        append(&mut map, "exclude", &self.given.exclude);
        append(&mut map, "withhold", &self.proposal.withhold);
        append(&mut map, "uploads", uploads.map(|one| &one.pattern));
        self.add_lines(&mut map);
        decisions::conclude(self.schema, self.model, self.given.seen.as_ref(), &mut map);
        let body = map.to_string();
        let mut notes = String::new();
        for (label, parents) in &self.proposal.unclear {
            let keys = parents
                .iter()
                .take(4)
                .map(|&at| &self.schema.tables[at])
                .filter_map(|table| Some(table.label(*table.primary.last()?)));
            let keys = Vec::from_iter(
                keys.chain([NO_TABLE.to_owned()])
                    .map(|key| Value::from(key).to_string()),
            );
            let _ = writeln!(
                notes,
                "# {}",
                printable(&format!("{} = {}", Key::new(label), keys.join(" or ")))
            );
        }
        if body.contains(&notes) {
            notes.clear();
        }
        // The notes are lines for `[links]`.
        let end = ["\n[code]", seen::HEADER, "\n[seen"]
            .iter()
            .filter_map(|start| body.find(start));
        let (lines, rest) = body.split_at(end.min().unwrap_or(body.len()));
        format!("{}{lines}{notes}{rest}", self.questions(&body))
    }

    fn add_lines(&self, map: &mut DocumentMut) {
        let mut tables = self.open_tables();
        tables.extend(
            self.proposal
                .changed
                .iter()
                .map(|&at| &self.schema.tables[at]),
        );
        tables.sort_by_key(|table| {
            (
                !self.tenants.are_in(table.index),
                self.owner(table.index),
                table.name(),
            )
        });
        let owners = section(map, "owners");
        for table in tables {
            let remark = self
                .proposal
                .remarks
                .get(&table.index)
                .map(|text| format!("  # {text}"));
            let value = self.lines[&table.index]
                .to_toml()
                .decorated(" ", remark.unwrap_or_default());
            let name = self.tenants.scope.name_in_map(self.schema, table);
            owners.insert(&name, value.into());
        }
        for table in self.schema.user_tables().filter(|table| table.is_shadow) {
            let value = Value::from("operator")
                .decorated(" ", "  # a virtual table: create it again after an import");
            owners.entry(table.name()).or_insert(value.into());
        }
        if self.proposal.links.is_empty() && self.proposal.unclear.is_empty() {
            return;
        }
        let mut links = Vec::from_iter(&self.proposal.links);
        links.sort_by_key(|(_, line)| line.to == [NO_TABLE]);
        section(map, "links").extend(links.into_iter().map(|(name, line)| (name, line.to_toml())));
    }

    /// Returns the comment at the start. A map that has its owners gets one only for new questions.
    fn questions(&self, body: &str) -> String {
        let mut text = String::new();
        if let Some(rivals) = &self.tenants.rivals {
            let others = rivals
                .iter()
                .map(|key| format!(" For {key}, draft again with `--each-tenant {key}`."));
            text += "#\n";
            wrap(
                &mut text,
                "",
                &format!(
                    "Check `tenant` first: most tables descend from it.{}",
                    String::from_iter(others.take(1))
                ),
            );
        }
        let uploads = self.proposal.uploads.iter().filter(|one| {
            !(body.contains(&one.pattern) || (one.is_verified && self.given.uploads.is_empty()))
        });
        let uploads = Vec::from_iter(uploads.map(|one| {
            (
                Topic::Stays,
                format!("Files that `uploads` lacks: {}", one.reason),
                Some(Value::from(&one.pattern).to_string()),
            )
        }));
        let mut number = 0;
        for (topic, title) in [
            (
                Topic::Leaves,
                "This leaves, and may not be the tenant's own:",
            ),
            (Topic::Stays, "This stays behind, unless you change it:"),
        ] {
            for (position, (_, question, answer)) in self
                .proposal
                .questions
                .iter()
                .chain(&uploads)
                .filter(|one| one.0 == topic)
                .enumerate()
            {
                number += 1;
                if position == 0 {
                    let _ = writeln!(text, "#\n# {title}");
                }
                wrap(&mut text, &format!("{number:2}. "), question);
                if let Some(line) = answer {
                    let _ = writeln!(text, "#       {}", printable(line));
                }
            }
        }
        if self.given.has_owners() {
            return if text.is_empty() {
                text
            } else {
                format!("# New questions since the last draft.\n{text}\n")
            };
        }
        text += "#\n";
        for line in &self.proposal.rehearsal {
            wrap(&mut text, "", line);
        }
        format!("{HEADER}{text}\n")
    }
}

/// Adds a text as lines of a comment, of which the first has `start`.
fn wrap(out: &mut String, start: &str, text: &str) {
    let mut line = format!("# {start}");
    for word in printable(text).split(' ') {
        if line.chars().count() + word.chars().count() > WIDTH {
            let _ = writeln!(out, "{}", line.trim_end());
            line = format!("# {:1$}", "", start.len());
        }
        let _ = write!(line, "{word} ");
    }
    let _ = writeln!(out, "{}", line.trim_end());
}
