//! Connects to a mirror, and finds the logs that it has for the keys of a tenant.

use std::{collections::BTreeSet, rc::Rc};

use cid::Cid;
use holders::{
    attachments::{self, Directory},
    copies::{
        Address, CopyError, Environment, Folder, Options,
        packs::{Finder, PackReader},
    },
    holding::Guest,
    in_place::{NamedSource, Reader, Source},
};
use network::{
    fetch::GatewayUrl,
    node::Multiaddr,
    web::{self, Cause, LastProgress},
};
use protocol::{
    block::{BLOCK_SIZE_MAX, CODEC_DAG_PB, raw_cid, sha256},
    car,
    log::bundle::Bundle,
};
use snapshot::{home::Home, keys::Identities, progress::Progress};

use super::{
    remote::Remote,
    view::{Access, Files, View},
};
use crate::{
    DeliveryError, MirrorError,
    bucket::{LOG_FILE, LOG_START_LEN},
    format::{
        mirror::{
            ENCRYPTED_FOLDER, ENCRYPTED_HEAD, FILE_SIZE_MAX, HEAD_SIZE_MAX, Head, PLAIN_HEAD,
        },
        round::Part,
    },
    subscription::Mirror,
};

/// Maximum number of logs that one search returns.
const VIEWS_MAX: usize = 256;
const BAD_HEAD: MirrorError =
    MirrorError::Invalid("a head that is damaged, or from a later version");

pub struct Search<'a> {
    pub mirror: &'a Mirror,
    /// Origin of the wanted log, if it is known.
    pub origin: Option<&'a str>,
    pub home: Option<&'a Home>,
    pub identities: Option<Rc<Identities>>,
    pub environment: &'a Environment,
    pub progress: &'a Progress,
}

impl Search<'_> {
    /// Returns at least one log, the longest first.
    pub fn run(&self) -> Result<Vec<View>, DeliveryError> {
        let text = &self.mirror.address;
        if let Ok(peer) = text.parse::<Multiaddr>() {
            if self.mirror.root.is_none() {
                return self.at_node(peer);
            }
            return self.in_ipfs(Source::Guest(Box::new(Guest::new(&[peer], None)?)));
        }
        if let Ok(url) = text.parse::<GatewayUrl>() {
            return self
                .in_ipfs(Source::gateway(url).map_err(|error| MirrorError::unreachable(&*error))?);
        }
        match text.parse::<Address>().map_err(CopyError::from)? {
            Address::Kubo(endpoint) => {
                let (source, warning) =
                    Source::kubo(&endpoint, &self.options(), self.environment, self.progress)?;
                if let Some(warning) = warning {
                    tracing::warn!("{warning}");
                }
                self.in_ipfs(source)
            }
            address => self.in_storage(&address),
        }
    }

    fn at_node(&self, address: Multiaddr) -> Result<Vec<View>, DeliveryError> {
        let remote = Rc::new(Remote::connect(
            address,
            self.home,
            self.identities.as_deref(),
            self.progress.stop.clone(),
        )?);
        let origins = remote.origins()?;
        if origins.is_empty() {
            return Err(MirrorError::WrongKey.into());
        }
        self.gather(origins.iter().map(|origin| {
            let bytes = remote
                .read(origin, None, HEAD_SIZE_MAX)?
                .ok_or(MirrorError::NoLog)?;
            Ok(View {
                head: Head::parse(&bytes).ok_or(BAD_HEAD)?,
                folder: None,
                access: Access::Node(remote.clone()),
            })
        }))
    }

    fn in_ipfs(&self, source: Source) -> Result<Vec<View>, DeliveryError> {
        let reader = self.reader(source);
        let roots = match &self.mirror.root {
            Some(path) => vec![(
                self.resolve(path)
                    .map_err(|error| MirrorError::unreachable(&*error))?,
                String::new(),
            )],
            None => attachments::pinned(&reader, self.mirror.folder.as_deref())?,
        };
        self.gather(roots.into_iter().map(|(root, home)| {
            let directory = Directory::open(reader.blocks(&[]), root)
                .map_err(|error| MirrorError::unreachable(&error))?;
            let files = Files::Ipfs(directory.ok_or(MirrorError::NoLog)?);
            let (head, identities) = self.decrypt_head(&files)?;
            Ok(View {
                head,
                folder: Some(home),
                access: Access::Encrypted(files, reader.clone(), identities),
            })
        }))
    }

    /// Lets the gateway resolve a name. It can only choose among signed logs.
    fn resolve(&self, path: &str) -> Result<Cid, Cause> {
        if let Some(root) = path.strip_prefix("/ipfs/") {
            return Ok(root.parse()?);
        }
        let fetch = async {
            let request = web::client()
                .build()?
                .get(format!("{}?format=raw", self.mirror));
            let mut response = request.send().await?;
            if !response.status().is_success() {
                return Err(Cause::from(format!("status {}", response.status())));
            }
            let mut block = Vec::new();
            while block.len() <= BLOCK_SIZE_MAX
                && let Some(part) = response.chunk().await?
            {
                block.extend_from_slice(&part);
            }
            Ok(Cid::new_v1(CODEC_DAG_PB, *raw_cid(&sha256(&block)).hash()))
        };
        let began = LastProgress::default();
        web::runtime()?
            .block_on(web::wait_unless_stalled(&self.progress.stop, &began, fetch))
            .map_err(|_| "no answer")?
    }

    fn in_storage(&self, address: &Address) -> Result<Vec<View>, DeliveryError> {
        let top = Folder::open(address, &self.options(), self.environment, self.progress)?;
        let names = match &self.mirror.folder {
            Some(known) => BTreeSet::from([known.clone()]),
            // Without a listing, the address must name the folder of the tenant.
            None => top
                .list()?
                .map_or_else(|| BTreeSet::from([String::new()]), |files| folders(&files)),
        };
        self.gather(
            names
                .into_iter()
                .map(|name| self.in_folder(top.join(&name), name)),
        )
    }

    fn in_folder(&self, folder: Folder, name: String) -> Result<View, DeliveryError> {
        let finder = || -> Result<Finder, CopyError> {
            let address = format!("{}/{name}", self.mirror.address).parse()?;
            Finder::open(
                &address,
                &self.options(),
                self.environment,
                &self.progress.uncounted(),
            )
        };
        let reader = |finder| self.reader(Source::Packs(Box::new(PackReader::new(finder))));
        let (head, access) = if let Some(mut head) = plain_head(&folder)? {
            let mut finder = finder()?;
            if let Ok(roots) = finder.roots() {
                head.roots = roots;
            }
            (head, Access::Plain(folder, reader(finder)))
        } else {
            let files = Files::Folder(folder.join(ENCRYPTED_FOLDER));
            let (head, identities) = self.decrypt_head(&files)?;
            (
                head,
                Access::Encrypted(files, reader(finder()?), identities),
            )
        };
        Ok(View {
            head,
            folder: Some(name),
            access,
        })
    }

    fn decrypt_head(&self, files: &Files) -> Result<(Head, Rc<Identities>), DeliveryError> {
        let bytes = files
            .read(ENCRYPTED_HEAD, HEAD_SIZE_MAX)?
            .ok_or(MirrorError::NoLog)?;
        let identities = self.identities.clone().ok_or(MirrorError::WrongKey)?;
        let bytes = identities
            .decrypt(&bytes)
            .map_err(|_| MirrorError::WrongKey)?;
        Ok((Head::parse(&bytes).ok_or(BAD_HEAD)?, identities))
    }

    /// Ignores the failures of other tenants' folders, unless no log is found. Then returns the one that says most.
    fn gather(
        &self,
        found: impl Iterator<Item = Result<View, DeliveryError>>,
    ) -> Result<Vec<View>, DeliveryError> {
        let mut views = Vec::new();
        let mut has_other_log = false;
        let mut has_other_key = false;
        let mut failure = None;
        for view in found {
            match view {
                Ok(view) if self.origin.is_some_and(|origin| origin != view.origin()) => {
                    has_other_log = true
                }
                Ok(_) if views.len() == VIEWS_MAX => {
                    return Err(MirrorError::Invalid("too many logs").into());
                }
                Ok(view) => views.push(view),
                Err(DeliveryError::Mirror(MirrorError::NoLog)) => {}
                Err(DeliveryError::Mirror(MirrorError::WrongKey)) => has_other_key = true,
                Err(DeliveryError::Interrupted | DeliveryError::Copy(CopyError::Interrupted)) => {
                    return Err(DeliveryError::Interrupted);
                }
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        if views.is_empty() {
            let absence = if has_other_key && !has_other_log {
                MirrorError::WrongKey
            } else {
                MirrorError::NoLog
            };
            return Err(failure.unwrap_or(absence.into()));
        }
        views.sort_by_key(|view| std::cmp::Reverse(view.head.size()));
        Ok(views)
    }

    fn reader(&self, source: Source) -> Rc<Reader> {
        Rc::new(Reader::new(
            vec![NamedSource::new(self.mirror.address.clone(), source)],
            self.progress,
        ))
    }

    fn options(&self) -> Options {
        let Mirror {
            credentials,
            endpoint,
            region,
            profile,
            ..
        } = self.mirror.clone();
        Options {
            credentials,
            endpoint,
            region,
            profile,
            ..Options::default()
        }
    }
}

/// Returns the folders that have a head or a bundle.
fn folders(files: &BTreeSet<String>) -> BTreeSet<String> {
    let encrypted = format!("{ENCRYPTED_FOLDER}/{ENCRYPTED_HEAD}");
    let starts = files.iter().filter_map(|file| {
        [PLAIN_HEAD, LOG_FILE, &encrypted]
            .iter()
            .find_map(|end| file.strip_suffix(end))
    });
    starts
        .filter(|start| start.is_empty() || start.ends_with('/'))
        .map(|start| start.trim_end_matches('/').to_owned())
        .collect()
}

/// Reads the head of a tenant's own bucket. The bundle is newer after a killed round, and earlier releases wrote nothing else.
fn plain_head(folder: &Folder) -> Result<Option<Head>, DeliveryError> {
    let stored = folder.read(PLAIN_HEAD, HEAD_SIZE_MAX)?;
    let start = folder.read(LOG_FILE, LOG_START_LEN)?;
    if stored.is_none() && start.is_none() {
        return Ok(None);
    }
    let mut head = stored.and_then(|bytes| Head::parse(&bytes));
    if start.and_then(|start| tlog::claimed_log_size(&start)) > head.as_ref().map(Head::size)
        && let Some(bytes) = folder.read(LOG_FILE, FILE_SIZE_MAX)?
        && let Ok(bundle) = tlog::read_excerpt(&bytes[..])
        && !bundle.entries.is_empty()
    {
        head.get_or_insert_default().log = Part {
            origin: bundle.origin().to_owned(),
            checkpoint: bundle_checkpoint(&bytes)
                .unwrap_or_default()
                .into_bytes()
                .into(),
            first: bundle.first,
            entries: bundle.entries.into_iter().map(Into::into).collect(),
            ..Part::default()
        };
    }
    Ok(Some(head.ok_or(BAD_HEAD)?))
}

fn bundle_checkpoint(file: &[u8]) -> Option<String> {
    let root = car::Reader::new(file).ok()?.next_block().ok()??;
    Some(Bundle::parse(root.bytes()).ok()?.checkpoint)
}
