//! Carries the signed list of erasures of an owner to its holder and back, in parts. Neither side interprets it here.

use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom, Write},
};

use network::control::hold::{Answer, Blob, ERASURES_SIZE_MAX, Refusal, Request};
use snapshot::disk::durable_file;

use super::{Account, PeerError};
use crate::holder::{CopyError, settings::lock_directory};

const FILE: &str = "erasures.signed";
/// File with the parts that have arrived.
const ARRIVING: &str = "erasures.part";
/// Sizes in bytes of the parts that fit into a request and into an answer, in Base64.
const REQUEST_PART_LEN: usize = 32 << 10;
const ANSWER_PART_LEN: u64 = 1 << 20;

type Ask<'a> = &'a dyn Fn(&Request) -> Result<Answer, CopyError>;

pub(super) fn send(ask: Ask<'_>, list: &[u8]) -> Result<(), CopyError> {
    let mut offset = 0;
    for part in list.chunks(REQUEST_PART_LEN) {
        let end = offset + part.len() as u64;
        let request = Request::KeepErasures {
            offset,
            part: Blob(part.to_vec()),
            is_last: end == list.len() as u64,
        };
        if ask(&request)? != Answer::Done {
            return Err(PeerError::Unexpected.into());
        }
        offset = end;
    }
    Ok(())
}

/// Returns `None` if the holder has no list.
pub(super) fn fetch(ask: Ask<'_>, account: Option<&str>) -> Result<Option<Vec<u8>>, CopyError> {
    let mut list = Vec::new();
    while list.len() as u64 <= ERASURES_SIZE_MAX {
        let request = Request::Erasures {
            account: account.map(str::to_owned),
            offset: list.len() as u64,
        };
        let Answer::Part(Blob(part)) = ask(&request)? else {
            break;
        };

        list.extend_from_slice(&part);
        if (part.len() as u64) < ANSWER_PART_LEN {
            return Ok((!list.is_empty()).then_some(list));
        }
    }
    Err(PeerError::Unexpected.into())
}

impl Account {
    /// Answers [`Request::KeepErasures`]. The last part is durable on return.
    pub(super) fn keep_erasures(
        &self,
        offset: u64,
        part: &[u8],
        is_last: bool,
    ) -> Result<Answer, CopyError> {
        let quota = self.terms.quota.min(ERASURES_SIZE_MAX);
        if offset.saturating_add(part.len() as u64) > quota {
            return Err(Refusal::OverQuota { quota }.into());
        }

        let _lock = lock_directory(&self.directory)?;
        let arriving = self.directory.join(ARRIVING);
        let write = || {
            let mut file = File::options()
                .create(true)
                .write(true)
                .truncate(false)
                .open(&arriving)?;
            if file.metadata()?.len() < offset {
                return Ok(Answer::Refused(Refusal::Malformed));
            }

            // A repeated request replaces its earlier part.
            file.set_len(offset)?;
            file.seek(SeekFrom::End(0))?;
            file.write_all(part)?;
            if is_last {
                durable_file::replace(&self.directory.join(FILE), &fs::read(&arriving)?)?;
            }
            Ok(Answer::Done)
        };
        write().map_err(CopyError::io("write", &arriving))
    }

    /// Answers [`Request::Erasures`].
    pub(super) fn erasures(&self, offset: u64) -> Result<Answer, CopyError> {
        let path = self.directory.join(FILE);
        let mut part = Vec::new();
        let read = File::open(&path).and_then(|mut file| {
            file.seek(SeekFrom::Start(offset))?;
            file.take(ANSWER_PART_LEN).read_to_end(&mut part)
        });
        match read {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(CopyError::io("read", &path)(error))
            }
            _ => Ok(Answer::Part(Blob(part))),
        }
    }
}
