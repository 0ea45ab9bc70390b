//! Adapts the copy of a home to its new place: the paths in its settings, and the pauses of its logs.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use delivery::{homes, rounds::RoundLog};
use holders::copies::Settings;
use operations::{
    Error,
    plan::{self, Intake},
    shared_state::{self, FILES, write_file},
};
use store::backing::{self, local_path, portable_path};
use tlog::hosted;
use toml_edit::{
    DocumentMut, Formatted, TableLike, Value,
    visit_mut::{self, VisitMut},
};

use super::side::{Side, if_present, names_in};
use crate::{config::read_text, plans};

/// Keys of a channel for alerts that name files.
const ALERT_FILES: [&str; 3] = ["secret-file", "url-file", "password-file"];

pub(super) struct Paths<'a> {
    source: &'a Side,
    target: &'a Side,
    /// Copies of the files with credentials, by their old paths. Tenants share those of the server.
    credentials: BTreeMap<PathBuf, PathBuf>,
}

impl<'a> Paths<'a> {
    pub(super) fn new(source: &'a Side, target: &'a Side) -> Self {
        Self {
            source,
            target,
            credentials: BTreeMap::new(),
        }
    }

    /// Returns the new form of a path. One outside the homes stays as it is.
    pub(super) fn moved(&self, path: &Path) -> PathBuf {
        let path = local_path(path);
        // One of the two directories can be inside the other.
        let moved = path.ancestors().find_map(|start| {
            let pairs = [
                (&self.source.tenants, &self.target.tenants),
                (&self.source.home, &self.target.home),
            ];
            let (_, new) = pairs.into_iter().find(|(old, _)| *old == start)?;
            Some(
                new.join(path.strip_prefix(start).ok()?)
                    .components()
                    .collect(),
            )
        });
        moved.unwrap_or(path)
    }

    pub(super) fn rewrite(&mut self, from: &Path, to: &Path) -> Result<(), Error> {
        self.rewrite_plans(to)?;
        self.rewrite_holders(from, to)?;
        if to != self.target.home {
            return Ok(());
        }
        self.edit(&to.join("serve.toml"), |document| {
            take_alert_files(document, from, to)
        })?;
        self.edit(&to.join("serve/last-start.toml"), |document| {
            document["tenants"] = toml_edit::value(stored(&self.target.tenants));
            Ok(())
        })?;
        edit_json(
            &to.join("delivery/state/position.json"),
            "paused",
            |homes| {
                for home in homes.as_array_mut().into_iter().flatten() {
                    *home =
                        stored(&self.moved(Path::new(home.as_str().unwrap_or_default()))).into();
                }
            },
        )
    }

    fn rewrite_plans(&self, home: &Path) -> Result<(), Error> {
        let path = home.join(plans::FILE);
        self.edit(&path, |_| Ok(()))?;
        let before = read_text(&path)?;
        let mut text = before.clone();
        Intake::prepare(home, &mut text, None, &before)?.apply()?;
        if text != before {
            write_file(&path, text.as_bytes())?;
        }
        let results = home.join("plans");
        for name in names_in(&results)? {
            if name
                .extension()
                .is_some_and(|extension| extension == "tenants")
            {
                write_file(&results.join(name), stored(&self.target.tenants).as_bytes())?;
            }
        }
        for plan in plan::parse(&text).unwrap_or_default() {
            let owners = results.join(format!("{}.owners", plan.name));
            if let Some(map) = plan.export.tenant.rows.map.filter(|_| owners.exists()) {
                write_file(&owners, stored(&map).as_bytes())?;
            }
        }
        Ok(())
    }

    fn rewrite_holders(&mut self, from: &Path, to: &Path) -> Result<(), Error> {
        for mut holder in Settings::list(from)? {
            let Some(old) = holder.options.credentials.take() else {
                continue;
            };
            let mut new = self.moved(&homes::resolve(&old));
            if let Some(copy) = self.credentials.get(&old) {
                new.clone_from(copy);
            } else if self.target.is_shared() && !new.starts_with(to) && old.exists() {
                new = shared_state::credentials_file(to, &holder.name);
                write_file(&new, &shared_state::read_file(&old)?)?;
            }
            if to == self.target.home {
                self.credentials.insert(old, new.clone());
            }
            holder.options.credentials = Some(new);
            holder.save(to)?;
        }
        Ok(())
    }

    /// Replaces the paths of the state in a TOML file, removes its directory of tenants, and then calls `change`.
    fn edit(
        &self,
        path: &Path,
        change: impl FnOnce(&mut DocumentMut) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let before = read_text(path)?;
        let mut document: DocumentMut = before
            .parse()
            .map_err(|_| Error::failed(format!("{} is not valid TOML", path.display())))?;
        Rewriter(self).visit_document_mut(&mut document);
        change(&mut document)?;
        let after = document.to_string();
        if after == before {
            return Ok(());
        }
        write_file(path, after.as_bytes())
    }
}

struct Rewriter<'a>(&'a Paths<'a>);

impl VisitMut for Rewriter<'_> {
    fn visit_table_like_mut(&mut self, table: &mut dyn TableLike) {
        if table.get("tenants").is_some_and(toml_edit::Item::is_str) {
            table.remove("tenants");
        }
        visit_mut::visit_table_like_mut(self, table);
    }

    fn visit_string_mut(&mut self, node: &mut Formatted<String>) {
        let old = Path::new(node.value());
        if old.starts_with(backing::PORTABLE_ROOT) {
            let decor = node.decor().clone();
            *node = Formatted::new(stored(&self.0.moved(old)));
            *node.decor_mut() = decor;
        }
    }
}

/// Makes the logs of a copy the originals. Those that were paused stay so, with their reasons.
pub(super) fn carry_pauses(from: &Path, to: &Path) -> Result<(), Error> {
    tlog::confirm_move(from, to);
    let rounds = [from, to].map(RoundLog::path_in);
    for (from, to) in [(from, to), (&rounds[0], &rounds[1])] {
        if !tlog::paths::own_dir(from).join("entries").exists() {
            continue;
        }
        if hosted::is_copied(to)? && !hosted::is_copied(from)? {
            return Err(Error::failed(format!(
                "cannot record that the log of {} has moved",
                from.display()
            )));
        }
        // The times that show a restore over the old files do not move.
        if hosted::is_overwritten(from) && (hosted::is_hosted(from) || from == rounds[0]) {
            hosted::pause(to)?;
        }
        let old = hosted::log_identity(from)?;
        let new = hosted::log_identity(to)?;
        edit_json(&hosted::pause_file(to), "identity", |identity| {
            if *identity == old {
                *identity = new.into();
            }
        })?;
    }
    Ok(())
}

/// Copies the secrets of the channels into a home of the shared state.
fn take_alert_files(document: &mut DocumentMut, from: &Path, to: &Path) -> Result<(), Error> {
    let channels = document
        .as_table_mut()
        .get_mut("alerts")
        .and_then(|all| all.as_table_like_mut());
    let Some(channels) = channels.filter(|_| backing::of(to).is_some()) else {
        return Ok(());
    };
    for (number, (_, channel)) in (1..).zip(channels.iter_mut()) {
        for (key, item) in channel
            .as_table_like_mut()
            .into_iter()
            .flat_map(|table| table.iter_mut())
        {
            if let Some(path) = item.as_str().filter(|_| ALERT_FILES.contains(&key.get())) {
                let name = format!("{FILES}/alert-{number}.secret");
                write_file(&to.join(&name), &shared_state::read_file(&from.join(path))?)?;
                *item = Value::from(name).into();
            }
        }
    }
    Ok(())
}

/// Changes a member of the object in a file. Does nothing if there is no such file, object or member.
fn edit_json(
    path: &Path,
    member: &str,
    change: impl FnOnce(&mut serde_json::Value),
) -> Result<(), Error> {
    let json = if_present(fs::read(path))?.unwrap_or_default();
    let mut object: serde_json::Value = serde_json::from_slice(&json).unwrap_or_default();
    let Some(value) = object.get_mut(member) else {
        return Ok(());
    };
    change(value);
    write_file(path, format!("{object:#}\n").as_bytes())
}

fn stored(path: &Path) -> String {
    portable_path(path).display().to_string()
}
