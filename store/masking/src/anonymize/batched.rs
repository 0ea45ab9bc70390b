//! Applies `shuffle` and `command`, which need the values of many rows at once.

use tables::{rows::Value, values::Type};

use super::{batch::Batch, mask::Masker};
use crate::transform::{Command, Rule, Transformer};
use owners::{
    PrivacyError, Problem,
    input::Row,
    sort::{keyed_hash, random_key},
};

type Values = Vec<Option<Value<'static>>>;

impl Masker<'_> {
    /// Returns a value for each row: the new one if its rule needs batches, and otherwise NULL.
    pub(super) fn prepare(
        &self,
        batch: &Batch,
        column: usize,
        promises: &mut Vec<[u64; 3]>,
    ) -> Result<Values, PrivacyError> {
        let (rules, domain) = (
            &self.plan.columns[column],
            &self.table.columns[column].domain,
        );
        let (mut fields, mut results) = (Vec::new(), vec![None; batch.lines().count()]);
        let failed = |problem: Problem| PrivacyError::Program(problem.at(self.table.label(column)));
        for rule in rules
            .rules()
            .filter(|rule| rule.transformer.needs_batches())
        {
            let (mut selected, mut parts) = (Vec::new(), Vec::new());
            for (position, (number, line)) in batch.lines().enumerate() {
                let row = Row::split(self.table, number, line, &mut fields)?;
                if rules
                    .for_row(row)?
                    .is_some_and(|own| std::ptr::eq(own, rule))
                {
                    let value = self.input(row, column)?;
                    let mut gather = |part: Option<Value<'static>>| {
                        parts.push(part.clone());
                        part
                    };
                    let value = map_parts(rule, domain, value, &mut gather);
                    selected.push((
                        position,
                        value.map_err(|cause| row.error_in(column, cause))?,
                    ));
                }
            }
            match rule.transformer.with_inner().last() {
                Some(Transformer::Command(command)) => {
                    self.run(command, &mut parts, promises).map_err(failed)?
                }
                _ => shuffle(&mut parts)?,
            }
            let mut parts = parts.into_iter();
            for (position, value) in selected {
                let new = map_parts(rule, domain, value, &mut |_| parts.next().flatten());
                results[position] = new.map_err(failed)?;
            }
        }
        Ok(results)
    }

    fn run(
        &self,
        command: &Command,
        values: &mut Values,
        promises: &mut Vec<[u64; 3]>,
    ) -> Result<(), Problem> {
        let secret = blake3::keyed_hash(self.secret, format!("{command:?}").as_bytes());
        let hash = |value: &Option<Value<'_>>| {
            value.as_ref().map_or([0; 2], |value| {
                keyed_hash(secret.as_bytes(), value.text.as_bytes())
            })
        };
        let before: Vec<[u64; 2]> = values.iter().map(hash).collect();
        command.apply(values, self.progress)?;
        for (old, new) in before.into_iter().zip(values.iter().map(hash)) {
            promises.extend(command.deterministic.then_some([old[0], old[1], new[0]]));
            promises.extend(command.unique.then_some([!new[0], new[1], old[0]]));
        }
        Ok(())
    }
}

/// Replaces a value, or each of its elements, unless `keep-empty` spares it.
fn map_parts(
    rule: &Rule,
    domain: &Type,
    value: Option<Value<'_>>,
    change: &mut dyn FnMut(Option<Value<'static>>) -> Option<Value<'static>>,
) -> Result<Option<Value<'static>>, Problem> {
    match (&rule.transformer, value) {
        (_, Some(value)) if rule.spares(&value, domain) => Ok(Some(value.into_owned())),
        (Transformer::Elements(elements), Some(value)) => elements.map(&value.text, |part| {
            map_parts(&elements.rule, &elements.domain, Some(part), change)
        }),
        (_, value) => Ok(change(value.map(Value::into_owned))),
    }
}

fn shuffle(values: &mut Values) -> Result<(), PrivacyError> {
    let secret = random_key()?;
    for last in 1..values.len() {
        let other = keyed_hash(&secret, &last.to_le_bytes())[0] % (last as u64 + 1);
        values.swap(last, other as usize);
    }
    Ok(())
}
