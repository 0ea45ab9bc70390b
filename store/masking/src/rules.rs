//! The rules file of `souverain anonymize`. `docs/anonymize.md` describes it.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use serde::Deserialize;

use crate::{
    anonymity::Goal,
    transform::{Rule, Secret, Transformer},
};
use owners::{
    PrivacyError, Problem,
    map::{DeclaredReference, Map, Places},
    toml_file::{from_toml, read_file},
};

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Rules {
    /// Name of the pseudonym domain.
    pub domain: Option<String>,
    pub(crate) files: Option<Choice>,
    pub(crate) large_objects: Option<Choice>,
    pub(crate) comments: Option<Choice>,
    pub(crate) defaults: BTreeMap<String, Choice>,
    pub(crate) enums: BTreeMap<String, Labels>,
    pub(crate) drop_constraints: Vec<String>,
    /// Values that the leak check ignores.
    pub(crate) not_identifiers: Vec<String>,
    /// Rules by table and column.
    pub(crate) tables: BTreeMap<String, BTreeMap<String, Rule>>,
    pub(crate) anonymity: BTreeMap<String, Goal>,
    shared: Vec<String>,
    exclude: Vec<String>,
    reference: Vec<DeclaredReference>,
    #[serde(skip)]
    places: Places,
    /// BLAKE3 hash in hexadecimal of the file, followed by its hierarchies.
    #[serde(skip)]
    pub hash: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Choice {
    Keep,
    Drop,
}

/// Rule for the labels of an enumerated type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Labels {
    Keep,
    /// The labels become `label_1`, `label_2`, and so on.
    Number,
}

impl Rules {
    /// Reads a rules file, and the hierarchies and passwords that it names relative to its directory.
    pub fn read(path: &Path) -> Result<Self, PrivacyError> {
        let directory = path.parent().unwrap_or(path);
        let text = read_file(path)?;
        let parsed = Self::parse(&text, |name| match directory.join(name) {
            // A pipe would block.
            file if file.is_file() => read_file(&file),
            file => Err(Problem::new(
                format!("{} is not a file", file.display()),
                "write its path relative to the directory of the rules",
            )),
        });
        let mut rules = parsed.map_err(|problem| problem.at(path.display()))?;
        let mut map = rules.map();
        map.record_lines(&text, &path.display().to_string());
        (rules.reference, rules.places) = (map.references, map.places);
        Ok(rules)
    }

    /// Parses rules. `read` returns the content of a file that they name.
    pub fn parse(
        text: &str,
        read: impl Fn(&str) -> Result<String, Problem>,
    ) -> Result<Self, Problem> {
        let mut rules: Self = from_toml(text)?;
        let mut hasher = blake3::Hasher::new();
        hasher.update(text.as_bytes());
        let mut secrets = BTreeMap::new();
        let mut read_password = |transformer: &mut Transformer| {
            if let Transformer::Password(password) = transformer {
                let file = &password.file;
                if !secrets.contains_key(file) {
                    let secret = Secret::new(read(file)?).map_err(|problem| problem.at(file))?;
                    secrets.insert(file.clone(), Arc::new(secret));
                }
                password.secret = secrets.get(file).cloned();
            }
            Ok(())
        };
        let mut read_hierarchy = |name: &str| {
            read(name).inspect(|content| {
                hasher.update(content.as_bytes());
            })
        };
        for (table, columns) in &mut rules.tables {
            for (column, rule) in columns {
                rule.complete(&mut read_hierarchy)
                    .and_then(|()| rule.visit_mut(&mut read_password))
                    .map_err(|problem| problem.at(format_args!("{table}.{column}")))?;
            }
        }
        rules.hash = hasher.finalize().to_string();
        Ok(rules)
    }

    pub(crate) fn map(&self) -> Map {
        Map {
            shared: self.shared.clone(),
            exclude: self.exclude.clone(),
            references: self.reference.clone(),
            places: self.places.clone(),
            ..Map::default()
        }
    }
}
