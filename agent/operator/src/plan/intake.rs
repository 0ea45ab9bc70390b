//! Copies the files that plans name into a home of the shared state, so that every server has them.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use common::{
    Error,
    shared_state::{self, FILES, needs_local_home},
};
use protocol::manifest::is_tag;
use store::backing;
use toml_edit::{Item, Value};
use zeroize::Zeroizing;

use super::{Plan, Stage, file};

/// Options whose files are copied. Identities stay where their owner keeps them.
const FILE_KEYS: [&str; 8] = [
    "map",
    "to",
    "credentials",
    "passphrase-file",
    "kubo-auth",
    "swarm-key",
    "exclude-from",
    "files-from",
];
/// Options whose files the command `before` may write anew for each run.
const LIST_KEYS: [&str; 2] = ["exclude-from", "files-from"];

/// Files that are read, but not written yet.
#[derive(Default)]
pub struct Intake {
    copies: BTreeMap<PathBuf, Zeroizing<Vec<u8>>>,
}

impl Intake {
    /// Reads the files of one plan or of all, and changes the text of `plans.toml` to name their copies. Does nothing for a local home.
    ///
    /// A missing file is an error, unless `before` names it too: the servers may have it.
    pub fn prepare(
        home: &Path,
        text: &mut String,
        only: Option<&str>,
        before: &str,
    ) -> Result<Self, Error> {
        let mut intake = Self::default();
        if backing::of(home).is_none() {
            return Ok(intake);
        }
        let mut document = file::document(&file::path(home), text)?.into_mut();
        for (name, plan) in document.iter_mut() {
            let name = name.get();
            // The tenant keeps the files of its own plan in its roots.
            let is_restricted = plan.get("restricted").and_then(Item::as_bool) == Some(true);
            if is_restricted || !is_tag(name) || only.is_some_and(|only| only != name) {
                continue;
            }
            for (stem, value) in file_values(plan) {
                let path = backing::local_path(Path::new(value.as_str().unwrap_or_default()));
                let is_elsewhere = !path.exists() && before.contains(&*path.to_string_lossy());
                if !path.is_absolute() || backing::of(&path).is_some() || is_elsewhere {
                    continue;
                }
                let copy = intake.free_path(&home.join(FILES).join(name), &stem, &path, text);
                let decor = value.decor().clone();
                *value = stored(&copy).into();
                *value.decor_mut() = decor;
                intake.copies.insert(copy, shared_state::read_file(&path)?);
            }
        }
        *text = document.to_string();
        Ok(intake)
    }

    /// Writes the copies durably.
    pub fn apply(&self) -> Result<(), Error> {
        self.copies
            .iter()
            .try_for_each(|(path, content)| shared_state::write_file(path, content))
    }

    /// Returns a path that no other setting names. So the new file of an option replaces its old one.
    fn free_path(&self, directory: &Path, stem: &str, original: &Path, text: &str) -> PathBuf {
        let extension = original
            .extension()
            .filter(|one| *one == "toml" || *one == "txt");
        let numbered = (2_u64..).map(|number| format!("{stem}-{number}"));
        std::iter::once(stem.to_owned())
            .chain(numbered)
            .map(|name| {
                directory
                    .join(name)
                    .with_extension(extension.unwrap_or_default())
            })
            .find(|path| !self.copies.contains_key(path) && !text.contains(&stored(path)))
            .expect("the names are endless")
    }
}

impl Plan {
    /// Fails if the plan cannot run on servers that share a state.
    pub fn check_shareable(&self) -> Result<(), Error> {
        for (key, is_set) in [("agent", self.agent), ("car", self.car.is_some())] {
            if is_set {
                return Err(
                    needs_local_home(format!("`{key}` in the plan {}", self.name))
                        .with_hint("remove this setting"),
                );
            }
        }
        let mut databases = self
            .sources
            .iter()
            .flat_map(|source| connectors::database::locate(source));
        if databases.any(|found| connectors::state_database::has_identity(&found.identity)) {
            return Err(Error::usage(connectors::state_database::REFUSAL));
        }
        Ok(())
    }
}

/// Returns the values of a plan that can name files to copy, each with a name for its copy.
fn file_values(plan: &mut Item) -> Vec<(String, &mut Value)> {
    let has_hook = plan.get("before").is_some();
    let mut found = Vec::new();
    for (stage, table) in plan
        .as_table_like_mut()
        .into_iter()
        .flat_map(|plan| plan.iter_mut())
    {
        for (key, item) in table
            .as_table_like_mut()
            .into_iter()
            .flat_map(|table| table.iter_mut())
        {
            let key = key.get().replace('_', "-");
            if !FILE_KEYS.contains(&key.as_str()) || (has_hook && LIST_KEYS.contains(&key.as_str()))
            {
                continue;
            }
            let stem = match Stage::named(stage.get()) {
                Some(Stage::Export) => key,
                Some(stage) => format!("{}-{key}", stage.name()),
                None => continue,
            };
            match item.as_value_mut() {
                Some(Value::Array(values)) => {
                    found.extend(values.iter_mut().map(|value| (stem.clone(), value)))
                }
                value => found.extend(value.map(|value| (stem, value))),
            }
        }
    }
    found
}

/// Returns the value of an option, with the path of a copy as this process has it.
pub(super) fn local_value(key: &str, value: String) -> String {
    if FILE_KEYS.contains(&key) {
        backing::local_path(Path::new(&value)).display().to_string()
    } else {
        value
    }
}

fn stored(path: &Path) -> String {
    backing::portable_path(path).display().to_string()
}
