//! Restores a snapshot in the private directory: with this program, and with `recover.sh` and stock tools.

use std::{
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use connectors::{RECOVERED_TABLES, connector::ScratchServer, database::schema_start, with_prefix};
use protocol::{
    block::{raw_cid, sha256},
    capsule::Capsule,
    format1,
    manifest::{Engine, SourceMeta, is_safe_file},
    recover::{self, RECOVER_SH_NAME},
};
use secrecy::ExposeSecret;
use snapshot::{
    blocks::Blocks,
    disk::file_tree,
    home::write_private,
    import::ImportError,
    keys::{Identities, NoPrompt},
    open::{self, OpenSnapshot},
    progress::Progress,
    target::TargetError,
    transfer,
};
use zeroize::Zeroizing;

use super::{DrillError, Request, error::at, scratch::Scratch, server::Server, tool::Tool};
use crate::{erasures::Erased, restore::Sequence};

/// Directory in the scratch directory with the result of this program's restore.
pub(super) const RESTORED: &str = "restored";
/// Maximum length of a source's name as the name of a file and of a database.
const NAME_LEN_MAX: usize = 50;

/// Restored source.
#[derive(Clone, Debug)]
pub(super) struct Restored {
    /// Format of the result, which differs from that of the source if `recover.sh` has written a plain table.
    pub(super) engine: Engine,
    /// Name of its file, directory or database.
    pub(super) name: String,
    /// Path or URL, as for an export.
    pub(super) location: OsString,
}

/// Everything that both restores need.
pub(super) struct Restorer<'a> {
    pub(super) scratch: &'a Scratch,
    pub(super) blocks: &'a dyn Blocks,
    pub(super) servers: &'a [Server],
    pub(super) is_trusted: bool,
    pub(super) progress: &'a Progress,
}

/// Keys for `recover.sh`.
#[derive(Debug)]
pub(super) struct StockKeys {
    identity: PathBuf,
    /// `None` if `identity` contains the class identities.
    pub(super) capsule: Option<PathBuf>,
}

impl Restorer<'_> {
    /// Restores all sources as `souverain import` does.
    pub(super) fn import(
        &self,
        snapshot: &OpenSnapshot,
        erased: Erased,
    ) -> Result<Vec<Restored>, DrillError> {
        let directory = self.scratch.directory(RESTORED)?;
        let mut all = Vec::new();
        for (index, source) in snapshot.manifest.sources.iter().enumerate() {
            let name = plain_name(&source.name, index);
            let target = self.target(snapshot, index, &directory.join(&name), &name)?;
            // No other user can reach a setuid program in the private directory.
            let is_trusted = self.is_trusted || connectors::is_tree(&source.engine);
            let (blocks, into) = (self.blocks, (source.name.clone(), target.clone()));
            let (sequence, checked) =
                Sequence::private(blocks, snapshot, into, is_trusted, self.progress)?;
            sequence.write(blocks, &checked, erased, self.progress)?;
            let is_plain = sequence.sources.iter().any(|part| part.format.is_some());
            let location =
                match connectors::plain::only_table(Path::new(&target)).filter(|_| is_plain) {
                    Some(file) => with_prefix(&source.engine, file.as_os_str()),
                    None => with_prefix(&source.engine, &target),
                };
            all.push(Restored {
                engine: source.engine.clone(),
                name,
                location,
            });
        }
        Ok(all)
    }

    /// Restores all sources with `recover.sh` and its `load.sh`, below the directory `recovered`.
    ///
    /// Call this only after [`Restorer::import`] has accepted the snapshot: stock tools would run hostile commands in its SQL.
    pub(super) fn recover(
        &self,
        snapshot: &OpenSnapshot,
        keys: &StockKeys,
    ) -> Result<Vec<Restored>, DrillError> {
        let directory = self.scratch.directory("recovered")?;
        let out = directory.join("out");
        self.run_recover_sh(snapshot, keys, &out)?;
        let mut all = Vec::new();
        for (index, source) in snapshot.manifest.sources.iter().enumerate() {
            let mut streams = snapshot.manifest.streams.iter();
            let stream = streams.find(|stream| stream.meta.source as usize == index);
            let file = out.join(stream.map_or("", |stream| &stream.file));
            // No source has such a name in the first restore.
            let name = format!("_recovered{index}");
            let connector = connectors::of(&source.engine)
                .map_err(|unknown| ImportError::from(TargetError::from(unknown)))?;
            let Some(kind) = connector.about().load_kind else {
                all.push(Restored {
                    engine: RECOVERED_TABLES,
                    name,
                    location: with_prefix(&RECOVERED_TABLES, file.as_os_str()),
                });
                continue;
            };
            let target = self.target(snapshot, index, &directory.join(&name), &name)?;
            let load = Tool::new(self.scratch, "load.sh", "sh").without_environment();
            let load = load.args([out.join("load.sh")]).args([kind]).args([&file]);
            let place = match self.server(source) {
                Some(server) => server.for_tools(&name),
                None => vec![target.clone()],
            };
            load.args(place).run(self.progress)?;
            fs::remove_file(&file).map_err(at(&file))?;
            all.push(Restored {
                engine: source.engine.clone(),
                name,
                location: with_prefix(&source.engine, &target),
            });
        }
        Ok(all)
    }

    fn run_recover_sh(
        &self,
        snapshot: &OpenSnapshot,
        keys: &StockKeys,
        out: &Path,
    ) -> Result<(), DrillError> {
        let folder = self.scratch.path("folder");
        transfer::export_directory(self.blocks, &snapshot.root, &folder, self.progress)?;
        let script = folder.join(RECOVER_SH_NAME);
        // Whoever made the snapshot has chosen this script.
        let cid = raw_cid(&sha256(&fs::read(&script).map_err(at(&script))?));
        let is_own = recover::is_own(RECOVER_SH_NAME, &cid) || format1::is_recover_script(&cid);
        if !self.is_trusted && !is_own {
            return Err(DrillError::OtherScript);
        }
        let capsule = folder.join("capsule.age");
        if keys.capsule.is_none() && capsule.exists() {
            fs::remove_file(&capsule).map_err(at(&capsule))?;
        }
        // Plugins of age need the environment.
        let mut recover = Tool::new(self.scratch, RECOVER_SH_NAME, "sh");
        recover.command.env_remove("CAPSULE");
        let recover = recover
            .args([&script, &keys.identity, out])
            .args(&keys.capsule);
        recover.run(self.progress)?;
        file_tree::remove(&folder).map_err(at(&folder))
    }

    /// Returns `path`, or the address of a new database if the engine has a server.
    fn target(
        &self,
        snapshot: &OpenSnapshot,
        source: usize,
        path: &Path,
        name: &str,
    ) -> Result<OsString, DrillError> {
        let Some(server) = self.server(&snapshot.manifest.sources[source]) else {
            return Ok(path.into());
        };
        let schema = schema_start(self.blocks, snapshot, source, self.progress)?;
        let (create, address) = server.create_database(name, &schema);
        Tool::of(self.scratch, create).run(self.progress)?;
        Ok(address.into())
    }

    pub(super) fn server(&self, source: &SourceMeta) -> Option<&dyn ScratchServer> {
        let found = self.servers.iter().find(|server| server.suits(source));
        found.map(|server| &*server.private)
    }
}

/// Returns false for an identity file that `age` cannot read, such as one with a byte order mark.
fn suits_age(file: &Path) -> bool {
    let bytes = Zeroizing::new(fs::read(file).unwrap_or_default());
    *protocol::text::decode_unless_binary(&bytes) == *bytes
}

impl StockKeys {
    /// Chooses the identity file with which `age` opens the capsule without a question. If there is none, writes the class identities
    /// to a file: `age` asks for passphrases only on a terminal.
    pub(super) fn choose(
        request: &Request<'_>,
        scratch: &Scratch,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
    ) -> Result<Self, DrillError> {
        let capsule = open::layout(blocks, &snapshot.root)?.capsule;
        let capsule = capsule
            .or_else(|| request.capsule.clone())
            .unwrap_or_default();
        let opens = |file: &&PathBuf| {
            let identities = || Identities::load(&[file], None, Arc::new(NoPrompt)).ok();
            let identities = (file.is_file() && suits_age(file))
                .then(identities)
                .flatten();
            identities.is_some_and(|identities| Capsule::open(identities.iter(), &capsule).is_ok())
        };
        let write = |name: &str, content: &[u8]| {
            let path = scratch.path(name);
            write_private(&path, content)
                .map_err(|error| at(&path)(std::io::Error::other(error)))?;
            Ok::<_, DrillError>(path)
        };
        if let Some(identity) = request.identity_files.iter().find(opens) {
            return Ok(Self {
                identity: identity.clone(),
                capsule: Some(write("capsule.age", &capsule)?),
            });
        }
        let lines: Vec<_> = snapshot
            .identities
            .iter()
            .map(|one| one.to_secret_string())
            .collect();
        let lines: Vec<&str> = lines.iter().map(ExposeSecret::expose_secret).collect();
        Ok(Self {
            identity: write(
                "class-identities",
                Zeroizing::new(lines.join("\n")).as_bytes(),
            )?,
            capsule: None,
        })
    }
}

/// Returns the name of a source if it is safe for a file and a database, and otherwise one with its position.
fn plain_name(name: &str, index: usize) -> String {
    let is_reserved =
        name.starts_with("template") || connectors::side_files().any(|end| name.ends_with(end));
    match is_safe_file(name) && name.len() <= NAME_LEN_MAX && !is_reserved {
        true => name.to_owned(),
        false => format!("_source{}", index + 1),
    }
}
