//! Single keys of `plans.toml`: their values, and errors with their lines.

use std::{
    ops::Range,
    path::{Path, PathBuf},
};

use common::{
    Error, ErrorCode,
    input::nearest,
    settings::{Key, Kind, Settings},
    stored_secret::{SECRET_HINT, is_secret_name, refuse_secret},
    text::Printable,
};
use owners::map::DeclaredReference;
use serde::{Deserialize, de::IntoDeserializer};
use toml_edit::{Item, TableLike, Value};

use super::{
    Schedule,
    intake::local_value,
    split_source,
    stage::{Stage, is_path},
};

/// Text of the file, for errors with line numbers.
pub(super) struct Origin<'a> {
    pub(super) path: &'a Path,
    pub(super) text: &'a str,
}

impl Origin<'_> {
    pub(super) fn number(&self, span: Option<Range<usize>>) -> usize {
        let before = span.and_then(|span| self.text.get(..span.start));
        before.unwrap_or_default().matches('\n').count() + 1
    }

    pub(super) fn error(
        &self,
        span: Option<Range<usize>>,
        message: impl std::fmt::Display,
    ) -> Error {
        let (path, line) = (self.path.display(), self.number(span));
        Error::usage(format!("{path}, line {line}: {message}"))
            .with_code(ErrorCode::InvalidSettings)
    }

    pub(super) fn entry<'a>(
        &'a self,
        table: &dyn TableLike,
        key: &'a str,
        item: &'a Item,
    ) -> Entry<'a> {
        let span = table.key(key).and_then(toml_edit::Key::span);
        Entry {
            origin: self,
            key,
            span,
            item,
        }
    }
}

/// Table of a stage.
#[derive(Default)]
pub(super) struct Table {
    pub(super) settings: Settings,
    /// Places of the keys, for errors.
    pub(super) keys: Vec<(&'static str, Option<Range<usize>>)>,
}

/// A key with its value.
pub(super) struct Entry<'a> {
    origin: &'a Origin<'a>,
    key: &'a str,
    span: Option<Range<usize>>,
    item: &'a Item,
}

impl Entry<'_> {
    fn error(&self, message: impl std::fmt::Display) -> Error {
        self.origin.error(self.span.clone(), message)
    }

    fn expected(&self, what: &str) -> Error {
        self.error(format!("`{}` must be {what}", self.key))
    }

    pub(super) fn unknown<'a>(&self, known: impl Iterator<Item = &'a str>) -> Error {
        let error = self.error(format!("unknown key `{}`", Printable(self.key)));
        error.with_hint(hint_for_unknown(self.key, known))
    }

    /// Returns a value as text, as a command line would contain it.
    fn plain(&self, value: &Value) -> Result<String, Error> {
        let text = match value {
            Value::String(text) => text.value().clone(),
            Value::Integer(number) => number.value().to_string(),
            Value::Float(number) => number.value().to_string(),
            _ => return Err(self.expected("a text or a number")),
        };
        refuse_secret(&text).map_err(|(message, hint)| self.error(message).with_hint(hint))?;
        match text.contains('\0') {
            true => Err(self.expected("a text without NUL characters")),
            false => Ok(text),
        }
    }

    pub(super) fn flag(&self) -> Result<bool, Error> {
        self.item
            .as_bool()
            .ok_or_else(|| self.expected("true or false"))
    }

    pub(super) fn text(&self) -> Result<String, Error> {
        let value = self.item.as_value();
        self.plain(value.ok_or_else(|| self.expected("a text"))?)
    }

    /// Returns the texts of a list. A single text is a list of one.
    pub(super) fn texts(&self) -> Result<Vec<String>, Error> {
        match self.item.as_array() {
            Some(values) => values.iter().map(|value| self.plain(value)).collect(),
            None => Ok(vec![self.text()?]),
        }
    }

    pub(super) fn parsed<T: std::str::FromStr<Err: std::fmt::Display>>(&self) -> Result<T, Error> {
        let text = self.text()?;
        text.parse().map_err(|error| {
            self.error(format!(
                "invalid value `{}` for `{}`: {error}",
                Printable(&text),
                self.key
            ))
        })
    }

    pub(super) fn check_schedule(&self, cron: &str, zone: Option<&str>) -> Result<(), Error> {
        let checked = Schedule::new(cron, zone);
        checked
            .map(drop)
            .map_err(|error| self.error(&error).with_hint(error.hint()))
    }

    pub(super) fn references(&self) -> Result<Vec<DeclaredReference>, Error> {
        let tables = self
            .item
            .clone()
            .into_value()
            .map_err(|_| self.expected("a list of tables"))?;
        Vec::deserialize(tables.into_deserializer()).map_err(|error| {
            self.error(error.message())
                .with_hint("docs/tenants.md describes [[PLAN.reference]]")
        })
    }

    pub(super) fn absolute_path(&self) -> Result<PathBuf, Error> {
        let text = self.text()?;
        self.require_absolute(&text)?;
        Ok(PathBuf::from(text))
    }

    pub(super) fn sources(&self) -> Result<Vec<String>, Error> {
        let sources = self.texts()?;
        for source in &sources {
            if source == "-" {
                return Err(self
                    .error("a plan cannot export standard input, because timers provide none")
                    .with_hint(
                        "let the command `before` write the data to a file, and export the file",
                    ));
            }
            if let Some((_, path)) = split_source(source) {
                self.require_absolute(path)?;
            }
        }
        Ok(sources)
    }

    fn require_absolute(&self, path: &str) -> Result<(), Error> {
        if Path::new(path).is_absolute() {
            return Ok(());
        }
        let message = format!("`{}` is not an absolute path", Printable(path));
        Err(self.error(message).with_hint(
            "write the whole path, beginning with `/`, because timers run in another directory",
        ))
    }

    /// Returns the options in the table of a stage.
    pub(super) fn table(&self, stage: Stage) -> Result<Table, Error> {
        let Some(table) = self.item.as_table_like() else {
            let name = stage.name();
            return Err(self.expected(&format!("a table of options of `souverain {name}`")));
        };
        let (known, mut found) = (stage.keys(), Table::default());
        for (key, item) in table.iter() {
            let entry = self.origin.entry(table, key, item);
            let option = known
                .iter()
                .find(|known| known.name == key.replace('_', "-"));
            let option = option.ok_or_else(|| entry.unknown(known.iter().map(|key| key.name)))?;
            found
                .settings
                .insert(key.to_owned(), entry.setting(stage, option)?);
            found.keys.push((option.name, entry.span));
        }
        Ok(found)
    }

    fn setting(&self, stage: Stage, option: &Key) -> Result<serde_json::Value, Error> {
        if option.kind == Kind::Flag {
            return Ok(self.flag()?.into());
        }
        let values = self.texts()?;
        for path in values
            .iter()
            .filter(|value| is_path(Some(stage), option, value))
        {
            self.require_absolute(path)?;
        }
        Ok(values
            .into_iter()
            .map(|value| local_value(option.name, value))
            .collect())
    }
}

pub(super) fn hint_for_unknown<'a>(key: &str, known: impl Iterator<Item = &'a str>) -> String {
    let known: Vec<&str> = known.collect();
    match nearest(&key.replace('_', "-"), known.iter().copied()) {
        _ if is_secret_name(key) => SECRET_HINT.to_owned(),
        Some(name) => format!("did you mean `{name}`?"),
        None => format!("known keys: {}", known.join(", ")),
    }
}
