//! Replaces the paths of the lost machine in the settings of a recovered home.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use holders::copies::{Address, Options, Settings};
use toml_edit::{
    Formatted, Item, KeyMut,
    visit_mut::{self, VisitMut},
};

use super::{contents::PLANS, format::Layout};
use crate::{DeliveryError, files, homes};

const LAST_START: &str = "serve/last-start.toml";
/// Keys whose values can begin with a slash, but name no file that must exist.
const NO_FILES: [&str; 12] = [
    "p2p",
    "announce",
    "addresses",
    "listen",
    "urls",
    "before",
    "after",
    "run",
    "car",
    "files",
    "shared-files",
    "exclude",
];

pub(super) struct Relocation {
    /// Old and new path of the server's home.
    server: (PathBuf, PathBuf),
    tenants: PathBuf,
    directories: BTreeMap<PathBuf, PathBuf>,
    /// Old settings of the holder of the state, and the way in which this machine reaches it.
    pub(super) holder: Option<(Settings, (Address, Options))>,
}

struct Rewriter<'a> {
    relocation: &'a Relocation,
    moved: &'a BTreeMap<PathBuf, PathBuf>,
    key: String,
    named: BTreeSet<PathBuf>,
}

impl Relocation {
    /// Further directories of tenants, as of shards, go below the first, with names that no tenant can have.
    pub(super) fn new(layout: &Layout, home: &Path, tenants: &Path) -> Self {
        let new = std::iter::once(tenants.to_owned())
            .chain((2..).map(|number| tenants.join(format!(".directory-{number}"))));
        Self {
            server: (layout.home.clone(), home.to_owned()),
            tenants: tenants.to_owned(),
            directories: layout.directories.iter().cloned().zip(new).collect(),
            holder: None,
        }
    }

    pub(super) fn directories(&self) -> impl Iterator<Item = &PathBuf> {
        self.directories.values()
    }

    pub(super) fn home(&self, old: &Path) -> Option<PathBuf> {
        if old == self.server.0 {
            return Some(self.server.1.clone());
        }
        Some(self.directories.get(old.parent()?)?.join(old.file_name()?))
    }

    /// Keeps a path that was in no home.
    pub(super) fn path(&self, old: &Path) -> PathBuf {
        let moved = old
            .ancestors()
            .find_map(|start| Some(self.home(start)?.join(old.strip_prefix(start).ok()?)));
        moved.map_or_else(|| old.to_owned(), |path| path.components().collect())
    }

    /// Rewrites the settings of a home. Returns the paths in them that do not exist.
    pub(super) fn apply(
        &self,
        home: &Path,
        moved: &BTreeMap<PathBuf, PathBuf>,
    ) -> Result<BTreeSet<PathBuf>, DeliveryError> {
        let mut rewriter = Rewriter {
            relocation: self,
            moved,
            key: String::new(),
            named: BTreeSet::new(),
        };
        for name in [PLANS, "serve.toml", LAST_START, homes::SETTINGS] {
            let path = home.join(name);
            // An invalid file comes back as it was.
            let Ok(mut document) = homes::settings(&path) else {
                continue;
            };
            let before = document.to_string();
            rewriter.visit_document_mut(&mut document);
            if name == LAST_START && home == self.server.1 && !document.contains_key("tenants") {
                document["tenants"] = toml_edit::value(self.tenants.display().to_string());
            }
            if document.to_string() != before {
                files::write(&path, document.to_string().as_bytes())?;
            }
        }
        for served in homes::served(home) {
            let path = home.join(format!("plans/{}.tenants", served.plan));
            files::write(
                &path,
                self.directory(&served.directory)
                    .as_os_str()
                    .as_encoded_bytes(),
            )?;
        }
        let mut named = rewriter.named;
        for name in Settings::names(home)? {
            if let Ok(settings) = Settings::find(home, &name) {
                named.extend(self.move_holder(home, &settings)?.options.credentials);
            }
        }
        named.retain(|path| !path.exists());
        Ok(named)
    }

    /// Settings can name the directory through a link or a relative path.
    fn directory(&self, old: &Path) -> &Path {
        let by_name = || {
            self.directories
                .iter()
                .find(|(known, _)| known.file_name() == old.file_name())
                .map(|(_, new)| new)
        };
        self.directories
            .get(old)
            .or_else(by_name)
            .unwrap_or(&self.tenants)
    }

    fn move_holder(&self, home: &Path, old: &Settings) -> Result<Settings, DeliveryError> {
        let mut new = old.clone();
        new.options.credentials = old
            .options
            .credentials
            .as_deref()
            .map(|path| self.path(path));
        if let Some((source, (address, options))) = &self.holder
            && (&source.address, &source.options.endpoint) == (&old.address, &old.options.endpoint)
            && !Settings::is_of_tenant(home, &old.name)
        {
            new.address = address.clone();
            new.options.credentials.clone_from(&options.credentials);
            new.options.endpoint.clone_from(&options.endpoint);
            new.options.region.clone_from(&options.region);
            new.options.profile.clone_from(&options.profile);
        }
        if new.address != old.address
            || serde_json::json!(new.options) != serde_json::json!(old.options)
        {
            new.save(home)?;
        }
        Ok(new)
    }
}

impl VisitMut for Rewriter<'_> {
    fn visit_table_like_kv_mut(&mut self, key: KeyMut<'_>, node: &mut Item) {
        self.key = key.get().replace('_', "-");
        visit_mut::visit_table_like_kv_mut(self, key, node);
    }

    fn visit_string_mut(&mut self, node: &mut Formatted<String>) {
        let old = Path::new(node.value());
        let new = if self.key == "tenants" {
            self.relocation.directory(old).to_owned()
        } else {
            self.moved
                .get(old)
                .cloned()
                .unwrap_or_else(|| self.relocation.path(old))
        };
        if new != old {
            let decor = node.decor().clone();
            *node = Formatted::new(new.display().to_string());
            *node.decor_mut() = decor;
        }
        if new.is_absolute() && !NO_FILES.contains(&self.key.as_str()) {
            self.named.insert(new);
        }
    }
}
