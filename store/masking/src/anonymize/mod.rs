//! Makes a copy of a database in which rules have replaced the personal data.
//!
//! 1. [`Plan::new`] checks the rules against the schema.
//! 2. [`Plan::prepare`] selects the rows, learns the spelling of dates and numbers, searches for k-anonymity, and collects the
//!    identifiers of the original.
//! 3. An export reads the [`MaskedSource`], which masks and searches each row. It fails if the leak check finds anything.

pub(crate) mod batch;
mod batched;
mod check;
pub(crate) mod columns;
pub(crate) mod constraints;
pub(crate) mod layout;
pub(crate) mod mask;
mod named;
mod patterns;
mod plain_line;
mod plan;
mod search;
mod survey;
#[cfg(test)]
mod tests;
pub(crate) mod trial;
mod unique;
mod when;

use protocol::{
    manifest::{SourceMeta, SourceWarning, StreamKind, WarningKind},
    selection::Selection,
};
use snapshot::{
    source::{Source, SourceError},
    writing::SnapshotWriter,
};

pub use plan::Plan;

use self::{
    mask::{Masked, Masker},
    plan::Compiled,
    search::Search,
};
use crate::{
    anonymity::Study,
    domain::DomainKey,
    leak::LeakSummary,
    report::Report,
    rules::Choice,
    transform::{Keys, Rule, Transformer},
};
use owners::{
    PrivacyError, Problem,
    map::Role,
    model::Model,
    output::Output,
    schema::by_table,
    sort::{Sorter, random_key},
    subset::Subset,
    tenant::conceal::Concealment,
};

/// Masked rows of a database.
pub struct MaskedSource<'a> {
    plan: Plan<'a>,
    compiled: Compiled,
    subset: Subset,
    search: Search,
    keys: Keys,
    report: Report,
}

impl<'a> Plan<'a> {
    /// Reads everything that must be known before the first row can be masked.
    pub fn prepare(mut self, key: &DomainKey) -> Result<MaskedSource<'a>, PrivacyError> {
        let (input, schema) = (&mut self.input, &self.schema);
        let mut subset = Subset::select(input, schema, self.map.clone(), &self.request)?;
        let warnings = survey::learn_spellings(input, schema, &self.map, &mut self.columns)?;
        subset.warnings.extend(
            warnings
                .into_iter()
                .map(|text| WarningKind::Other.with(text)),
        );
        for study in &mut self.studies {
            study.prepare(input, schema, &mut subset, &mut self.columns)?;
        }
        let concealment = self.conceal(&mut subset)?;
        // The search for k-anonymity has completed the rules.
        let compiled = self.compile(&concealment, Vec::new())?;
        self.schema.forget_sql();
        let mut search = Search::new(&self.schema, &self.rules.not_identifiers)?;
        for (table, columns) in self.schema.tables.iter().zip(&self.columns) {
            search.collect(&mut self.input, table, columns)?;
        }
        let columns = compiled
            .tables
            .iter()
            .flat_map(|(table, _)| {
                self.schema.tables[*table]
                    .columns
                    .iter()
                    .zip(&self.columns[*table])
            })
            .filter(|(_, rules)| !rules.is_dropped())
            .map(|(column, _)| column.name.as_str());
        let names = columns
            .chain(self.trees.iter().map(|tree| tree.name()))
            .chain([self.input.database.description().source.name.as_str()]);
        search.in_schema(self.schema.syntax, &compiled.scripts, names)?;
        if self.keeps_large_objects() {
            search.in_large_objects(&mut self.input, self.rules.comments == Some(Choice::Keep))?;
        }
        self.trees
            .iter()
            .try_for_each(|tree| search.in_files(&**tree))?;
        let report = Report {
            rules: self.rules.hash.clone(),
            domain: key.name.as_ref().map(ToString::to_string),
            ..Report::default()
        };
        Ok(MaskedSource {
            plan: self,
            compiled,
            subset,
            search,
            keys: Keys::derive(&key.secret),
            report,
        })
    }

    /// Takes the schemas, the partitions and the counts of other tenants out of the copy.
    fn conceal(&mut self, subset: &mut Subset) -> Result<Concealment, PrivacyError> {
        if !self.request.has_tenant() {
            return Ok(Concealment::default());
        }
        let (input, schema) = (&mut self.input, &self.schema);
        let model = Model::new(schema, &self.request.map)?;
        let mut concealment =
            Concealment::new(input, schema, &model, &self.request.map, subset, None)?;
        concealment.sequences.read(input, schema, subset)?;
        concealment.remove_keys(&mut self.schema);
        for table in subset.hidden_tables() {
            self.map.roles[table] = Role::Excluded;
        }
        Ok(concealment)
    }

    fn keeps_large_objects(&self) -> bool {
        self.input.database.description().has_large_objects
            && self.rules.large_objects == Some(Choice::Keep)
    }
}

impl MaskedSource<'_> {
    /// Returns the sources of the export: the database, and the kept files.
    pub fn sources(&mut self) -> Vec<Box<dyn Source + '_>> {
        let trees = std::mem::take(&mut self.plan.trees);
        let mut sources: Vec<Box<dyn Source + '_>> = vec![Box::new(self)];
        for (index, tree) in (1..).zip(trees) {
            sources.push(tree.source(None, index));
        }
        sources
    }

    #[must_use]
    pub fn warnings(&self) -> &[SourceWarning] {
        &self.subset.warnings
    }

    /// Returns the warnings that mean no lost data.
    #[must_use]
    pub fn cautions(&self) -> &[String] {
        &self.subset.cautions
    }

    /// Returns the report, which is complete after the export.
    #[must_use]
    pub fn into_report(self) -> Report {
        self.report
    }

    fn write(&mut self, mut output: Output<'_>) -> Result<(), PrivacyError> {
        output.script(StreamKind::Before, &self.compiled.scripts[0])?;
        let sizes = self.write_tables(&mut output)?;
        if self.plan.keeps_large_objects() {
            let mut stream = output.large_objects();
            self.plan
                .input
                .large_objects(self.plan.rules.comments == Some(Choice::Keep), |_, line| {
                    Ok(stream.write(line)?)
                })?;
            stream.finish(b"")?;
        }
        let leak_check = self.search.check.finish()?;
        self.complete_report(leak_check, &sizes)?;
        let after = [&*self.compiled.rebuilds, &self.compiled.scripts[1]].concat();
        output.script(StreamKind::After, &after)
    }

    /// Returns the number of rows of each table in the source.
    fn write_tables(&mut self, output: &mut Output<'_>) -> Result<Vec<u64>, PrivacyError> {
        let (
            Plan {
                input,
                schema,
                rules,
                columns,
                studies,
                ..
            },
            Search {
                check,
                filter,
                places,
                ..
            },
        ) = (&mut self.plan, &mut self.search);
        let (secret, progress) = (random_key()?, input.progress.clone());
        let (mut sizes, mut promises) = (vec![0; schema.tables.len()], Sorter::default());
        let studies_of = by_table(schema.tables.len(), studies.iter().map(Study::tables));
        for (index, checks) in &self.compiled.tables {
            let (table, own_studies) = (&schema.tables[*index], &studies_of[*index]);
            let plan = &layout::plan_table(schema.syntax, rules, table, &columns[*index], checks);
            let masker = Masker {
                syntax: schema.syntax,
                table,
                plan,
                keys: &self.keys,
                identifiers: Some((filter, &places[table.index])),
                secret: &secret,
                progress: &progress,
            };
            let mut unique_keys = Sorter::default();
            output.table(&plan.copy.description, &table.entrance, |stream| {
                let finish = |mut masked: Masked| {
                    check.add_suspects(&mut masked.suspects)?;
                    for (column, count) in masked.addresses {
                        *self
                            .report
                            .other_addresses
                            .entry(table.label(column))
                            .or_default() += count;
                    }
                    masked
                        .promises
                        .into_iter()
                        .try_for_each(|promise| promises.push(promise))?;
                    (masked.keys.into_iter()).try_for_each(|key| unique_keys.push(key))?;
                    for &study in own_studies {
                        studies[study].add_copied_rows(&plan.copy, &masked.lines)?;
                    }
                    Ok(stream.write(&masked.lines)?)
                };
                sizes[table.index] = batch::process(
                    table,
                    |sink| self.subset.read(input, table, None, sink),
                    |batch| masker.mask(batch),
                    finish,
                )?;
                Ok(())
            })?;
            let mut previous = None;
            unique_keys.drain(|key| match previous.replace(key) == Some(key) {
                true => Err(masker.duplicate(key)),
                false => Ok(()),
            })?;
            for &study in own_studies {
                studies[study].end_table(table)?;
            }
        }
        check_promises(promises)?;
        Ok(sizes)
    }

    fn complete_report(
        &mut self,
        leak_check: LeakSummary,
        sizes: &[u64],
    ) -> Result<(), PrivacyError> {
        let (report, schema) = (&mut self.report, &self.plan.schema);
        report.leak_check = leak_check;
        report.tables = self.subset.counts(schema, sizes);
        report.risks = self
            .plan
            .studies
            .drain(..)
            .map(|study| study.finish())
            .collect::<Result<_, _>>()?;
        for (index, _) in &self.compiled.tables {
            let table = &schema.tables[*index];
            let unique = table.description.keys.unique.iter().flatten();
            for (column, rules) in self.plan.columns[*index]
                .iter()
                .enumerate()
                .filter(|(_, rules)| !rules.is_inherited)
            {
                if rules
                    .transformers()
                    .flat_map(Transformer::with_inner)
                    .any(|transformer| {
                        transformer.is_keyed() || matches!(transformer, Transformer::Command(_))
                    })
                {
                    report.pseudonyms.insert(table.label(column));
                } else if rules.is_kept()
                    && (table.primary.contains(&column)
                        || unique
                            .clone()
                            .any(|name| *name == table.columns[column].name))
                {
                    report.kept_keys.insert(table.label(column));
                }
                if rules.own_rules().any(Rule::has_unsearched_parts) {
                    report.leak_check.not_searched.insert(table.label(column));
                }
            }
        }
        report.status = if report.pseudonyms.is_empty() && report.kept_keys.is_empty() {
            "masked"
        } else {
            "pseudonymised"
        };
        Ok(())
    }
}

/// Fails if a program is not as deterministic or unique as its rule says: see [`Masked::promises`].
fn check_promises(promises: Sorter<3>) -> Result<(), PrivacyError> {
    let mut previous = None;
    promises.drain(|promise| match previous.replace(promise) {
        Some(previous) if previous[..2] == promise[..2] && previous != promise => {
            Err(PrivacyError::Program(Problem::new(
                "a program is not as `unique` or `deterministic` as its rule says",
                "correct the program, or remove these options",
            )))
        }
        _ => Ok(()),
    })
}

impl Source for &mut MaskedSource<'_> {
    fn size_hint(&self) -> Option<u64> {
        None
    }

    /// Copies are sources of their own, so that retention rules never keep one instead of the original.
    fn identity(&self) -> Vec<u8> {
        [
            &self.plan.input.database.description().identity[..],
            b"\0masked copy ",
            self.plan.request.digest().as_bytes(),
            b"\0",
            self.report.domain.as_deref().unwrap_or_default().as_bytes(),
        ]
        .concat()
    }

    /// The conditions of the request can contain identifiers, so the manifest does not have them.
    fn selection(&self) -> Selection {
        Selection {
            only: [format!("masked rows (rules {:.8})", self.plan.rules.hash)].into(),
            ..Selection::default()
        }
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        // The export counts the bytes that it receives.
        self.plan.input.progress = self.plan.input.progress.uncounted();
        let output = Output::new(output, self.plan.input.database.description());
        self.write(output)?;
        Ok(SourceMeta {
            masked: true,
            ..self
                .plan
                .input
                .database
                .description()
                .source
                .part(self.selection())
        })
    }
}
