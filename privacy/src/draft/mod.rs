//! Proposes rules from the names, the types and a sample of the values of each column.
//!
//! Each rule is the first of a few candidates that meets the constraints and masks the sample. A draft contains no values.

mod candidates;
mod keys;
mod sample;

use std::collections::{BTreeMap, BTreeSet};

use connectors::database::{Database, Value};
use snapshot::progress::Progress;

pub(crate) use sample::Sample;

use self::{candidates::candidates, keys::KeyColumns};
use crate::{
    PrivacyError, Problem,
    anonymize::{
        columns::{self, ColumnId, ColumnRules},
        constraints::RuledTable,
        layout,
        mask::{Masker, TablePlan},
    },
    detect::{
        self,
        column::{Category, Finding},
    },
    error::printable,
    input::Input,
    map::{Map, Role},
    rules::from_toml,
    schema::{Domain, Schema, Table},
    spelling::Style,
    transform::{Keys, Rule, Transformer},
};

const HEADER: &str = "# Draft of rules for `souverain anonymize`. Check each rule: a sample cannot show everything.\ndomain = \"default\"\n";
const KEEP: &str = "\"keep\"";

/// Returns the text of a rules file. `has_files` is true if the database is in a snapshot with files.
pub fn draft(
    database: Box<dyn Database + '_>,
    has_files: bool,
    mut map: Map,
    progress: &Progress,
) -> Result<String, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let shadows: BTreeSet<&str> = schema
        .tables
        .iter()
        .filter(|table| table.is_shadow)
        .map(Table::name)
        .collect();
    map.exclude.extend(shadows.into_iter().map(str::to_owned));
    let resolved = map.resolve(&schema)?;
    let copied = schema
        .tables
        .iter()
        .filter(|table| resolved.roles[table.index] != Role::Excluded);
    detect::header::check_names(copied, &database.description().source.engine, &[])?;
    let mut drafter = Drafter {
        schema: &schema,
        keys: KeyColumns::new(&resolved),
        key_rules: BTreeMap::new(),
        personal: BTreeSet::new(),
        out: HEADER.to_owned(),
    };
    let others = [
        ("files", has_files),
        ("large-objects", database.description().has_large_objects),
        ("comments", !layout::comments(&schema).is_empty()),
    ];
    for (name, _) in others.into_iter().filter(|(_, exists)| *exists) {
        drafter.line(name, "\"drop\"", "they can contain anything");
    }
    if !map.exclude.is_empty() {
        drafter.line(
            "exclude",
            &list(map.exclude.iter().map(String::as_str)),
            "the copy has no rows of these tables",
        );
    }
    let (mut input, mut samples) = (
        Input::new(database, progress),
        BTreeMap::<&str, Vec<&Table>>::new(),
    );
    for table in schema
        .tables
        .iter()
        .filter(|table| resolved.roles[table.index] != Role::Excluded)
    {
        samples.entry(table.name()).or_default().push(table);
    }
    for partitions in samples.values() {
        let mut largest = Sample::read(&mut input, partitions[0])?;
        for table in &partitions[1..] {
            largest = std::cmp::max_by_key(largest, Sample::read(&mut input, table)?, |sample| {
                sample.batch.size()
            });
        }
        drafter.table(&largest, progress)?;
    }
    drafter.schema_rules();
    Ok(drafter.out)
}

struct Drafter<'a> {
    schema: &'a Schema,
    keys: KeyColumns,
    /// Rule of each group, by its first column.
    key_rules: BTreeMap<ColumnId, String>,
    /// Columns with identifiers.
    personal: BTreeSet<String>,
    out: String,
}

impl Drafter<'_> {
    fn line(&mut self, name: &str, value: &str, reason: &str) {
        self.out += &format!("{} = {value}  # {}\n", key(name), printable(reason));
    }

    fn table(&mut self, sample: &Sample<'_>, progress: &Progress) -> Result<(), PrivacyError> {
        let (table, name) = (sample.table, key(sample.table.name()));
        let (mut in_json, mut quasi_identifiers, mut sensitive) =
            (Vec::new(), Vec::new(), Vec::new());
        self.out += &format!("\n[tables.{name}]\n");
        for (position, column) in table
            .columns
            .iter()
            .enumerate()
            .filter(|(_, column)| !column.is_rowid)
        {
            crate::input::stop_if_asked(progress)?;
            if let Some(parent) = self.keys.parent_of(self.schema, (table.index, position)) {
                self.out += &format!(
                    "# {} inherits the rule of {}\n",
                    key(&column.name),
                    printable(&parent)
                );
            } else if let Some(paths) = sample.in_json(position, |_| true) {
                in_json.push((column, paths));
            } else {
                let (category, reason) = sample.classify(position);
                let (rule, mut remark) = self.choose(sample, position, category);
                if table.looks_polymorphic(position) {
                    remark += "; REVIEW: a polymorphic reference needs a [[reference]] for each type, instead of a rule";
                }
                sensitive.extend((category == Category::Sensitive).then_some(column.name.as_str()));
                self.line(
                    &column.name,
                    &rule,
                    &format!("{category}: {reason}{remark}"),
                );
                self.personal
                    .extend(category.is_identifier().then(|| table.label(position)));
                quasi_identifiers.extend(
                    category
                        .is_quasi_identifier()
                        .then_some(column.name.as_str()),
                );
            }
        }
        for (column, paths) in in_json {
            self.json_column(
                &format!("tables.{name}.{}", key(&column.name)),
                &column.domain,
                paths,
            );
        }
        if !quasi_identifiers.is_empty() {
            self.out += &format!("\n[anonymity.{name}]\n");
            self.line(
                "quasi-identifiers",
                &list(quasi_identifiers.into_iter()),
                "the report measures their risk; `k = 5` would limit it",
            );
            if !sensitive.is_empty() {
                self.line(
                    "sensitive",
                    &list(sensitive.into_iter()),
                    "the report measures what a class reveals about them",
                );
            }
        }
        Ok(())
    }

    fn json_column(&mut self, name: &str, domain: &Domain, paths: Vec<(String, Finding)>) {
        self.out += &format!("\n[{name}]\nrule = \"json\"\n");
        self.line("other", "\"drop\"", "places that the sample does not have");
        if domain.is_text() {
            self.line(
                "invalid",
                "{ rule = \"replace\", value = \"{}\" }",
                "text that is not JSON",
            );
        }
        for (path, (category, reason)) in paths {
            // Values in JSON have no fixed format, so the rule must accept anything.
            let rule = match category {
                Category::BirthDate | Category::Location => "\"null\"".to_owned(),
                _ => candidates(category, &Domain::default(), &Style::default()).swap_remove(0),
            };
            self.out += "paths.";
            self.line(&path, &rule, &format!("{category}: {reason}"));
        }
    }

    /// Returns a rule, and a remark if the user must correct it.
    fn choose(
        &mut self,
        sample: &Sample<'_>,
        column: usize,
        category: Category,
    ) -> (String, String) {
        let id = (sample.table.index, column);
        let group = self.keys.group(id);
        if let Some(rule) = group.first().and_then(|first| self.key_rules.get(first)) {
            return (rule.clone(), "; the same key as another column".to_owned());
        }
        let mut candidates = candidates(
            category,
            &sample.table.columns[column].domain,
            &sample.style(column),
        );
        if self.keys.dangling.contains(&id) {
            candidates.insert(0, "\"null\"".to_owned());
        }
        let (rule, remark) = match candidates
            .iter()
            .find(|rule| *rule == KEEP || self.try_rule(rule, sample, column, group).is_ok())
        {
            Some(rule) if rule == KEEP && category == Category::Unknown => (
                rule,
                "; REVIEW: the constraints allow no other rule".to_owned(),
            ),
            Some(rule) => (rule, String::new()),
            None => (
                &candidates[0],
                self.try_rule(&candidates[0], sample, column, group)
                    .err()
                    .map(|error| format!("; CORRECT THIS: {error}"))
                    .unwrap_or_default(),
            ),
        };
        self.key_rules
            .extend(group.first().map(|first| (*first, rule.clone())));
        (rule.clone(), remark)
    }

    fn try_rule(
        &self,
        text: &str,
        sample: &Sample<'_>,
        column: usize,
        group: &[ColumnId],
    ) -> Result<(), PrivacyError> {
        let mut rule = from_toml::<BTreeMap<String, Rule>>(&format!("column = {text}"))?
            .into_values()
            .next()
            .expect("the text has one rule");
        rule.transformer
            .complete(&mut |_| Ok::<_, Problem>(String::new()))?;
        for (row, text) in (1..).zip(sample.values(column)) {
            rule.transformer.observe(&Value::text(text), row);
        }
        let check = |(table, column): ColumnId| {
            let (table, mut problems) = (&self.schema.tables[table], Vec::new());
            let mut columns =
                vec![ColumnRules::from(Rule::from(Transformer::Keep {})); table.columns.len()];
            columns[column] = rule.clone().into();
            let checks = RuledTable {
                schema: self.schema,
                table,
                columns: &columns,
            }
            .check(&[], &mut problems);
            PrivacyError::check(problems).map(|()| (columns, checks))
        };
        let table = sample.table;
        if self.keys.referenced.contains(&(table.index, column)) {
            columns::check_key(&rule.transformer)?;
        }
        group
            .iter()
            .try_for_each(|member| check(*member).map(drop))?;
        let (columns, checks) = &check((table.index, column))?;
        let plan = &TablePlan {
            columns,
            checks,
            copy: table.clone(),
            relabelled: Vec::new(),
        };
        let masker = Masker {
            syntax: self.schema.syntax,
            table,
            plan,
            keys: &Keys::derive(&[0; 32]),
            identifiers: None,
            secret: &[0; 32],
            progress: &Progress::default(),
        };
        masker.mask(&sample.batch).map(drop)
    }

    fn schema_rules(&mut self) {
        let is_personal = |text: &str| !detect::find(text).is_empty();
        for (position, (name, edits)) in layout::defaults(self.schema).into_iter().enumerate() {
            self.out += if position == 0 { "\n[defaults]\n" } else { "" };
            match self.personal.contains(&name)
                || edits
                    .iter()
                    .any(|edit| is_personal(&self.schema.script.text[edit.span.clone()]))
            {
                true => self.line(&name, "\"drop\"", "it may be an identifier"),
                false => self.line(&name, KEEP, "no identifier found"),
            }
        }
        for (position, (name, labels)) in self.schema.declarations.enums.iter().enumerate() {
            self.out += if position == 0 { "\n[enums]\n" } else { "" };
            let labels: Vec<String> = labels.iter().map(|label| label.text.clone()).collect();
            match detect::column::classify("", &Domain::default(), &labels) {
                (category, reason) if category.is_identifier() => {
                    self.line(name, "\"number\"", &format!("{category}: {reason}"))
                }
                _ => self.line(name, KEEP, "no identifier found"),
            }
        }
    }
}

/// Returns a string of TOML, which has the escapes of JSON.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text)
        .to_string()
        .replace('\u{7f}', "\\u007f")
}

fn key(name: &str) -> String {
    match !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
    {
        true => name.to_owned(),
        false => quoted(name),
    }
}

fn list<'a>(names: impl Iterator<Item = &'a str>) -> String {
    format!("[{}]", names.map(quoted).collect::<Vec<_>>().join(", "))
}
