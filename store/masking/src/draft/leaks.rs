//! Changes a draft after its leak check has found something. A match is either hidden, or accepted because it names nobody.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::{Drafter, choice::Choice, facts::TableFacts, profile, words};
use crate::{
    anonymize::{columns::ColumnId, trial::Leaks},
    leak::Filter,
};
use owners::{
    PrivacyError,
    detect::{column::Category, form::Form},
    input::Input,
};

/// Number of leaks of a column after which its values no longer decide on its next rule.
const REVIEWS_MAX: u8 = 3;
/// Maximum number of harmless values of one column that `not-identifiers` lists. With more, the column has no identifiers.
const LISTED_MAX: usize = 10;

/// Identifiers that a trial found in the copy.
pub(super) struct Findings<'a> {
    filter: &'a Filter,
    origins: &'a HashMap<u128, Vec<ColumnId>>,
    /// Origins whose values are identifiers only as a precaution.
    vague: BTreeSet<ColumnId>,
    headings: BTreeSet<ColumnId>,
}

/// Part of a text that equals an identifier.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Hit {
    pub(super) text: String,
    origins: Vec<ColumnId>,
    /// The text is only the whole value of a note or a description.
    pub(super) is_weak: bool,
    /// The text is a heading that cannot be the name of a person.
    is_heading: bool,
}

impl Findings<'_> {
    pub(super) fn hits(&self, text: &str) -> Vec<Hit> {
        let found = self.filter.occurrences(text).into_iter();
        let hits = found.filter_map(|(hash, text)| {
            let origins = self.origins.get(&hash)?.clone();
            let is_weak = origins.iter().all(|origin| self.vague.contains(origin))
                && !Form::of(&text).identifies();
            let is_heading = origins
                .iter()
                .all(|origin| self.headings.contains(origin) || self.vague.contains(origin))
                && !words::may_be_name(&text)
                && !Form::of(&text).identifies();
            Some(Hit {
                text,
                origins,
                is_weak,
                is_heading,
            })
        });
        hits.collect()
    }
}

impl Hit {
    /// Returns true if the text names nobody, wherever it stands.
    pub(super) fn is_harmless(&self) -> bool {
        self.is_weak || self.is_heading || words::is_ordinary(&self.text)
    }

    pub(super) fn is_word(&self) -> bool {
        self.text.chars().all(char::is_alphabetic)
    }

    /// Returns true if the text names nobody where programmers wrote it.
    pub(super) fn is_technical(&self) -> bool {
        let form = Form::of(&self.text);
        self.is_harmless() || !(form.identifies() || form == Form::Title)
    }
}

impl Drafter<'_> {
    /// Changes the rules so that the next trial has none of these leaks. Returns false if nothing could change.
    pub(super) fn stop_leaks(
        &mut self,
        input: &mut Input<'_>,
        leaks: &Leaks,
    ) -> Result<bool, PrivacyError> {
        let origins = leaks.origins.values().flatten().copied();
        let findings = Findings {
            filter: &leaks.filter,
            origins: &leaks.origins,
            headings: origins
                .clone()
                .filter(|origin| self.choice(*origin).is_heading)
                .collect(),
            vague: origins
                .filter(|origin| self.choice(*origin).is_vague())
                .collect(),
        };
        if !leaks.in_schema.is_empty() {
            let mut origins = leaks.origins.clone();
            origins.retain(|hash, _| leaks.in_schema.contains(hash));
            let findings = Findings {
                origins: &origins,
                vague: findings.vague.clone(),
                headings: findings.headings.clone(),
                ..findings
            };
            let hits = findings
                .hits(&leaks.schema)
                .into_iter()
                .filter(Hit::is_technical);
            // A column with the names of schemas must stay as they are, so these come first.
            if self.clean_schema(&findings)
                || self.accept(hits.map(|hit| (hit, "the schema".to_owned())).collect())
            {
                return Ok(true);
            }
        }
        let mut by_unit = BTreeMap::<usize, BTreeSet<usize>>::new();
        for (unit, column) in leaks.columns.iter().map(|column| self.slot(*column)) {
            by_unit.entry(unit).or_default().insert(column);
        }
        let mut accepted = BTreeMap::new();
        for (unit, columns) in &by_unit {
            self.review(input, *unit, columns, &findings, &mut accepted)?;
        }
        self.accept(accepted);
        Ok(!by_unit.is_empty())
    }

    /// Judges columns again, now that the identifiers in their values are known.
    fn review(
        &mut self,
        input: &mut Input<'_>,
        unit: usize,
        columns: &BTreeSet<usize>,
        findings: &Findings<'_>,
        accepted: &mut BTreeMap<Hit, String>,
    ) -> Result<(), PrivacyError> {
        let table = self.units[unit].tables[0];
        let profiles = profile::read(
            input,
            table,
            &self.copied(&self.units[unit]),
            &Vec::from_iter(columns.iter().copied()),
            None,
            Some(findings),
        )?;
        let facts = TableFacts::new(self.schema, self.model, table);
        for &column in columns {
            let (old, domain) = (
                &mut self.units[unit].choices[column],
                &table.columns[column].domain,
            );
            old.leaks = old.leaks.saturating_add(1);
            let facts = facts.column(column, &profiles[column].content.values);
            let (new, hits) = Choice::new(&facts, domain, &profiles[column], old.leaks);
            if old.leaks <= REVIEWS_MAX && (!new.has_same_rule(old) || !hits.is_empty()) {
                *old = new;
                accepted.extend(hits.into_iter().map(|hit| (hit, table.label(column))));
            } else if !old.hide(domain) {
                self.give_up(unit, column);
            }
        }
        Ok(())
    }

    /// Makes the leak check ignore matches, each with its place. Returns true if a rule has changed.
    fn accept(&mut self, hits: BTreeMap<Hit, String>) -> bool {
        let mut counts = BTreeMap::<ColumnId, usize>::new();
        for origin in hits.keys().flat_map(|hit| &hit.origins) {
            *counts.entry(*origin).or_default() += 1;
        }
        let mut has_changed = false;
        for (hit, place) in hits {
            // A listed value would tell what the secret is.
            let is_unlisted = |origin: &&ColumnId| {
                let choice = self.choice(**origin);
                matches!(choice.category, Category::Secret | Category::Password)
                    && !words::is_ordinary(&hit.text)
                    || (choice.is_vague() && (counts[*origin] > LISTED_MAX || hit.text.len() > 40))
            };
            let unlisted: Vec<(usize, usize)> = hit
                .origins
                .iter()
                .filter(is_unlisted)
                .map(|origin| self.slot(*origin))
                .collect();
            if unlisted.len() < hit.origins.len() && !self.not_identifiers.contains_key(&hit.text) {
                self.not_identifiers.insert(
                    hit.text,
                    format!("REVIEW: {place} has it as an ordinary word"),
                );
                has_changed = true;
            }
            for (unit, column) in unlisted {
                has_changed |= std::mem::take(&mut self.units[unit].choices[column].is_identifier);
            }
        }
        has_changed
    }
}
