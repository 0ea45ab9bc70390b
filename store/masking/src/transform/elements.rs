//! Applies a rule to each element of an array, or to each value of an `hstore`.

use tables::{
    rows::Value,
    values::{Type, TypeKind},
};

use super::{JsonRules, Rule, Transformer, invalid};
use owners::{
    Problem,
    schema::{Array, hstore, refusal},
};

/// Rule for the *parts* of a value: the elements of an array, or an `hstore` as one object of JSON.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Elements {
    pub(crate) rule: Rule,
    /// Type of the parts.
    pub(crate) domain: Type,
    is_hstore: bool,
}

impl Rule {
    /// Returns the rule as it applies to a column of this type.
    pub(crate) fn for_domain(mut self, domain: &Type) -> Result<Self, Problem> {
        if let Transformer::Permute { range, .. } = &mut self.transformer {
            *range = domain.range().cloned();
        }
        let Some(element) = &domain.element else {
            return match self.is_by_element {
                true => Err(invalid("`by-element` needs an array or an hstore")),
                false => Ok(self),
            };
        };
        let takes_whole = match &self.transformer {
            Transformer::Keep {} => return Ok(self),
            Transformer::Drop {}
            | Transformer::Shuffle {}
            | Transformer::Null {}
            | Transformer::Command(_) => true,
            Transformer::Replace { value } => domain.neutral_value() == Some(&value.to_string()),
            Transformer::Generalize(generalize) => generalize.takes(domain),
            _ => false,
        };
        if takes_whole && !self.is_by_element {
            return Ok(self);
        }
        let (transformer, is_hstore) = (&self.transformer, domain.is_map());
        if matches!(transformer, Transformer::Drop {} | Transformer::Shuffle {})
            || transformer.lacks_level()
            || (is_hstore && transformer.needs_batches())
        {
            return Err(invalid(
                "`drop`, `shuffle` and `generalize` without a level do not work by element, nor does `command` in an hstore",
            ));
        }
        self.is_by_element &= element.element.is_some();
        let allows_identifiers = self.allows_identifiers;
        let (rule, domain) = match is_hstore {
            true => in_object(self),
            false => (self.for_domain(element)?, Type::clone(element)),
        };
        let elements = Elements {
            rule,
            domain,
            is_hstore,
        };
        Ok(Self {
            allows_identifiers,
            ..Transformer::Elements(Box::new(elements)).into()
        })
    }
}

/// Returns the rule and the type for an `hstore` as JSON.
fn in_object(rule: Rule) -> (Rule, Type) {
    let domain = Type {
        kind: TypeKind::Json,
        ..Type::default()
    };
    if matches!(rule.transformer, Transformer::Json(_)) {
        return (rule, domain);
    }
    let rules = JsonRules {
        paths: vec![("$.*".parse().expect("it is a path"), rule)],
        ..JsonRules::default()
    };
    (Transformer::Json(rules).into(), domain)
}

impl Elements {
    /// Passes each part other than NULL to `visit`. A malformed value is one part.
    pub(crate) fn each(&self, text: &str, visit: &mut dyn FnMut(&str)) {
        if self.is_hstore {
            return visit(hstore::to_json(text).as_deref().unwrap_or(text));
        }
        match Array::parse(text) {
            Some(array) => array.elements().for_each(visit),
            None => visit(text),
        }
    }

    /// Replaces each part other than NULL, and checks that the results fit their type.
    pub(crate) fn map(
        &self,
        text: &str,
        mut change: impl for<'p> FnMut(Value<'p>) -> Result<Option<Value<'p>>, Problem>,
    ) -> Result<Option<Value<'static>>, Problem> {
        let malformed = || Problem::new("the value is malformed", "export the database again");
        if self.is_hstore {
            let json = hstore::to_json(text).ok_or_else(malformed)?;
            let new = change(Value::text(&json))?;
            return Ok(new
                .and_then(|new| hstore::from_json(&new.text))
                .map(Value::text));
        }
        let array = Array::parse(text).ok_or_else(malformed)?;
        let new = array.map(|old| {
            let new = change(Value::text(old))?;
            let is_valid = self.rule.transformer.keeps_type()
                || new.as_ref().is_some_and(|new| new.text == old);
            match (!is_valid).then(|| refusal(&self.domain, new.as_ref())) {
                Some(Some(reason)) => Err(Problem::new(
                    reason,
                    "choose a rule whose results fit the elements of the array",
                )),
                _ => Ok(new.map(|new| new.text)),
            }
        });
        Ok(Some(Value::text(new?)))
    }
}
