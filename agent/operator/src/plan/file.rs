//! Reads `plans.toml` in the home. Errors name the line.

use std::{collections::BTreeMap, ops::Range, path::Path};

use common::{
    Error,
    settings::{Key, Kind},
    text::Printable,
};
use protocol::manifest::is_tag;
use toml_edit::{Document, TableLike};

use super::{
    Plan,
    entry::{Origin, Table},
    frequent::{Interval, ShortAge},
    stage::Stage,
};
pub(super) use common::plans_file::{SIZE_MAX, path, text};

/// Keys of a plan, beside the tables of its stages.
pub(super) static KEYS: [Key; 15] = [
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
    Key::new("every", Kind::Text, false),
    Key::new("changes", Kind::Text, false),
    Key::new("agent", Kind::Flag, false),
    Key::new("restricted", Kind::Flag, false),
    Key::new("whole-database", Kind::Flag, false),
];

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

impl Origin<'_> {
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
                "every" => plan.every = Some(entry.parsed::<Interval>()?.0),
                "changes" => plan.changes = entry.parsed()?,
                "max-age" if table.contains_key("every") => {
                    plan.max_age = Some(entry.parsed::<ShortAge>()?.0);
                }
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
        let reads_snapshot = stages[&Stage::Export].settings.contains_key("from");
        if plan.sources.is_empty() && !reads_snapshot {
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
        plan.check_deliveries()
            .and_then(|()| plan.check_interval())
            .map_err(|error| self.error(span, &error))?;
        plan.export.tenant.references = references;
        Ok(plan)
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
                "[a]\nsources = '/x'\n[a.forget]\nkeep-last = 1\nleftovers = true",
                "line 5: '--leftovers' needs '--prune'",
            ),
            (
                "[a]\nsources = '/x'\nexport.map = 'map.toml'",
                "line 3: `map.toml` is not an absolute path",
            ),
            (
                "[a]\nsources = 'sqlite:/x'\ncar = '/y'\nexport.each-tenant = 'id'",
                "line 1: a plan with `each-tenant` cannot have `car`",
            ),
            (
                "[a]\nsources = 'sqlite:/x'\nexport.each-tenant = 'id'\ndrill.every = '9d'",
                "line 1: a plan with `each-tenant` cannot have `drill`",
            ),
            (
                "[a]\nexport.tenant = 'id=1'\nexport.from = 'latest'",
                "line 3: a plan can read a snapshot only with `each-tenant`",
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
