//! Applies rules to places inside JSON.

use std::{cmp::Reverse, collections::BTreeMap};

use serde::{Deserialize, Deserializer, de::Error};
use tables::{rows::Value, values::Type};

use super::{Context, Rule, Transformer, constant, invalid};
use owners::{
    Problem,
    json::{Json, JsonPath, Step},
};

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct JsonRules {
    /// The first path that matches a place decides.
    #[serde(deserialize_with = "precise_first")]
    pub(crate) paths: Vec<(JsonPath, Rule)>,
    /// Rule for values that no path matches. Without it, such a value is an error.
    pub(crate) other: Option<Box<Rule>>,
    /// Rule for a text that is not JSON. Without it, such a text is an error.
    pub(crate) invalid: Option<Box<Rule>>,
}

fn precise_first<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<(JsonPath, Rule)>, D::Error> {
    let mut paths: Vec<(JsonPath, Rule)> = Vec::new();
    for (text, rule) in BTreeMap::<String, Rule>::deserialize(deserializer)? {
        let path = text.parse().map_err(D::Error::custom)?;
        if paths.iter().any(|(known, _)| *known == path) {
            return Err(D::Error::custom(format!("{path} has two rules")));
        }
        paths.push((path, rule));
    }
    paths.sort_by_key(|(path, rule)| (Reverse(path.precision()), rule.transformer.is_keep()));
    Ok(paths)
}

impl JsonRules {
    pub(super) fn complete(
        &mut self,
        read: &mut dyn FnMut(&str) -> Result<String, Problem>,
    ) -> Result<(), Problem> {
        for rule in self.rules_mut() {
            rule.transformer.complete(read)?;
            if rule.selection.is_some()
                || rule.is_by_element
                || matches!(rule.transformer, Transformer::Rebuild(_))
            {
                return Err(invalid(
                    "`when`, `unless`, `by-element` and `rebuild` work only on whole columns",
                ));
            }
            if rule.transformer.needs_batches() || rule.transformer.lacks_level() {
                return Err(invalid(
                    "`shuffle`, `command`, and `generalize` without a level work only on whole columns",
                ));
            }
        }
        Ok(())
    }

    pub(super) fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.paths
            .iter()
            .map(|(_, rule)| rule)
            .chain(self.other.as_deref())
            .chain(self.invalid.as_deref())
    }

    pub(super) fn rules_mut(&mut self) -> impl Iterator<Item = &mut Rule> {
        self.paths
            .iter_mut()
            .map(|(_, rule)| rule)
            .chain(self.other.as_deref_mut())
            .chain(self.invalid.as_deref_mut())
    }

    /// Returns the rule of the path that names exactly this place.
    pub(crate) fn rule_at(&self, place: &[Step<'_>]) -> Option<&Rule> {
        self.paths
            .iter()
            .find(|(path, _)| path.matches(place))
            .map(|(_, rule)| rule)
    }

    /// Returns the rule for a value: its own, that of the nearest array or object around it, or `other`.
    pub(crate) fn rule_for(&self, place: &[Step<'_>]) -> Option<&Rule> {
        (0..=place.len())
            .rev()
            .find_map(|len| self.rule_at(&place[..len]))
            .or(self.other.as_deref())
    }

    /// Returns the same rule as [`JsonRules::rule_for`].
    pub(super) fn rule_for_mut(&mut self, place: &[Step<'_>]) -> Option<&mut Rule> {
        let position = (0..=place.len()).rev().find_map(|len| {
            let mut paths = self.paths.iter();
            paths.position(|(path, _)| path.matches(&place[..len]))
        });
        match position {
            Some(position) => Some(&mut self.paths[position].1),
            None => self.other.as_deref_mut(),
        }
    }

    pub(super) fn apply<'v>(
        &self,
        value: Value<'v>,
        context: Context<'_>,
    ) -> Result<Option<Value<'v>>, Problem> {
        let Some(json) = Json::parse(&value.text) else {
            let malformed = || {
                Problem::new(
                    "the value is not valid JSON, or is nested too deeply",
                    "correct the row, or add a rule for such values, such as `invalid = \"null\"`",
                )
            };
            return self
                .invalid
                .as_ref()
                .ok_or_else(malformed)?
                .apply(Some(value), context);
        };
        let masked = self.mask(
            &json,
            &mut Vec::new(),
            Context {
                domain: &Type::default(),
                ..context
            },
        )?;
        Ok(Some(Value::new(
            value.kind,
            masked.unwrap_or(Json::Scalar(None)).to_text(),
        )))
    }

    /// Returns `None` if the place is removed.
    fn mask<'j>(
        &self,
        json: &'j Json<'j>,
        place: &mut Vec<Step<'j>>,
        context: Context<'_>,
    ) -> Result<Option<Json<'j>>, Problem> {
        let rule = if matches!(json, Json::Scalar(_)) {
            self.rule_for(place)
        } else {
            self.rule_at(place)
        };
        let mut masked = match (json, rule.map(|rule| &rule.transformer)) {
            (Json::Scalar(Some(value)), _)
                if rule.is_some_and(|rule| rule.spares(value, context.domain)) =>
            {
                return Ok(Some(json.clone()));
            }
            (_, Some(Transformer::Drop {})) => return Ok(None),
            (Json::Scalar(None), _) | (_, Some(Transformer::Null {})) => {
                return Ok(Some(Json::Scalar(None)));
            }
            (_, Some(Transformer::Replace { value })) => {
                return Ok(Some(Json::Scalar(Some(constant(value, context.domain)))));
            }
            (Json::Scalar(value), Some(transformer)) => {
                return Ok(Some(Json::Scalar(
                    transformer.apply(value.clone(), context)?,
                )));
            }
            (Json::Scalar(_), None) => return Err(no_rule(place)),
            (Json::Object(_), _) => Json::Object(Vec::new()),
            (Json::Array(_), _) => Json::Array(Vec::new()),
        };
        for (step, child) in json.children() {
            place.push(step);
            let child = self.mask(child, place, context)?;
            place.pop();
            match (&mut masked, step) {
                (Json::Object(members), Step::Member(name)) => {
                    members.extend(child.map(|child| (name.into(), child)))
                }
                (Json::Array(elements), _) => elements.extend(child),
                _ => {}
            }
        }
        // The name of an unknown member can be personal too.
        let is_dropped = !place.is_empty()
            && masked.children().next().is_none()
            && self
                .rule_for(place)
                .is_some_and(|rule| rule.transformer == Transformer::Drop {});
        Ok((!is_dropped).then_some(masked))
    }
}

fn no_rule(place: &[Step<'_>]) -> Problem {
    let shown: Vec<Step<'_>> = place
        .iter()
        .map(|step| {
            if step.may_hold_data() {
                Step::Element(0)
            } else {
                *step
            }
        })
        .collect();
    Problem::new(
        format!("{} has no rule", JsonPath::of(&shown)),
        "add it to `paths`, or add a rule for all other places, such as `other = \"drop\"`",
    )
}
