//! Keeps the list of erasures of a home beside its copies in a directory or a bucket, or at a peer, so that no recovery forgets it.
//!
//! The first line of the file has the id of a node, a space, and its signature in hexadecimal. The list follows.

use std::io;

use data_encoding::HEXLOWER;
use holders::{
    copies::{
        Address, Caller, Copier, CopyError, Folder, Records, Settings, StorageError,
        state::can_hold,
    },
    holding::PeerHolder,
};
use persons::ErasureList;
use snapshot::home::Home;

use crate::{DeliveryError, format};

const FILE: &str = "erasures.signed";

/// Returns the signed list in the folder of a home.
pub fn read(folder: &Folder) -> Result<Option<Vec<u8>>, CopyError> {
    match folder.read(FILE, ErasureList::SIZE_MAX) {
        // A bucket can deny the request for a missing file.
        Err(CopyError::Storage(StorageError::Denied { .. })) => Ok(None),
        read => read,
    }
}

/// Returns a list with the node that has signed it. A recovered home has the copies of another node.
pub fn verify(signed: &[u8]) -> Result<(ErasureList, String), DeliveryError> {
    let verified = || {
        let (line, list) = str::from_utf8(signed).ok()?.split_once('\n')?;
        let (node, signature) = line.split_once(' ')?;
        let signature = HEXLOWER.decode(signature.as_bytes()).ok()?;
        let is_signed = format::has_signed(node, &message(list.as_bytes()), &signature);
        Some((
            ErasureList::parse(list.as_bytes()).filter(|_| is_signed)?,
            node.to_owned(),
        ))
    };
    verified().ok_or(DeliveryError::Invalid(
        "a list of erasures without its signature",
    ))
}

/// Returns true if a holder has copies, and lacks erasures of the home.
pub fn is_behind(home: &Home, holder: &Settings) -> Result<bool, DeliveryError> {
    if !takes_erasures(home, holder) {
        return Ok(false);
    }
    let records = Records::read(home.path(), &holder.name)?;
    if records.copies().all(|(_, copy)| copy.since.is_none()) {
        return Ok(false);
    }
    let own = hash_of_list(home)?;
    Ok(own.is_some() && own != records.erasures)
}

/// Records that a holder has the list of a new home, which got it from there.
pub fn note_recovered(home: &Home, holder: &Settings, list: &ErasureList) -> Result<(), CopyError> {
    Records::update(home.path(), &holder.name, |records| {
        records.erasures = Some(hash(list))
    })
}

/// Does the same as [`exchange`] for the agent, if the holder is behind.
pub fn catch_up(caller: Caller<'_>, holder: &Settings) -> Result<(), CopyError> {
    let send = || {
        if !is_behind(caller.home, holder)? {
            return Ok(());
        }
        exchange(caller, holder, &Copier::open(caller, holder, || ())?)
    };
    send().map_err(|error| match error {
        DeliveryError::Copy(error) => error,
        other => CopyError::Io {
            verb: "read",
            path: ErasureList::path(caller.home.path()),
            cause: io::Error::other(other),
        },
    })
}

/// Gives the home and a holder the erasures that only the other one has. The copier keeps other writers away.
pub fn exchange(
    caller: Caller<'_>,
    holder: &Settings,
    _: &Copier<'_>,
) -> Result<(), DeliveryError> {
    let home = caller.home;
    if !takes_erasures(home, holder) {
        return Ok(());
    }

    // The list can grow meanwhile, and then the holder is still behind.
    let mut sent = None;
    let mut update = |held: Option<Vec<u8>>, is_inherited: bool| {
        let (list, is_new) = merge(home, held.as_deref(), is_inherited)?;
        sent = (list.count() > 0).then(|| hash(&list));
        Ok::<_, DeliveryError>(is_new.then(|| sign(home, &list)))
    };
    let mut holder = holder.clone();
    // An erasure must not wait for the time of day.
    holder.options.limit = None;

    if let Address::Peer(peer) = holder.address {
        PeerHolder::new(caller, &holder, peer)?.update_erasures(|held| update(held, false))?;
    } else {
        let environment = holder.environment(home, caller.environment);
        let top = Folder::open(
            &holder.address,
            &holder.options,
            environment,
            caller.progress,
        )?;
        let folder = top.join(&holder.folder(home));
        if let Some(signed) = update(read(&folder)?, holder.options.folder.is_some())? {
            folder.put(FILE, signed)?;
        }
    }
    Ok(Records::update(home.path(), &holder.name, |records| {
        records.erasures = sent
    })?)
}

/// Returns false for the holders in IPFS, which keeps nothing that changes, and for the mirrors of a hosted home, which have their own way.
fn takes_erasures(home: &Home, holder: &Settings) -> bool {
    can_hold(&holder.address) && !tlog::hosted::is_hosted(home.path())
}

/// Adds the `held` list to that of the home. Returns the result, and true if the holder lacks it.
///
/// With `is_inherited`, the home continues the folder of other nodes, whose lists it must not overwrite.
fn merge(
    home: &Home,
    held: Option<&[u8]>,
    is_inherited: bool,
) -> Result<(ErasureList, bool), DeliveryError> {
    let held = held.and_then(|signed| verify(signed).ok());
    let mut all = ErasureList::of_home(home)?.unwrap_or_default();
    if let Some((list, signer)) = &held
        && (is_inherited || *signer == home.peer_id().to_string())
        && *list != all
    {
        all = list.clone().add_to(home)?;
    }

    let is_new = all.count() > 0 && held.is_none_or(|(list, _)| list != all);
    Ok((all, is_new))
}

fn sign(home: &Home, list: &ErasureList) -> Vec<u8> {
    let list = list.encode();
    let signature = format::sign(home.node_key(), &message(list.as_bytes()));
    format!("{} {}\n{list}", home.peer_id(), HEXLOWER.encode(&signature)).into_bytes()
}

fn hash_of_list(home: &Home) -> Result<Option<String>, DeliveryError> {
    let list = ErasureList::of_home(home)?.filter(|list| list.count() > 0);
    Ok(list.as_ref().map(hash))
}

fn hash(list: &ErasureList) -> String {
    blake3::hash(list.encode().as_bytes()).to_string()
}

fn message(list: &[u8]) -> Vec<u8> {
    [b"souverain/held-erasures/v1\n", list].concat()
}
