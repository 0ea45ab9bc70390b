//! Hints for errors of reading a JSON file or a folder of plain files.

use connectors::document::DocumentError;

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, LATER_VERSION, failed, unverified},
};

impl Explain for DocumentError {
    fn advice(&self) -> Advice {
        match self {
            Self::Io { cause, .. } => cause.advice(),
            Self::Malformed { .. } => failed(
                "nothing was changed; correct this line, or export again. `--input` takes only files that souverain wrote: \
                 export other tables as csv:FILE, jsonl:FILE or json:FILE",
            ),
            Self::Truncated { .. } => failed(
                "nothing was changed; the export or the copy of the file was interrupted, so repeat it",
            ),
            Self::Edited { .. } | Self::Changed { .. } => unverified(
                "nothing was changed; import the original, or pass `--accept-edits` if the edit is intended",
            ),
            Self::LaterVersion { .. } => failed(LATER_VERSION),
            Self::Folder { .. } => failed(
                "nothing was changed; import the snapshot itself, or restore it to a folder again",
            ),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            Self::Malformed { .. } | Self::Truncated { .. } | Self::Folder { .. } => {
                Some(ErrorCode::MalformedInput)
            }
            Self::LaterVersion { .. } => Some(ErrorCode::LaterVersion),
            _ => None,
        }
    }
}
