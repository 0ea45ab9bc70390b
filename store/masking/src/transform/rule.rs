//! A transformer with the options that every rule has.

use std::collections::BTreeMap;

use serde::Deserialize;
use tables::{
    rows::Value,
    values::{Type, TypeKind},
};

use super::{Context, Transformer, invalid};
use owners::{
    Problem,
    detect::form::Form,
    toml_file::{OneOrMany, Scalar},
};

/// Rule for a column, or for a place in JSON.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "serde_json::Value")]
pub(crate) struct Rule {
    pub(crate) transformer: Transformer,
    /// Decides if the leak check searches for the original values. Each transformer has a default.
    pub(crate) identifier: Option<bool>,
    /// The leak check does not search in the new values.
    pub(crate) allows_identifiers: bool,
    pub(crate) keeps_empty: bool,
    /// Short numbers, truth values and dates stay, where they are mixed with text.
    pub(crate) keeps_numbers: bool,
    /// A transformer that can replace a whole array applies to its elements instead.
    pub(crate) is_by_element: bool,
    pub(crate) selection: Option<Box<Selection>>,
}

/// Rows that a rule applies to: those that meet `when`, but not `unless`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Selection {
    pub(crate) when: Option<Criterion>,
    pub(crate) unless: Option<Criterion>,
    pub(crate) otherwise: Rule,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(untagged)]
pub(crate) enum Criterion {
    Sql(String),
    /// Each of these columns has one of its values.
    Values(BTreeMap<String, OneOrMany<Scalar>>),
}

type Options = serde_json::Map<String, serde_json::Value>;

impl Rule {
    /// Checks the options, also of the rules for other rows, and loads hierarchies with `read`.
    pub(crate) fn complete(
        &mut self,
        read: &mut dyn FnMut(&str) -> Result<String, Problem>,
    ) -> Result<(), Problem> {
        if self.keeps_numbers {
            return Err(invalid("`keep-numbers` works only inside JSON"));
        }
        self.transformer.complete(read)?;
        let Some(selection) = &mut self.selection else {
            return Ok(());
        };
        selection.otherwise.complete(read)?;
        for transformer in [&self.transformer, &selection.otherwise.transformer] {
            if *transformer == (Transformer::Drop {}) || transformer.lacks_level() {
                return Err(invalid(
                    "`drop`, and `generalize` without a level, work only on all rows",
                ));
            }
        }
        Ok(())
    }

    /// Passes the transformer to `visit`, and those inside JSON and for other rows.
    pub(crate) fn visit_mut(
        &mut self,
        visit: &mut dyn FnMut(&mut Transformer) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        visit(&mut self.transformer)?;
        if let Transformer::Json(rules) = &mut self.transformer {
            rules
                .rules_mut()
                .try_for_each(|rule| rule.visit_mut(visit))?;
        }
        self.selection
            .as_mut()
            .map_or(Ok(()), |selection| selection.otherwise.visit_mut(visit))
    }

    /// Returns true if `keep-empty` or `keep-numbers` leaves the value as it is.
    pub(crate) fn spares(&self, value: &Value<'_>, domain: &Type) -> bool {
        let form = self.keeps_numbers.then(|| Form::of_scalar(&value.text));
        if matches!(form, Some(Some(Form::Truth | Form::Number | Form::Date))) {
            return true;
        }
        self.keeps_empty
            && match domain.without_padding(&value.text) {
                "{}" => domain.is_array(),
                "\\x" => domain.kind == TypeKind::Binary,
                text => text.is_empty(),
            }
    }

    pub(crate) fn apply<'v>(
        &self,
        value: Option<Value<'v>>,
        context: Context<'_>,
    ) -> Result<Option<Value<'v>>, Problem> {
        match value {
            Some(value) if self.spares(&value, context.domain) => Ok(Some(value)),
            value => self.transformer.apply(value, context),
        }
    }
}

impl From<Transformer> for Rule {
    fn from(transformer: Transformer) -> Self {
        Self {
            transformer,
            identifier: None,
            allows_identifiers: false,
            keeps_empty: false,
            keeps_numbers: false,
            is_by_element: false,
            selection: None,
        }
    }
}

impl TryFrom<serde_json::Value> for Rule {
    type Error = String;

    fn try_from(value: serde_json::Value) -> Result<Self, String> {
        let mut options = match value {
            serde_json::Value::Object(options) => options,
            name @ serde_json::Value::String(_) => {
                [("rule".to_owned(), name)].into_iter().collect()
            }
            _ => {
                return Err("a rule is a name in quotes, or a table with the key `rule`".to_owned());
            }
        };
        Ok(Self {
            identifier: take_flag(&mut options, "identifier")?,
            allows_identifiers: take_flag(&mut options, "allow-identifiers")? == Some(true),
            keeps_empty: take_flag(&mut options, "keep-empty")? == Some(true),
            keeps_numbers: take_flag(&mut options, "keep-numbers")? == Some(true),
            is_by_element: take_flag(&mut options, "by-element")? == Some(true),
            selection: take_selection(&mut options)?.map(Box::new),
            transformer: serde_json::from_value(options.into()).map_err(|error| {
                error
                    .to_string()
                    .replace("variant", "name")
                    .replace("field", "option")
            })?,
        })
    }
}

fn take_flag(options: &mut Options, name: &str) -> Result<Option<bool>, String> {
    let flag = options.remove(name).map(|value| value.as_bool());
    flag.map(|flag| flag.ok_or(format!("`{name}` must be true or false")))
        .transpose()
}

fn take_selection(options: &mut Options) -> Result<Option<Selection>, String> {
    let when = take_criterion(options, "when")?;
    let unless = take_criterion(options, "unless")?;
    let otherwise = options.remove("otherwise").map(Rule::try_from);
    match (&when, &unless, otherwise.transpose()?) {
        (None, None, None) => Ok(None),
        (None, None, Some(_)) => Err("`otherwise` needs `when` or `unless`".to_owned()),
        (_, _, otherwise) => Ok(Some(Selection {
            when,
            unless,
            otherwise: otherwise.unwrap_or(Transformer::Keep {}.into()),
        })),
    }
}

fn take_criterion(options: &mut Options, name: &str) -> Result<Option<Criterion>, String> {
    let is_complete = |criterion: &Criterion| match criterion {
        Criterion::Sql(sql) => !sql.trim().is_empty(),
        Criterion::Values(columns) => {
            !columns.is_empty() && columns.values().all(|values| !values.as_slice().is_empty())
        }
    };
    let read = |value| {
        let criterion = serde_json::from_value(value).ok().filter(is_complete);
        criterion.ok_or(format!(
            "`{name}` must be a condition of SQL in quotes, or a table with a value or a list of values for each column"
        ))
    };
    options.remove(name).map(read).transpose()
}
