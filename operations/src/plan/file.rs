//! Reads `plans.toml` in the home. Errors name the line.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    ops::Range,
    path::{Path, PathBuf},
};

use privacy::map::DeclaredReference;
use protocol::manifest::is_tag;
use serde::{Deserialize, de::IntoDeserializer};
use toml_edit::{Document, Item, TableLike, Value};

use super::{
    Plan, Schedule,
    secret::{SECRET_HINT, is_secret_name, refuse_secret},
    split_source,
    stage::{Stage, is_path},
};
use crate::{
    Error,
    input::nearest,
    settings::{Key, Kind, Settings},
    text::Printable,
};

/// Maximum size of the file in bytes.
pub(super) const SIZE_MAX: usize = 1 << 20;
/// Keys of a plan, beside the tables of its stages.
pub(super) static KEYS: [Key; 13] = [
    Key::new("sources", Kind::Text, true),
    Key::new("max-age", Kind::Text, false),
    Key::new("accept-warnings", Kind::Text, true),
    Key::new("car", Kind::Path, false),
    Key::new("before", Kind::Text, false),
    Key::new("after", Kind::Text, false),
    Key::new("hook-timeout", Kind::Text, false),
    Key::new("reference", Kind::Text, false),
    Key::new("schedule", Kind::Text, false),
    Key::new("time-zone", Kind::Text, false),
    Key::new("agent", Kind::Flag, false),
    Key::new("restricted", Kind::Flag, false),
    Key::new("whole-database", Kind::Flag, false),
];

/// Returns the path of the file with the plans of a home.
pub(super) fn path(home: &Path) -> PathBuf {
    home.join("plans.toml")
}

/// Returns the text of the file, or an empty one if there is no file.
pub(super) fn text(path: &Path) -> Result<String, Error> {
    match File::open(path).and_then(|file| protocol::text::read(file, SIZE_MAX)) {
        Ok(text) => Ok(text.to_string()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(cause) => Err(Error::cannot_read(path, &cause)),
    }
}

/// Returns the plans in the text of a file, in their order.
pub(super) fn parse(path: &Path, text: &str) -> Result<Vec<Plan>, Error> {
    let origin = Origin { path, text };
    let document = document(path, text)?;
    let plans = document.iter().map(|(name, item)| {
        let span = document.key(name).and_then(toml_edit::Key::span);
        let Some(table) = item.as_table_like() else {
            let message = format!("`{}` is not a plan", Printable(name));
            return Err(origin.error(span, message).with_hint(
                "a plan is a table: its name in brackets, such as [nightly], and its keys below",
            ));
        };
        if !is_tag(name) {
            let message = format!("`{}` cannot be the name of a plan", Printable(name));
            return Err(origin
                .error(span, message)
                .with_hint("a name has 1 to 64 bytes without spaces and . / : ~ ,"));
        }
        origin.plan(name, span, table)
    });
    plans.collect()
}

/// Parses the syntax of a file.
pub(super) fn document<'a>(path: &Path, text: &'a str) -> Result<Document<&'a str>, Error> {
    let origin = Origin { path, text };
    Document::parse(text).map_err(|error| {
        let message = error.message().lines().collect::<Vec<_>>().join(", ");
        let line = text.lines().nth(origin.number(error.span()) - 1);
        let error = origin.error(error.span(), message);
        match line.and_then(syntax_hint) {
            Some(hint) => error.with_hint(hint),
            None => error,
        }
    })
}

/// Returns the likely cause of a syntax error in a line from Windows or a word processor.
fn syntax_hint(line: &str) -> Option<&'static str> {
    let has_backslash = |quoted: &str| quoted.contains('\\');
    if line.contains(['“', '”', '„', '‘', '’', '«', '»']) {
        Some("the line has curly quotes: write straight ones around a text")
    } else if line.contains(['\u{a0}', '\u{202f}']) {
        Some("the line has a no-break space: replace it by a normal one")
    } else if line.split('"').skip(1).step_by(2).any(has_backslash) {
        Some(
            "in double quotes, a backslash begins an escape: write a path with `/`, or use single quotes",
        )
    } else {
        None
    }
}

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

    fn plan(
        &self,
        name: &str,
        span: Option<Range<usize>>,
        table: &dyn TableLike,
    ) -> Result<Plan, Error> {
        let (mut plan, mut references) = (Plan::new(name), Vec::new());
        let mut stages = BTreeMap::from([(Stage::Export, Table::default())]);
        for (key, item) in table.iter() {
            let entry = self.entry(table, key, item);
            // TOML files often have `_` in their keys, and options `-`.
            let key = key.replace('_', "-");
            match key.as_str() {
                "sources" => plan.sources = entry.sources()?,
                "max-age" => plan.max_age = Some(entry.parsed()?),
                "accept-warnings" => plan.accepted_warnings = entry.texts()?,
                "car" => plan.car = Some(entry.absolute_path()?),
                "before" => plan.before = Some(entry.text()?),
                "after" => plan.after = Some(entry.text()?),
                "reference" => references = entry.references()?,
                "schedule" => entry.check_schedule(plan.schedule.insert(entry.text()?), None)?,
                "time-zone" => {
                    entry.check_schedule("@daily", Some(plan.time_zone.insert(entry.text()?)))?;
                }
                "agent" => plan.agent = entry.flag()?,
                "restricted" => plan.restricted = entry.flag()?,
                "whole-database" => plan.whole_database = entry.flag()?,
                "hook-timeout" => plan.hook_timeout = entry.parsed()?,
                _ => {
                    let stage = Stage::named(&key).ok_or_else(|| {
                        let keys = KEYS.iter().map(|key| key.name);
                        entry.unknown(keys.chain(Stage::ALL.map(Stage::name)))
                    })?;
                    stages.insert(stage, entry.table(stage)?);
                }
            }
        }
        if plan.sources.is_empty() {
            let message = format!("the plan {} has no sources", plan.name);
            let hint = "add a line such as `sources = [\"/srv/data\"]`";
            return Err(self.error(span, message).with_hint(hint));
        }
        let inside = plan.car.as_ref().and_then(|car| {
            let mut sources = plan.sources.iter();
            sources.find(|source| car.starts_with(source))
        });
        if let Some(source) = inside {
            let source = Printable(source);
            let message = format!("the CAR file of the plan {} is inside {source}", plan.name);
            let hint = "choose a path outside of all sources: otherwise, each copy contains the one before it";
            return Err(self.error(span, message).with_hint(hint));
        }
        for (stage, Table { settings, keys }) in stages {
            plan.set_options(stage, settings).map_err(|error| {
                let key = keys.iter().find(|(name, _)| *name == error.name);
                let key = key.or(keys.first()).map(|(_, span)| span);
                self.error(key.unwrap_or(&span).clone(), &error)
            })?;
        }
        plan.export.tenant.references = references;
        Ok(plan)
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
        Ok(values.into())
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

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str) -> String {
        let error = parse(Path::new("plans.toml"), text).expect_err(text);
        format!("{error} ({})", error.hint().unwrap_or_default())
    }

    #[test]
    fn reads_options_of_commands() {
        let text = "[nightly]\nsources = '/srv'\nmax_age = '26h'\n\
                    export = { tag = ['a', 'b'], pad = true, level = 9 }\n\
                    [nightly.forget]\nkeep-daily = 7\n";
        let plans = parse(Path::new("plans.toml"), text).expect("is valid");
        let [plan] = plans.as_slice() else {
            panic!("{plans:?}");
        };
        let (export, forget) = (&plan.export, plan.forget.as_ref().expect("has the table"));
        assert_eq!(export.encryption.tags, ["a", "b", "nightly"]);
        assert_eq!((export.pad, export.level), (true, 9));
        assert_eq!(forget.rules.keep_daily, Some(7));
        assert_eq!(
            parse(Path::new("plans.toml"), "").expect("is valid").len(),
            0
        );
    }

    #[test]
    fn errors_name_line_and_nearest_key() {
        for (text, expected) in [
            (
                "[a]\nsources = ['/x', '/srv']\ncar = '/srv/copy.car'",
                "line 1: the CAR file of the plan a is inside /srv (choose a path outside",
            ),
            (
                "[a]\nsorces = ['/x']",
                "line 2: unknown key `sorces` (did you mean `sources`?)",
            ),
            (
                "[a]\nsources = ['/x']\n[a.export]\nexclud = 'x'\nlevl = 3",
                "line 4: unknown key `exclud` (did you mean `exclude`?)",
            ),
            (
                "[a]\nsources = ['/x']\nexport.dry-run = true",
                "line 3: unknown key `dry-run`",
            ),
            (
                "[a]\nsources = ['/x']\n\nexport.level = 20",
                "line 4: invalid value '20' for '--level <N>'",
            ),
            (
                "[a]\nsources = ['/x']\nexport.pad = 'x'",
                "line 3: `pad` must be true or false",
            ),
            (
                "[a]\nsources = ['x']",
                "line 2: `x` is not an absolute path",
            ),
            ("[a]\nsources = [1.5]", "line 2: `1.5` is not"),
            (
                "[a]\nsources = [{}]",
                "line 2: `sources` must be a text or a number",
            ),
            (
                "[a]\nsources = ['/x']\nmax-age = '26'",
                "line 3: invalid value `26` for `max-age`: the unit",
            ),
            ("\n[a]\nbefore = 'x'", "line 2: the plan a has no sources"),
            (
                "[latest]\nsources = ['/x']",
                "line 1: invalid value 'latest' for '--tag <TAG>'",
            ),
            ("[a]\nsources = [\"C:\\Users\\me\"]", "a backslash begins"),
            ("[a]\nsources = [“/x”]", "curly quotes"),
            ("[a]\nsources =\u{a0}['/x']", "no-break space"),
            (
                "[a]\nsources = '/x'\nexport.pad = true\nexport.shared = 't'",
                "line 4: '--shared' needs",
            ),
            (
                "[a]\nsources = '/x'\n[a.verify]\nrepair = true\nsample = '5%'",
                "line 4: '--repair' cannot be used",
            ),
            (
                "[a]\nsources = '/x'\n[a.verify]\nkeyless = true\nsample = 'x'",
                "line 5: invalid value 'x' for '--sample'",
            ),
            (
                "[a]\nsources = '/x'\nforget.all = true",
                "line 3: a rule for the snapshots to keep is missing",
            ),
            (
                "[a]\nsources = '/x'\nexport.map = 'map.toml'",
                "line 3: `map.toml` is not an absolute path",
            ),
            ("a = 1", "line 1: `a` is not a plan"),
            ("['a b']", "line 1: `a b` cannot be the name of a plan"),
            ("[a]\n[b]\n[a]", "line 3: duplicate"),
            ("[a]\nx = [", "line 2: "),
        ] {
            let found = error(text);
            assert!(found.contains(expected), "{text:?}: {found}");
        }
    }

    #[test]
    fn refuses_secrets_without_repeating_them() {
        for secret in [
            "sources = ['postgres://me:hunter2@db/shop']",
            "sources = ['postgres://db/shop?sslmode=require&password=hunter2']",
            "sources = ['/x']\nbefore = 'PGPASSWORD=hunter2 psql'",
            "sources = ['/x']\nexport.to = 'AGE-SECRET-KEY-1QQPZRY9X8GF2TVDW0S3JN54KHCE6MUA7LHUNTER2'",
            "sources = ['/x']\npin.backend = 'kubo=http://me:hunter2@127.0.0.1:5001'",
            "sources = ['/x']\npassword = 'hunter2'",
        ] {
            let found = error(&format!("[a]\n{secret}"));
            assert!(!found.to_lowercase().contains("hunter2"), "{found}");
            assert!(
                found.contains("secret") || found.contains("password"),
                "{found}"
            );
        }
    }
}
