//! Applies the rules to batches of rows, tests the new rows, and searches them for identifiers.

use snapshot::progress::Progress;
use tables::{
    rows::{RowSyntax, Value, ValueKind},
    schema::Table,
    values::{Type, TypeKind, is_uuid},
};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    batch::Batch,
    check::{Check, KeyHash},
    columns::ColumnRules,
    layout::{numbered_array, numbered_value},
    plain_line::PlainLines,
    search,
};
use crate::{
    leak::{Filter, Place, Searcher, Suspect},
    transform::{Context, Keys, Rule, Transformer},
};
use owners::{
    PrivacyError, Problem, detect,
    input::Row,
    schema::{kind_of, refusal},
};

/// Number of harmless fields that are remembered for each column.
const HARMLESS_FIELDS: usize = 256;
/// Maximum number of bytes that are reserved for values that masking makes longer.
const GROWTH_MAX: usize = 1 << 20;

/// Everything that the rules mean for one table.
#[derive(Debug)]
pub(crate) struct TablePlan<'a> {
    pub(crate) columns: &'a [ColumnRules],
    pub(crate) checks: &'a [Check],
    /// The table as it is in the copy.
    pub(crate) copy: Table,
    /// Columns whose enum labels become numbers.
    pub(crate) relabelled: Vec<usize>,
}

pub(crate) struct Masker<'a> {
    pub(crate) syntax: RowSyntax,
    pub(crate) table: &'a Table,
    pub(crate) plan: &'a TablePlan<'a>,
    pub(crate) keys: &'a Keys,
    /// Identifiers of the original, and the place of each column. Trials of rules have none.
    pub(crate) identifiers: Option<(&'a Filter, &'a [Place])>,
    /// Key for the hashes in [`Masked::promises`] and [`Masked::keys`].
    pub(crate) secret: &'a [u8; 32],
    pub(crate) progress: &'a Progress,
}

/// Result of masking a batch.
#[derive(Default)]
pub(crate) struct Masked {
    pub(super) lines: Vec<u8>,
    pub(super) suspects: Vec<Suspect>,
    /// Columns with e-mail addresses that are no pseudonyms, each with their number.
    pub(super) addresses: Vec<(usize, u64)>,
    /// Pairs of hashes in which the first must determine the second, if programs are as deterministic and unique as declared.
    pub(super) promises: Vec<[u64; 3]>,
    /// Values of the unique keys that only the rows can prove.
    pub(super) keys: Vec<KeyHash>,
}

/// Work for one column, which is the same in all rows.
struct Task<'b> {
    /// Position in the copy, unless the column is dropped.
    position: Option<usize>,
    is_searched: bool,
    addresses: u64,
    /// Nothing needs the value, so its field is copied.
    is_copied: bool,
    /// New values from a transformer that needs batches.
    prepared: Option<std::vec::IntoIter<Option<Value<'static>>>>,
    /// Recent fields in which the search found nothing, by their hash. Empty unless only the search needs the value.
    harmless: Vec<&'b [u8]>,
}

impl Masker<'_> {
    pub(crate) fn mask(&self, batch: &Batch) -> Result<Masked, PrivacyError> {
        let mut masked = Masked {
            lines: Vec::with_capacity(batch.size() + (batch.size() / 2).min(GROWTH_MAX)),
            ..Masked::default()
        };
        let mut positions = 0..;
        let tasks = self.plan.columns.iter().enumerate().map(|(column, rules)| {
            let position = (!rules.is_dropped()).then(|| positions.next()).flatten();
            self.task(batch, column, position, &mut masked.promises)
        });
        let mut tasks = tasks.collect::<Result<Vec<_>, _>>()?;
        let has_checks = !self.plan.checks.is_empty();
        let mut searcher = self.identifiers.map(|(filter, _)| Searcher::new(filter));
        let (mut fields, mut values) = (Vec::new(), vec![None; tasks.len()]);
        let plain_lines = PlainLines::new(self.syntax, self.table, self.plan.columns);
        for (number, line) in batch.lines() {
            let mut row = Row::split(self.table, number, line, &mut fields)?;
            let plain_line = plain_lines.of(row)?;
            row.plain_line = plain_line.as_deref().unwrap_or(line);
            self.plan.copy.codec.begin_row(&mut masked.lines);
            for (column, task) in tasks.iter_mut().enumerate() {
                let field = &line[row.span(column)];
                let slot =
                    (!task.harmless.is_empty()).then(|| xxh3_64(field) as usize % HARMLESS_FIELDS);
                if let Some(position) = task.position
                    && (task.is_copied || slot.is_some_and(|slot| task.harmless[slot] == field))
                {
                    self.plan
                        .copy
                        .codec
                        .write_field(position, field, &mut masked.lines);
                    continue;
                }
                let findings = |task: &Task<'_>, searcher: &Option<Searcher<'_>>| {
                    (
                        task.addresses,
                        searcher.as_ref().map(|searcher| searcher.suspects.len()),
                    )
                };
                let before = findings(task, &searcher);
                let value =
                    self.write_field(row, column, task, searcher.as_mut(), &mut masked.lines)?;
                if let Some(slot) = slot.filter(|_| findings(task, &searcher) == before) {
                    task.harmless[slot] = field;
                }
                if has_checks {
                    values[column] = value.map(Value::into_owned);
                }
            }
            self.plan.copy.codec.end_row(&mut masked.lines);
            if has_checks {
                self.test_row(&values, &mut masked.keys)
                    .map_err(|problem| row.error(problem))?;
            }
        }
        masked.keys.sort_unstable();
        if let Some(pair) = masked.keys.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(self.duplicate(pair[0]));
        }
        masked.addresses = tasks
            .iter()
            .map(|task| task.addresses)
            .enumerate()
            .filter(|(_, count)| *count > 0)
            .collect();
        masked.suspects = searcher
            .map(|searcher| searcher.suspects)
            .unwrap_or_default();
        Ok(masked)
    }

    fn task<'b>(
        &self,
        batch: &Batch,
        column: usize,
        position: Option<usize>,
        promises: &mut Vec<[u64; 3]>,
    ) -> Result<Task<'b>, PrivacyError> {
        let rules = &self.plan.columns[column];
        let is_searched = self.identifiers.is_some()
            && rules.transformers().any(Transformer::can_leak)
            && position.is_some_and(|position| {
                search::can_hold_identifiers(&self.plan.copy.columns[position].domain)
            })
            && !self.plan.relabelled.contains(&column);
        let is_needed = self.plan.relabelled.contains(&column)
            || self.plan.checks.iter().any(|check| check.reads(column));
        let needs_batches = rules.transformers().any(Transformer::needs_batches);
        let prepared = needs_batches
            .then(|| self.prepare(batch, column, promises))
            .transpose()?;
        let is_unchanged = rules.only().is_some_and(Transformer::is_keep) && !is_needed;
        Ok(Task {
            position,
            addresses: 0,
            is_searched,
            is_copied: is_unchanged && !is_searched,
            harmless: vec![
                &[];
                if is_unchanged && is_searched {
                    HARMLESS_FIELDS
                } else {
                    0
                }
            ],
            prepared: prepared.map(Vec::into_iter),
        })
    }

    /// Tests the new values of a row, and adds the hashes of its unique keys.
    fn test_row(
        &self,

        values: &[Option<Value<'_>>],
        keys: &mut Vec<KeyHash>,
    ) -> Result<(), Problem> {
        for (position, check) in (0..).zip(self.plan.checks) {
            check.test(values)?;
            let hash = check.key_hash(self.table, self.secret, values)?;
            keys.extend(hash.map(|[high, low]| [high, low, position]));
        }
        Ok(())
    }

    /// Describes a key that two rows have.
    pub(super) fn duplicate(&self, [.., position]: KeyHash) -> PrivacyError {
        PrivacyError::Program(self.plan.checks[position as usize].duplicate(self.table))
    }

    /// Returns the value that a transformer gets.
    pub(super) fn input<'r>(
        &self,
        row: Row<'r>,
        column: usize,
    ) -> Result<Option<Value<'r>>, PrivacyError> {
        let mut value = row.value(column)?;
        if let (Some(value), Some(key)) = (&mut value, &self.plan.columns[column].key) {
            let canonical = key.canonical(&value.text);
            // `permute` keeps the case of each letter, and does not depend on it.
            let keeps_case = key.folding().is_some()
                && matches!(
                    self.plan.columns[column].only(),
                    Some(Transformer::Permute { .. })
                )
                && canonical.eq_ignore_ascii_case(&value.text)
                && !is_uuid(&canonical);
            if canonical != value.text && !keeps_case {
                value.text = canonical.into_owned().into();
            }
        }
        Ok(value)
    }

    /// Applies a transformer, and checks that the result fits `domain`.
    fn new_value<'r>(
        &self,
        row: Row<'r>,
        column: usize,
        rule: &Rule,
        domain: &Type,
        task: &mut Task<'_>,
    ) -> Result<Option<Value<'r>>, PrivacyError> {
        let context = Context {
            keys: self.keys,
            domain: &self.table.columns[column].domain,
            row: Some(row),
            identifiers: self.identifiers.map(|(filter, _)| filter),
        };
        let transformer = &rule.transformer;
        let mut value = match task.prepared.as_mut().and_then(Iterator::next) {
            Some(value) if transformer.needs_batches() => value,
            _ if transformer.is_keep() => row.value(column)?,
            _ => rule
                .apply(self.input(row, column)?, context)
                .map_err(|problem| row.error_in(column, problem))?,
        };
        // SQLite accepts NULL in some primary keys, and a text such as `16/05/1984` in any column.
        if (!transformer.keeps_type() || value.as_ref().is_some_and(|new| domain.lacks(&new.text)))
            && let Some(reason) = refusal(domain, value.as_ref())
            && let old = row.value(column)?
            && (value.is_some() || old.is_some())
            && !old.as_ref().is_some_and(|old| rule.spares(old, domain))
            && !(transformer.reads_spellings()
                && !domain.is_strict
                && refusal(domain, old.as_ref()).is_some())
        {
            let hint = match domain.element {
                Some(_) => "add `by-element = true` to the rule",
                None => "choose a rule whose results fit the column",
            };
            return Err(row.error_in(column, Problem::new(reason, hint)));
        }
        if let Some(value) = value
            .as_mut()
            .filter(|_| domain.is_number() && matches!(transformer, Transformer::Generalize(_)))
            .filter(|value| value.kind != ValueKind::Text || transformer.style().numbers.is_plain())
        {
            value.kind = ValueKind::Number;
        }
        if let Some(value) = value
            .as_mut()
            .filter(|_| domain.details.is_some() && !domain.is_text())
        {
            value.kind = kind_of(domain, &value.text);
        }
        Ok(value)
    }

    /// Returns the new value, unless nothing needs it.
    fn write_field<'r>(
        &self,
        row: Row<'r>,
        column: usize,
        task: &mut Task<'_>,
        searcher: Option<&mut Searcher<'_>>,
        out: &mut Vec<u8>,
    ) -> Result<Option<Value<'r>>, PrivacyError> {
        let (Some(position), codec) = (task.position, &self.plan.copy.codec) else {
            return Ok(None);
        };
        let Some(rule) = self.plan.columns[column].for_row(row)? else {
            if row.value(column)?.is_some() {
                return Err(row.error_in(column, Problem::new("no [[reference]] matches the row", "declare a reference for each type, or give the column a rule for the other rows")));
            }
            codec.write_field(position, row.field(column), out);
            return Ok(None);
        };
        let (transformer, domain) = (&rule.transformer, &self.plan.copy.columns[position].domain);
        let value = self.new_value(row, column, rule, domain, task)?;
        match (&domain.kind, &value) {
            (TypeKind::Enum { .. }, Some(value)) if self.plan.relabelled.contains(&column) => {
                let label = numbered_value(&value.text, domain);
                codec.write_value(position, label.map(Value::text).as_ref(), out);
            }
            (TypeKind::Array(_), Some(value)) if self.plan.relabelled.contains(&column) => {
                let new = numbered_array(&value.text, domain.innermost().labels());
                codec.write_value(position, new.map(Value::text).as_ref(), out);
            }
            _ if transformer.is_keep() => codec.write_field(position, row.field(column), out),
            _ => codec.write_value(position, value.as_ref(), out),
        }
        if let (Some(searcher), Some((_, places)), Some(value), true) =
            (searcher, self.identifiers, &value, task.is_searched)
        {
            search::exposed_parts(rule, &value.text, self.keys, &mut |text, exposed_len| {
                task.addresses += detect::emails(text)
                    .filter(|span| !text[span.clone()].contains("@example."))
                    .count() as u64;
                searcher.search_start(text, exposed_len, places[column], row.number + 1);
            });
        }
        Ok(value)
    }
}
