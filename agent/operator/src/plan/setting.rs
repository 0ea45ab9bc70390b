//! Single settings of a plan, as a command line gives them.

use std::path;

use common::{
    Error,
    settings::{Key, Kind},
    text::Printable,
};
use toml_edit::{Item, TableLike, Value};

use super::{
    Plan,
    entry::hint_for_unknown,
    file::KEYS,
    split_source,
    stage::{Stage, is_path},
};

/// Line of `plans.toml`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Setting {
    /// `None` for a key of the plan itself.
    pub stage: Option<Stage>,
    pub key: String,
    /// Values as on the command line. An option without a value has `true` or `false`.
    pub values: Vec<String>,
}

impl Setting {
    #[must_use]
    pub fn new(stage: Option<Stage>, key: &str, values: Vec<String>) -> Self {
        let key = key.replace('_', "-");
        Self { stage, key, values }
    }

    #[must_use]
    pub fn flag(stage: Option<Stage>, key: &str) -> Self {
        Self::new(stage, key, vec!["true".to_owned()])
    }

    /// Parses texts such as `max-age=2d` and `export.tag=a`. The values of a repeated key become a list.
    pub fn parse_all(assignments: &[String]) -> Result<Vec<Self>, Error> {
        let mut settings: Vec<Self> = Vec::new();
        for assignment in assignments {
            // The text is not repeated, because it could be a secret.
            let (key, value) = assignment.split_once('=').ok_or_else(|| {
                Error::usage("a setting has no `=`")
                    .with_hint("write KEY=VALUE, such as forget.keep-daily=7 or export.pad=true")
            })?;
            let (stage, key) = split_key(key)?;
            let new = Self::new(stage, key, vec![value.to_owned()]);
            match settings
                .iter_mut()
                .find(|old| old.stage == stage && old.key == new.key)
            {
                Some(old) => old.values.extend(new.values),
                None => settings.push(new),
            }
        }
        Ok(settings)
    }

    /// Returns the value in TOML.
    pub(super) fn value(&self) -> Result<String, Error> {
        let known = self.stage.map_or_else(|| KEYS.to_vec(), Stage::keys);
        let Some(key) = known.iter().find(|key| key.name == self.key) else {
            let has_key = |stage: &Stage| stage.keys().iter().any(|key| key.name == self.key);
            let hint = match Stage::ALL.into_iter().find(has_key) {
                Some(stage) => format!("did you mean `{}.{}`?", stage.name(), self.key),
                None => hint_for_unknown(&self.key, known.iter().map(|key| key.name)),
            };
            let message = format!("unknown key `{}`", Printable(&self.key));
            return Err(Error::usage(message).with_hint(hint));
        };
        if key.name == "accept-warnings" {
            self.values.iter().try_for_each(|one| check_accepted(one))?;
        }
        let values = self.values.iter().map(|value| self.item(key, value));
        let values = values.collect::<Vec<_>>();
        Ok(match values.as_slice() {
            [value] if !key.is_list => value.clone(),
            values => format!("[{}]", values.join(", ")),
        })
    }

    /// Sets the value in the table of a plan. Its key and its comment stay as they are.
    pub(super) fn put(&self, plan: &mut dyn TableLike) -> Result<(), Error> {
        let mut value: Value = self.value()?.parse().expect("quoted texts are TOML");
        let table = table_of(plan, self.stage)?;
        let key = spelling(table, &self.key).unwrap_or_else(|| self.key.clone());
        match table.get_mut(&key).and_then(Item::as_value_mut) {
            Some(old) => {
                *value.decor_mut() = old.decor().clone();
                *old = value;
            }
            None => drop(table.insert(&key, Item::Value(value))),
        }
        Ok(())
    }

    fn item(&self, key: &Key, value: &str) -> String {
        match value {
            "true" | "false" if key.kind == Kind::Flag => value.to_owned(),
            _ if key.name == "sources" => quoted(&Plan::absolute_source(value)),
            _ if is_path(self.stage, key, value) => quoted(&absolute(value)),
            _ => quoted(value),
        }
    }
}

/// Refuses an entry of `accept-warnings` that would not mean what it seems to mean.
fn check_accepted(entry: &str) -> Result<(), Error> {
    let is_code = |part: &str| {
        part.trim()
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b == b'-')
    };
    if entry.trim().is_empty() {
        return Err(Error::usage("an empty text would accept all warnings")
            .with_hint("name a code, or remove the list with `--unset accept-warnings`"));
    }
    if entry.contains(',') && entry.split(',').all(is_code) {
        return Err(
            Error::usage("a comma does not separate the codes of warnings")
                .with_hint("repeat `accept-warnings=CODE` for each code"),
        );
    }
    Ok(())
}

/// Returns the table of a stage, and creates it if it is missing. Without a stage, returns the table of the plan itself.
pub(super) fn table_of(
    plan: &mut dyn TableLike,
    stage: Option<Stage>,
) -> Result<&mut dyn TableLike, Error> {
    let Some(name) = stage.map(Stage::name) else {
        return Ok(plan);
    };
    if !plan.contains_key(name) {
        plan.insert(name, toml_edit::table());
    }
    let table = plan.get_mut(name).and_then(Item::as_table_like_mut);
    table.ok_or_else(|| Error::usage(format!("`{name}` must be a table")))
}

/// Splits a key such as `export.pad` into its table and its name.
pub(super) fn split_key(key: &str) -> Result<(Option<Stage>, &str), Error> {
    let Some((table, key)) = key.split_once('.') else {
        return Ok((None, key));
    };
    let stage = Stage::named(table).ok_or_else(|| {
        let known = Stage::ALL.map(Stage::name).into_iter();
        Error::usage(format!("unknown table `{}`", Printable(table)))
            .with_hint(hint_for_unknown(table, known))
    })?;
    Ok((Some(stage), key))
}

/// Returns a key as the table has it, with `-` or `_`.
pub(super) fn spelling(table: &dyn TableLike, key: &str) -> Option<String> {
    let mut keys = table.iter().map(|(found, _)| found);
    let found = keys.find(|found| found.replace('_', "-") == key.replace('_', "-"));
    found.map(str::to_owned)
}

impl Plan {
    /// Makes the paths in a source absolute, as a plan stores them. `-` for standard input stays as it is.
    #[must_use]
    pub fn absolute_source(source: &str) -> String {
        match split_source(source) {
            Some((prefix, path)) if source != "-" => format!("{prefix}{}", absolute(path)),
            _ => (connectors::servers().find_map(|server| server.with_absolute_paths(source)))
                .unwrap_or_else(|| source.to_owned()),
        }
    }
}

fn absolute(path: &str) -> String {
    // This fails only for an empty path, which the file does not accept either.
    path::absolute(path).map_or_else(
        |_| path.to_owned(),
        |path| path.to_string_lossy().into_owned(),
    )
}

/// Returns a text as a TOML string, or a number as it is.
fn quoted(text: &str) -> String {
    let is_number = text
        .parse::<u32>()
        .is_ok_and(|number| number.to_string() == text);
    match is_number {
        true => text.to_owned(),
        // The escapes of JSON are also those of TOML, which has one more.
        false => serde_json::Value::from(text)
            .to_string()
            .replace('\u{7f}', "\\u007f"),
    }
}

pub(super) fn quoted_key(name: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    match name.chars().all(is_bare) {
        true => name.to_owned(),
        false => quoted(name),
    }
}
