//! Reads the options of a use case by name, as `plans.toml`, the API and jobs give them.
//!
//! The names are those of the command line, and so have no groups. A single value is a list of one, and numbers and texts
//! can stand for each other. [`read`] checks each value alone; the method `check` of the options checks them together.

mod keys;
pub(crate) mod text;

use std::{fmt, ops::RangeInclusive};

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

pub use self::keys::{Key, Kind, keys};
use crate::{
    error::advice::{Advice, ErrorKind, Explain},
    text::Printable,
};

/// Values of options by their names, with `-` or `_`.
pub type Settings = Map<String, Value>;

/// Option that has a wrong value, or does not fit the others.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct InvalidOption {
    /// Name of the option. Empty if the error is about no single one.
    pub name: String,
    message: String,
    hint: Option<&'static str>,
}

/// Returns the options that have these settings, and defaults for the others.
pub fn read<T: DeserializeOwned>(settings: &Settings) -> Result<T, InvalidOption> {
    let (known, mut given) = (keys::<T>(), Vec::<(&Key, Value)>::new());
    for (name, value) in settings {
        let key = known.iter().find(|key| key.name == name.replace('_', "-"));
        let unknown = || InvalidOption::new(name, format!("unknown key `{}`", Printable(name)));
        let key = key.ok_or_else(unknown)?;
        let values = key.values(value)?;
        let is_repeated = given.iter().any(|(other, _)| other.name == key.name);
        if is_repeated && !key.is_list && !values.is_empty() {
            let message = format!("`{}` is set twice, with `-` and with `_`", key.name);
            return Err(InvalidOption::new(key.name, message));
        }
        given.extend(values.into_iter().map(|value| (key, value)));
    }
    let decode = |given: &[(&Key, Value)]| {
        let mut nested = json!({});
        for key in &known {
            key.group(&mut nested);
        }
        given
            .iter()
            .for_each(|(key, value)| key.put(&mut nested, value));
        T::deserialize(nested).map_err(|error| error.to_string())
    };
    decode(&given).map_err(|cause| {
        let fails_alone = |one: &&[(&Key, Value)]| decode(one).err().as_ref() == Some(&cause);
        match given.chunks(1).find(fails_alone) {
            Some([(key, value)]) => InvalidOption::value(key.name, plain(value), &cause),
            _ => InvalidOption::new("", &cause),
        }
    })
}

impl Key {
    /// Returns the values in a setting, with the types that the option has. A flag that is not set has none.
    pub fn values(&self, value: &Value) -> Result<Vec<Value>, InvalidOption> {
        let name = self.name;
        let expected = |what| InvalidOption::new(name, format!("`{name}` must be {what}"));
        let items = match (self.kind, value) {
            (_, Value::Null) | (Kind::Flag, Value::Bool(false)) => return Ok(Vec::new()),
            (Kind::Flag, Value::Bool(true)) => return Ok(vec![value.clone()]),
            (Kind::Flag, _) => return Err(expected("true or false")),
            (_, Value::Array(items)) if self.is_list || items.len() < 2 => items.as_slice(),
            (_, Value::Array(_)) => return Err(expected("a single value")),
            _ => std::slice::from_ref(value),
        };
        let convert = |item: &Value| match self.kind {
            _ if !item.is_string() && !item.is_number() => Err(expected("a text or a number")),
            Kind::Number => (plain(item).parse::<i64>().map(Value::from))
                .map_err(|cause| InvalidOption::value(name, plain(item), cause)),
            _ => Ok(plain(item).into()),
        };
        items.iter().map(convert).collect()
    }

    /// Returns the object for the struct that contains the option, and creates it if it is missing.
    fn group<'a>(&self, nested: &'a mut Value) -> &'a mut Value {
        let group = (self.groups.iter()).fold(nested, |outer, group| &mut outer[*group]);
        if group.is_null() {
            *group = json!({});
        }
        group
    }

    fn put(&self, nested: &mut Value, value: &Value) {
        match &mut self.group(nested)[self.name] {
            Value::Array(items) => items.push(value.clone()),
            place if self.is_list => *place = json!([value]),
            place => *place = value.clone(),
        }
    }
}

fn plain(value: &Value) -> String {
    (value.as_str()).map_or_else(|| value.to_string(), str::to_owned)
}

impl InvalidOption {
    pub fn new(name: &str, message: impl fmt::Display) -> Self {
        Self {
            name: name.to_owned(),
            message: message.to_string(),
            hint: None,
        }
    }

    pub(crate) fn with_hint(self, hint: &'static str) -> Self {
        let hint = Some(hint);
        Self { hint, ..self }
    }

    /// Creates the error for a value. `option` can end with the name of its value, as in `level <N>`.
    pub(crate) fn value(option: &str, value: impl fmt::Display, cause: impl fmt::Display) -> Self {
        let value = value.to_string();
        let message = format!(
            "invalid value '{}' for '--{option}': {cause}",
            Printable(&value)
        );
        Self::new(option.split(' ').next().unwrap_or(option), message)
    }
}

impl Explain for InvalidOption {
    fn advice(&self) -> Advice {
        Advice {
            kind: ErrorKind::Usage,
            hint: self.hint.map(str::to_owned),
        }
    }
}

/// Name of an option, and true if it is set.
type Given<'a> = (&'a str, bool);

/// Fails if both options are set.
pub(crate) fn conflict(one: Given<'_>, other: Given<'_>) -> Result<(), InvalidOption> {
    let message = || format!("'--{}' cannot be used with '--{}'", one.0, other.0);
    match one.1 && other.1 {
        true => Err(InvalidOption::new(one.0, message())),
        false => Ok(()),
    }
}

/// Fails if the first option is set without the second.
pub(crate) fn requires(one: Given<'_>, needed: Given<'_>) -> Result<(), InvalidOption> {
    let message = || format!("'--{}' needs '--{}'", one.0, needed.0);
    match one.1 && !needed.1 {
        true => Err(InvalidOption::new(one.0, message())),
        false => Ok(()),
    }
}

/// Fails unless `what`, such as an option, is given.
pub fn required(what: &str, is_given: bool) -> Result<(), InvalidOption> {
    match is_given {
        true => Ok(()),
        false => Err(InvalidOption::new("", format!("{what} is missing"))),
    }
}

/// Fails if a number is outside of its range. `option` is as for [`InvalidOption::value`].
pub(crate) fn in_range<T: PartialOrd + fmt::Display + fmt::Debug>(
    option: &str,
    value: &T,
    range: RangeInclusive<T>,
) -> Result<(), InvalidOption> {
    match range.contains(value) {
        true => Ok(()),
        false => Err(InvalidOption::value(
            option,
            value,
            format!("{value} is not in {range:?}"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    #[derive(Debug, Default, PartialEq, serde::Deserialize)]
    #[serde(default, rename_all = "kebab-case")]
    struct Options {
        dry_run: bool,
        group: Group,
        #[serde(deserialize_with = "text::list")]
        address: Vec<std::net::Ipv4Addr>,
    }

    #[derive(Debug, Default, PartialEq, serde::Deserialize)]
    #[serde(default)]
    struct Group {
        level: Option<u8>,
        map: Option<PathBuf>,
        tag: Vec<String>,
    }

    fn parsed(settings: &Value) -> Result<Options, InvalidOption> {
        read(settings.as_object().expect("is an object"))
    }

    #[test]
    fn lists_options_without_their_groups() {
        let found = keys::<Options>().into_iter();
        let found: Vec<_> = found.map(|key| (key.name, key.kind, key.is_list)).collect();
        let expected = [
            ("dry-run", Kind::Flag, false),
            ("level", Kind::Number, false),
            ("map", Kind::Path, false),
            ("tag", Kind::Text, true),
            ("address", Kind::Text, true),
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn converts_numbers_texts_and_lists_of_one() {
        let loose = parsed(&json!({ "dry_run": true, "level": ["3"], "tag": 7, "map": [] }));
        let exact = parsed(&json!({ "dry-run": true, "level": 3, "tag": ["7"] })).expect("reads");
        assert_eq!(
            (exact.group.level, &exact.group.tag[..]),
            (Some(3), &["7".to_owned()][..])
        );
        assert_eq!(loose.expect("reads"), exact);
    }

    #[test]
    fn errors_name_the_option() {
        for (settings, name, message) in [
            (
                json!({ "tag": "a", "level": 256 }),
                "level",
                "invalid value '256' for '--level'",
            ),
            (json!({ "level": "x" }), "level", "invalid value 'x'"),
            (
                json!({ "level": [1, 2] }),
                "level",
                "must be a single value",
            ),
            (
                json!({ "address": ["127.0.0.1", "x"] }),
                "address",
                "invalid value 'x'",
            ),
            (
                json!({ "dry-run": "true" }),
                "dry-run",
                "must be true or false",
            ),
            (
                json!({ "dry-run": true, "dry_run": true }),
                "dry-run",
                "is set twice",
            ),
            (json!({ "group": {} }), "group", "unknown key"),
        ] {
            let error = parsed(&settings).expect_err(name);
            assert!(
                error.name == name && error.message.contains(message),
                "{error:?}"
            );
        }
    }
}
