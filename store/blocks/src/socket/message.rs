//! Questions and answers between processes. Each message begins with its length in four bytes.

use std::{
    io::{self, Read, Write},
    time::Duration,
};

use crate::{
    index::{BlockTotals, ENTRY_OVERHEAD, Location, PAGE_SIZE, Page, Table},
    limits::{KEY_SIZE_MAX, VALUE_SIZE_MAX},
};

/// First byte of each question. Questions of other versions are refused.
const VERSION: u8 = 1;
/// Maximum size of a question in bytes.
pub(crate) const REQUEST_SIZE_MAX: usize = 4 + KEY_SIZE_MAX;
/// Maximum size of an answer in bytes: an almost full page to which the largest possible entry was added.
pub(crate) const RESPONSE_SIZE_MAX: usize =
    1 + 2 * PAGE_SIZE + ENTRY_OVERHEAD + KEY_SIZE_MAX + VALUE_SIZE_MAX;
/// Maximum length of an error message in bytes.
const FAILURE_SIZE_MAX: usize = 1 << 10;

/// Questions of a reader about the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// Location of the block with this multihash.
    Locate(Vec<u8>),
    /// Value of this key.
    Value(Table, Vec<u8>),
    /// Entries after this key, or the first ones.
    Page(Table, Option<Vec<u8>>),
    /// Blocks with their locations after this multihash, or the first ones.
    BlockPage(Option<Vec<u8>>),
    /// Number and size of all blocks.
    Blocks,
    /// Numbers and durable lengths of all packs.
    Packs,
    /// Request to pass on the lock at once.
    Lock,
    /// Request to pass on the lock when the process has finished its turn. The sender has already waited for this
    /// time.
    WaitForLock(Duration),
}

/// Answers of the process that has the store open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    Locate(Option<Location>),
    Value(Option<Vec<u8>>),
    Page(Page),
    Blocks(BlockTotals),
    /// The lock follows with the next byte.
    LockPassed,
    /// The process keeps the lock.
    LockKept,
    /// The process writes, and will pass on the lock.
    Queued,
    /// The index is damaged.
    Damaged(String),
    Failed(String),
}

impl Request {
    pub(crate) fn encode(&self) -> Vec<u8> {
        match self {
            Self::Locate(multihash) => [&[VERSION, b'l'], multihash.as_slice()].concat(),
            Self::Value(table, key) => [&[VERSION, b'v', *table as u8], key.as_slice()].concat(),
            Self::Page(table, None) => vec![VERSION, b'f', *table as u8],
            Self::Page(table, Some(key)) => {
                [&[VERSION, b'p', *table as u8], key.as_slice()].concat()
            }
            Self::BlockPage(None) => vec![VERSION, b'c'],
            Self::BlockPage(Some(multihash)) => [&[VERSION, b'd'], multihash.as_slice()].concat(),
            Self::Blocks => vec![VERSION, b'b'],
            Self::Packs => vec![VERSION, b'n'],
            Self::Lock => vec![VERSION, b'h'],
            Self::WaitForLock(waited) => {
                let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
                [&[VERSION, b'w'], waited_ms.to_be_bytes().as_slice()].concat()
            }
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.strip_prefix(&[VERSION])?;
        let in_table = |bytes: &[u8]| {
            let (table, key) = bytes.split_first()?;
            let key = (key.len() <= KEY_SIZE_MAX).then(|| key.to_vec())?;
            Some((Table::from_byte(*table)?, key))
        };
        match bytes.split_first()? {
            (b'l', multihash) => Some(Self::Locate(multihash.to_vec())),
            (b'v', rest) => in_table(rest).map(|(table, key)| Self::Value(table, key)),
            (b'f', [table]) => Some(Self::Page(Table::from_byte(*table)?, None)),
            (b'p', rest) => in_table(rest).map(|(table, key)| Self::Page(table, Some(key))),
            (b'c', []) => Some(Self::BlockPage(None)),
            (b'd', multihash) => Some(Self::BlockPage(Some(multihash.to_vec()))),
            (b'b', []) => Some(Self::Blocks),
            (b'n', []) => Some(Self::Packs),
            (b'h', []) => Some(Self::Lock),
            (b'w', waited_ms) => {
                let waited_ms = u64::from_be_bytes(waited_ms.try_into().ok()?);
                Some(Self::WaitForLock(Duration::from_millis(waited_ms)))
            }
            _ => None,
        }
    }
}

impl Response {
    pub(crate) fn encode(&self) -> Vec<u8> {
        match self {
            Self::Locate(None) | Self::Value(None) => vec![b'0'],
            Self::Locate(Some(location)) => [b"l".as_slice(), &location.to_bytes()].concat(),
            Self::Value(Some(value)) => [b"v".as_slice(), value].concat(),
            Self::Blocks(blocks) => [b"b".as_slice(), &blocks.to_bytes()].concat(),
            Self::Page(page) => {
                let mut bytes = vec![if page.has_more { b'p' } else { b'e' }];
                for (key, value) in &page.entries {
                    bytes.extend_from_slice(&(key.len() as u16).to_be_bytes());
                    bytes.extend_from_slice(&(value.len() as u32).to_be_bytes());
                    bytes.extend_from_slice(key);
                    bytes.extend_from_slice(value);
                }
                bytes
            }
            Self::LockPassed => vec![b'h'],
            Self::LockKept => vec![b'k'],
            Self::Queued => vec![b'w'],
            Self::Damaged(why) => failure(b'd', why),
            Self::Failed(why) => failure(b'!', why),
        }
    }

    /// Decodes the answer to a question. Returns `None` if it is malformed, or answers another question.
    pub(crate) fn decode(request: &Request, bytes: &[u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        match (kind, request) {
            (b'0', Request::Locate(_)) => Some(Self::Locate(None)),
            (b'0', Request::Value(..)) => Some(Self::Value(None)),
            (b'l', Request::Locate(_)) => Some(Self::Locate(Some(Location::from_bytes(rest)?))),
            (b'v', Request::Value(..)) if rest.len() <= VALUE_SIZE_MAX => {
                Some(Self::Value(Some(rest.to_vec())))
            }
            (b'b', Request::Blocks) => Some(Self::Blocks(BlockTotals::from_bytes(rest)?)),
            (b'p' | b'e', Request::Page(_, after) | Request::BlockPage(after)) => {
                let entries = entries(after.as_deref(), rest)?;
                let has_more = *kind == b'p';
                // Refuse an empty page that announces more entries, because a scan would never end.
                (!has_more || !entries.is_empty()).then_some(Self::Page(Page { entries, has_more }))
            }
            (b'e', Request::Packs) => {
                let (entries, has_more) = (entries(None, rest)?, false);
                Some(Self::Page(Page { entries, has_more }))
            }
            (b'h', Request::Lock | Request::WaitForLock(_)) if rest.is_empty() => {
                Some(Self::LockPassed)
            }
            (b'k', Request::Lock) if rest.is_empty() => Some(Self::LockKept),
            (b'w', Request::WaitForLock(_)) if rest.is_empty() => Some(Self::Queued),
            (b'd', _) => Some(Self::Damaged(str::from_utf8(rest).ok()?.to_owned())),
            (b'!', _) => Some(Self::Failed(String::from_utf8_lossy(rest).into_owned())),
            _ => None,
        }
    }
}

fn failure(kind: u8, why: &str) -> Vec<u8> {
    let text = why.as_bytes();
    [&[kind], &text[..text.len().min(FAILURE_SIZE_MAX)]].concat()
}

/// Decodes the entries of a page. Their keys must be in ascending order.
fn entries(after: Option<&[u8]>, mut bytes: &[u8]) -> Option<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut entries: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
    while !bytes.is_empty() {
        let (key_size, rest) = bytes.split_first_chunk::<2>()?;
        let (value_size, rest) = rest.split_first_chunk::<4>()?;
        let key_size = usize::from(u16::from_be_bytes(*key_size));
        let value_size = u32::from_be_bytes(*value_size) as usize;
        if key_size > KEY_SIZE_MAX || value_size > VALUE_SIZE_MAX {
            return None;
        }
        let (key, rest) = rest.split_at_checked(key_size)?;
        let (value, rest) = rest.split_at_checked(value_size)?;
        let before = entries.last().map(|(key, _)| key.as_slice()).or(after);
        if before.is_some_and(|before| before >= key) {
            return None;
        }
        entries.push((key.to_vec(), value.to_vec()));
        bytes = rest;
    }
    Some(entries)
}

pub(crate) fn send(to: &mut impl Write, body: &[u8]) -> io::Result<()> {
    let len = u32::try_from(body.len()).map_err(io::Error::other)?;
    let mut message = Vec::with_capacity(4 + body.len());
    message.extend_from_slice(&len.to_be_bytes());
    message.extend_from_slice(body);
    to.write_all(&message)
}

pub(crate) fn receive(from: &mut impl Read, size_max: usize) -> io::Result<Vec<u8>> {
    let mut len = [0; 4];
    from.read_exact(&mut len)?;
    let len = u32::from_be_bytes(len) as usize;
    if len > size_max {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("a message of {len} bytes is larger than the limit of {size_max}"),
        ));
    }
    let mut body = vec![0; len];
    from.read_exact(&mut body)?;
    Ok(body)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn page() -> Page {
        Page {
            entries: vec![
                (vec![], vec![1]),
                (vec![0], vec![]),
                (vec![1; KEY_SIZE_MAX], vec![2; 9]),
            ],
            has_more: true,
        }
    }

    #[test]
    fn requests_round_trip() {
        for request in [
            Request::Locate(vec![0x12, 0x20]),
            Request::Value(Table::Units, vec![]),
            Request::Value(Table::Config, vec![1; KEY_SIZE_MAX]),
            Request::Page(Table::Chunks, None),
            Request::Page(Table::Epochs, Some(vec![])),
            Request::BlockPage(None),
            Request::BlockPage(Some(vec![1; 34])),
            Request::Blocks,
            Request::Packs,
            Request::Lock,
            Request::WaitForLock(Duration::from_millis(7)),
        ] {
            let bytes = request.encode();
            assert!(bytes.len() <= REQUEST_SIZE_MAX);
            assert_eq!(Request::decode(&bytes), Some(request));
        }
    }

    #[test]
    fn responses_round_trip() {
        let location = Location {
            pack: 1,
            offset: 2,
            size: 3,
            codec: 0x55,
            checksum: Some(4),
            hour: 5,
        };
        let older = Location {
            checksum: None,
            hour: 0,
            ..location
        };
        let blocks = BlockTotals {
            count: 1,
            size_bytes: 2,
        };
        for (request, response) in [
            (Request::Locate(vec![]), Response::Locate(None)),
            (Request::Locate(vec![]), Response::Locate(Some(location))),
            (Request::Locate(vec![]), Response::Locate(Some(older))),
            (Request::Value(Table::Units, vec![]), Response::Value(None)),
            (
                Request::Value(Table::Units, vec![]),
                Response::Value(Some(vec![])),
            ),
            (Request::Page(Table::Units, None), Response::Page(page())),
            (
                Request::Page(Table::Units, None),
                Response::Page(Page::default()),
            ),
            (Request::Blocks, Response::Blocks(blocks)),
            (Request::Blocks, Response::Damaged("why".to_owned())),
            (Request::Blocks, Response::Failed("why".to_owned())),
            (Request::Lock, Response::LockPassed),
            (Request::Lock, Response::LockKept),
            (Request::WaitForLock(Duration::ZERO), Response::Queued),
            (Request::WaitForLock(Duration::ZERO), Response::LockPassed),
        ] {
            assert_eq!(
                Response::decode(&request, &response.encode()),
                Some(response.clone())
            );
        }
    }

    #[test]
    fn rejects_malformed_requests() {
        for bytes in [
            b"".as_slice(),
            b"\x01",
            b"\x02b",
            b"\x01b\x00",
            b"\x01hh",
            b"\x01w1234567",
            b"\x01v",
            b"\x01v\x09key",
            b"\x01f\x01key",
            b"\x01?",
        ] {
            assert_eq!(Request::decode(bytes), None, "{bytes:?}");
        }
        let long = [b"\x01v\x01".as_slice(), &[0; KEY_SIZE_MAX + 1]].concat();
        assert_eq!(Request::decode(&long), None);
    }

    #[test]
    fn rejects_malformed_responses() {
        let first = Request::Page(Table::Units, None);
        let behind = Request::Page(Table::Units, Some(b"b".to_vec()));
        for (request, bytes, why) in [
            (&Request::Blocks, b"".as_slice(), "empty"),
            (
                &Request::Blocks,
                b"0",
                "nothing, where there is always something",
            ),
            (&Request::Blocks, b"b123", "too short"),
            (&first, b"p", "promises more and does not get on"),
            (&first, b"e\0\x01\0\0\0\x02kv", "a value that is cut"),
            (
                &first,
                b"e\0\x01\0\0\0\x00b\0\x01\0\0\0\x00a",
                "keys descend",
            ),
            (&behind, b"e\0\x01\0\0\0\x00b", "a key that was had before"),
            (&first, b"v", "the response to another request"),
        ] {
            assert_eq!(Response::decode(request, bytes), None, "{why}");
        }
    }

    #[test]
    fn rejects_message_above_limit() {
        let mut message = Vec::new();
        send(&mut message, &[0; 10]).unwrap();
        assert_eq!(receive(&mut message.as_slice(), 10).unwrap(), [0; 10]);
        assert!(receive(&mut message.as_slice(), 9).is_err());
        assert!(receive(&mut &message[..13], 10).is_err());
    }

    proptest! {
        #[test]
        fn decoders_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            if let Some(request) = Request::decode(&bytes) {
                prop_assert_eq!(request.encode(), bytes.clone());
            }
            let request = Request::Page(Table::Units, None);
            if let Some(response) = Response::decode(&request, &bytes) && bytes[0] != b'!' {
                prop_assert_eq!(response.encode(), bytes);
            }
        }
    }
}
