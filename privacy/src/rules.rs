//! The rules file of `souverain anonymize`. `docs/anonymize.md` describes it.

use std::{collections::BTreeMap, fmt, fs::File, path::Path, sync::Arc};

use connectors::database::memory;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    PrivacyError, Problem,
    anonymity::Goal,
    map::{DeclaredReference, Map, Places},
    transform::{Rule, Secret, Transformer},
};

/// Maximum size in bytes of a file with rules, a map or a hierarchy. A draft has about 70 bytes for each column.
const FILE_SIZE_MAX: u64 = 32 << 20;
/// Memory in bytes for each value of such a file while it is parsed.
const VALUE_SIZE: u64 = 400;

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

pub(crate) fn read_file(path: &Path) -> Result<String, Problem> {
    let read = File::open(path).and_then(|file| protocol::text::read(file, FILE_SIZE_MAX as usize));
    let reason = match read {
        Ok(text) => return check_memory(path, &text).map(|()| text.to_string()),
        Err(cause) => cause.to_string(),
    };
    Err(Problem::new(
        format!("cannot read {}: {reason}", path.display()),
        "name a text file in UTF-8",
    ))
}

/// Refuses a file whose values do not fit the memory of the process.
fn check_memory(path: &Path, text: &str) -> Result<(), Problem> {
    let values = text
        .bytes()
        .filter(|byte| b",;|\t\n=[".contains(byte))
        .count();
    memory::check(VALUE_SIZE * values as u64).map_err(|cause| {
        Problem::new(
            format!("cannot read {}: {cause}", path.display()),
            memory::HINT,
        )
    })
}

pub(crate) fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, Problem> {
    toml_edit::de::from_str(text).map_err(|error| {
        let span = error.span().unwrap_or_default();
        let line = text
            .get(..span.start)
            .unwrap_or_default()
            .matches('\n')
            .count()
            + 1;
        let what = match error.message() {
            "duplicate key" => format!("{} appears twice", text.get(span).unwrap_or_default()),
            message => message.replace('\n', ", "),
        };
        Problem::new(
            format!("line {line}: {what}"),
            "docs/anonymize.md describes rules, and docs/tenants.md maps",
        )
    })
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(
    untagged,
    expecting = "expected a value of the right type, or a list of such values"
)]
pub(crate) enum OneOrMany<T> {
    One(T),
    Many(Vec<T>),
}

impl<T> OneOrMany<T> {
    pub(crate) fn as_slice(&self) -> &[T] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::Many(many) => many,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(
    untagged,
    expecting = "expected a text in quotes, a number, true or false"
)]
pub(crate) enum Scalar {
    Text(String),
    Number(serde_json::Number),
    Boolean(bool),
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => text.fmt(f),
            Self::Number(number) => number.fmt(f),
            Self::Boolean(value) => value.fmt(f),
        }
    }
}
