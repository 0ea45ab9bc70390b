//! Names the mirrors of a subscription, opens them, and says if they are behind.

use std::rc::Rc;

use cid::Cid;
use common::{
    Error, Session,
    copy::{self, StorageOptions},
    input::{KeyOptions, ipfs},
    place::peer_addresses,
    text::Printable,
};
use delivery::{
    TenantLog,
    format::mirror::SignedErasures,
    mirror::{Search, View},
    periods::{self, Horizon, time},
    subscription::Mirror,
};
use holders::copies::Address;
use network::fetch::GatewayUrl;
use snapshot::{clock::now_ms, home::Home, keys::Identities};

/// Parses the values of `--from`.
pub(crate) fn parse(
    session: &Session,
    values: &[String],
    storage: &StorageOptions,
) -> Result<Vec<Mirror>, Error> {
    let (roots, places) = ipfs::split(values)?;
    if roots.len() > 1 {
        return Err(Error::usage("pass only one ipfs://CID at a time"));
    }
    let root = roots.first().map(|root| format!("/ipfs/{root}"));
    places
        .iter()
        .map(|text| parse_one(session, text, root.clone(), storage))
        .collect()
}

/// Returns `None` if there is no key. The tenant's own bucket and its nodes need none.
pub(crate) fn identities(
    session: &Session,
    home: Option<&Home>,
    keys: &KeyOptions,
) -> Result<Option<Rc<Identities>>, Error> {
    session
        .has_key(keys)?
        .then(|| keys.load(home, &session.reporter).map(Rc::new))
        .transpose()
}

/// Finds the log of a subscription at a mirror, and remembers its folder.
pub(crate) fn open(
    session: &Session,
    home: &Home,
    origin: &str,
    mirror: &mut Mirror,
    identities: Option<Rc<Identities>>,
) -> Result<View, Error> {
    let search = Search {
        mirror,
        origin: Some(origin),
        home: Some(home),
        identities,
        environment: session.environment(),
        progress: &session.progress,
    };
    let view = search.run().map(|mut views| views.swap_remove(0));
    mirror.folder = view.as_ref().ok().and_then(|view| view.folder.clone());
    Ok(view?)
}

pub(crate) fn failed(mirror: &Mirror, error: Error) -> Error {
    error.within(format!(
        "cannot use the mirror {}",
        Printable(&mirror.to_string())
    ))
}

/// Size of the log and digest of the erasures in the head of a mirror.
#[derive(Clone, Copy)]
pub(crate) struct Reach {
    /// Number of entries in its copy of the log.
    size: u64,
    erasures: Option<Cid>,
}

impl Reach {
    pub(crate) fn of(view: &View) -> Self {
        Self {
            size: view.head.size(),
            erasures: view
                .head
                .erasures
                .as_ref()
                .map(SignedErasures::digest_unverified),
        }
    }
}

/// Describes how a mirror is behind. Receipts do not count, because they follow each round.
pub(crate) fn lag(mirror: &Mirror, reach: Reach, history: &TenantLog) -> Option<String> {
    let Reach { size, erasures } = reach;
    let mirror = Printable(&mirror.to_string()).to_string();
    let is_later = |(seq, _)| seq >= size;
    // A restored server logs the same list again.
    let is_other_list = |(seq, digest)| seq >= size && Some(digest) != erasures;
    let lacking = if let Some(first) = history.deliveries.iter().find(|one| one.seq >= size) {
        format!("the deliveries since {}", time(first.time_ms))
    } else if history.erasures.is_some_and(is_other_list) {
        "the newest erasures".to_owned()
    } else if history.left.is_some_and(is_later)
        || history.promises.iter().any(|one| one.seq >= size)
    {
        "the newest state of the promise".to_owned()
    } else {
        let due = periods::judge(history, Horizon::default())
            .open
            .iter()
            .map(|open| open.due)
            .min()?;
        return (due < time(now_ms())).then(|| {
            format!(
                "the mirror {mirror} may be behind: it lacks the delivery that was due at {due}"
            )
        });
    };
    Some(format!("the mirror {mirror} is behind: it lacks {lacking}"))
}

fn parse_one(
    session: &Session,
    text: &str,
    root: Option<String>,
    storage: &StorageOptions,
) -> Result<Mirror, Error> {
    if let Some(address) = peer_addresses(text).and_then(|all| all.into_iter().next()) {
        return Ok(Mirror {
            address: address.to_string(),
            root,
            ..Mirror::default()
        });
    }
    if text.starts_with("http://") || text.starts_with("https://") {
        return parse_gateway(text, root);
    }
    let (address, root) = match copy::parse_address(text) {
        Ok(address @ Address::Kubo(_)) => (address, root),
        Ok(address @ (Address::Directory(_) | Address::Bucket(_))) => (address, None),
        Err(error) if text.contains('/') => return Err(error),
        // The text may be a passphrase, so the error must not repeat it.
        _ => return Err(Error::usage("this is not the address of a mirror").with_hint("write /ip4/…/p2p/PEER, a path with a slash, s3://BUCKET/PREFIX, kubo:URL or https://GATEWAY/ipfs/CID")),
    };
    let options = storage.apply_to(StorageOptions::defaults(session, &address))?;
    Ok(Mirror {
        root,
        ..Mirror::of_holder(&address, options)
    })
}

fn parse_gateway(text: &str, root: Option<String>) -> Result<Mirror, Error> {
    let mut address = text
        .parse::<GatewayUrl>()
        .map_err(Error::usage)?
        .to_string();
    let root = if let Some(start) = address.rfind("/ipns/") {
        address.split_off(start)
    } else if let Some(start) = address.rfind("/ipfs/") {
        format!("/ipfs/{}", ipfs::root(&address.split_off(start))?)
    } else {
        root.ok_or_else(|| Error::usage("a gateway has no list of mirrors").with_hint("add /ipfs/CID or /ipns/NAME; `ipfs pin ls --name souverain-mirror` prints the CIDs at a Kubo node"))?
    };
    Ok(Mirror {
        address,
        root: Some(root),
        ..Mirror::default()
    })
}
