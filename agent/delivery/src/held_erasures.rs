//! Keeps the list of erasures of a home beside its copies in a directory or a bucket, or at a peer, so that no recovery forgets it.
//!
//! The first line of the file has the id of a node, a space, and its signature in hexadecimal. The list follows.

use data_encoding::HEXLOWER;
use holders::{
    copies::{Address, Caller, CopyError, Folder, Settings, StorageError},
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

/// Gives the home and a holder the erasures that only the other one has. Does nothing for the holders in IPFS.
pub fn exchange(caller: Caller<'_>, holder: &Settings) -> Result<(), DeliveryError> {
    let home = caller.home;
    let mut holder = holder.clone();
    // An erasure must not wait for the time of day.
    holder.options.limit = None;

    match holder.address {
        Address::Peer(peer) => PeerHolder::new(caller, &holder, peer)?
            .update_erasures(|held| merge(home, held.as_deref(), false)),
        Address::Directory(_) | Address::Bucket(_) => {
            let environment = holder.environment(home, caller.environment);
            let top = Folder::open(
                &holder.address,
                &holder.options,
                environment,
                caller.progress,
            )?;
            let folder = top.join(&holder.folder(home));
            let is_inherited = holder.options.folder.is_some();
            if let Some(signed) = merge(home, read(&folder)?.as_deref(), is_inherited)? {
                folder.put(FILE, signed)?;
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Adds the `held` list to that of the home. Returns the signed result, unless the holder has it already.
///
/// With `is_inherited`, the home continues the folder of other nodes, whose lists it must not overwrite.
fn merge(
    home: &Home,
    held: Option<&[u8]>,
    is_inherited: bool,
) -> Result<Option<Vec<u8>>, DeliveryError> {
    let node = home.peer_id().to_string();
    let held = held.and_then(|signed| verify(signed).ok());
    let mut all = ErasureList::of_home(home)?.unwrap_or_default();
    if let Some((list, signer)) = &held
        && (*signer == node || is_inherited)
        && *list != all
    {
        all = list.clone().add_to(home)?;
    }
    if all.count() == 0 || held.is_some_and(|(list, _)| list == all) {
        return Ok(None);
    }

    let list = all.encode();
    let signature = format::sign(home.node_key(), &message(list.as_bytes()));
    let signed = format!("{node} {}\n{list}", HEXLOWER.encode(&signature));
    Ok(Some(signed.into_bytes()))
}

fn message(list: &[u8]) -> Vec<u8> {
    [b"souverain/held-erasures/v1\n", list].concat()
}
