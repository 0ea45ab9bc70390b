//! `ipfs://CID`, which names data, but no place that has it.

use cid::Cid;
use network::fetch::GatewayUrl;

use super::SnapshotRef;
use crate::Error;

/// Variable with the gateway that the user has chosen, as for curl and other programs (IPIP-280).
const GATEWAY_VARIABLE: &str = "IPFS_GATEWAY";

/// Separates the values of `--from` into the CIDs of `ipfs://CID`, and places. Adds the user's gateway if the CIDs have no place.
pub fn split(values: &[String]) -> Result<(Vec<Cid>, Vec<String>), Error> {
    let (urls, mut places): (Vec<_>, Vec<_>) = values
        .iter()
        .cloned()
        .partition(|text| text.starts_with("ipfs://"));
    let roots = urls
        .iter()
        .map(|url| root(url))
        .collect::<Result<Vec<_>, _>>()?;
    if places.is_empty() && !roots.is_empty() {
        // A public gateway would learn the CID, so none is a default.
        let gateway = gateway()?.ok_or_else(|| {
            Error::usage("ipfs://CID needs a place that has it")
                .with_hint("add `--from` with a peer, a gateway or kubo:URL, or set IPFS_GATEWAY")
        })?;
        places.push(gateway.to_string());
    }
    Ok((roots, places))
}

/// Parses `ipfs://CID` or `/ipfs/CID`.
pub fn root(text: &str) -> Result<Cid, Error> {
    match text.parse() {
        Ok(SnapshotRef::Cid(root)) => Ok(root),
        _ => Err(Error::usage("the IPFS address has no valid CID")
            .with_hint("pass the whole CID, without a path")),
    }
}

pub(crate) fn gateway() -> Result<Option<GatewayUrl>, Error> {
    let text = std::env::var(GATEWAY_VARIABLE)
        .ok()
        .filter(|text| !text.is_empty());
    text.map(|text| text.parse())
        .transpose()
        .map_err(|error| Error::usage(format!("cannot use {GATEWAY_VARIABLE}: {error}")))
}
