//! Reads and writes length-prefixed Bitswap messages on a stream. The length is a varint.

use std::{
    io,
    sync::atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use libp2p::futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use super::memory::{PeerMemory, Reserved};
use crate::node::{
    limits::{MEMORY_TIMEOUT, STREAM_IDLE_TIMEOUT},
    transfer::{ByteCounter, STEP_SIZE, fail_if_slow, read_exact, write_all},
};
use protocol::bitswap::{
    limits::MESSAGE_SIZE_MAX,
    message::{MessageError, VerifiedMessage, WireMessage},
};

/// Maximum size of a length prefix in bytes. Longer ones exceed every limit.
const LENGTH_SIZE_MAX: usize = 4;
/// Maximum initial size of a message buffer in bytes: a block of Souverain with its overhead.
const INITIAL_BUFFER_SIZE_MAX: usize = (1 << 20) + STEP_SIZE;
/// Maximum size in bytes of messages that are decoded and hashed on the async thread.
const SMALL_MESSAGE_SIZE_MAX: usize = 16 << 10;

/// Transfer statistics for the handler of a connection, which does not see the bytes.
#[derive(Debug, Default)]
pub(super) struct Activity {
    /// Number of messages that are being read.
    pub(super) reading: AtomicUsize,
    /// Bytes of received messages.
    pub(super) received: ByteCounter,
    /// Bytes of messages that the transport has taken.
    pub(super) sent: ByteCounter,
}

/// Result of reading from a stream.
#[derive(Debug)]
pub(super) enum Received {
    Message(VerifiedMessage),
    Malformed(MessageError),
    /// The stream ended, failed, or timed out.
    Ended,
}

pub(super) async fn next_message(
    stream: &mut (impl AsyncRead + Unpin),
    activity: &Activity,
    memory: &PeerMemory,
) -> Received {
    let Ok(Ok(Some(size))) = timeout(STREAM_IDLE_TIMEOUT, length(stream)).await else {
        return Received::Ended;
    };
    if size > MESSAGE_SIZE_MAX {
        return Received::Malformed(MessageError::TooLarge { size });
    }
    activity.reading.fetch_add(1, Ordering::Relaxed);
    let read = body(stream, size, activity, memory).await;
    activity.reading.fetch_sub(1, Ordering::Relaxed);
    let (bytes, reserved) = match read {
        Ok(read) => read,
        Err(error) => {
            tracing::debug!(size, %error, "cannot receive a message");
            return Received::Ended;
        }
    };
    let verify = move || WireMessage::decode(bytes).and_then(WireMessage::verify);
    let verified = if size <= SMALL_MESSAGE_SIZE_MAX {
        verify()
    } else {
        match tokio::task::spawn_blocking(verify).await {
            Ok(verified) => verified,
            Err(_) => return Received::Ended,
        }
    };
    drop(reserved);
    match verified {
        Ok(message) => Received::Message(message),
        Err(error) => Received::Malformed(error),
    }
}

/// Reads the length of the next message. Returns `None` at the end of the stream.
async fn length(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<usize>> {
    let mut value = 0;
    for place in 0..LENGTH_SIZE_MAX {
        let mut byte = [0];
        if stream.read(&mut byte).await? == 0 {
            return match place {
                0 => Ok(None),
                _ => Err(io::ErrorKind::UnexpectedEof.into()),
            };
        }
        value |= usize::from(byte[0] & 0x7f) << (7 * place);
        if byte[0] & 0x80 == 0 {
            return Ok(Some(value));
        }
    }
    Ok(Some(usize::MAX))
}

/// Reads a message. Reserves the memory for all of it before reading the first byte.
async fn body(
    stream: &mut (impl AsyncRead + Unpin),
    size: usize,
    activity: &Activity,
    memory: &PeerMemory,
) -> io::Result<(Bytes, Reserved)> {
    let reserved = memory.reserve(size, MEMORY_TIMEOUT).await;
    let reserved = reserved.ok_or(io::ErrorKind::OutOfMemory)?;
    let buffers = memory.buffers();
    let mut bytes = buffers.take(size.min(INITIAL_BUFFER_SIZE_MAX));
    let fill = async {
        let mut filled = 0;
        while filled < size {
            // Grow the buffer as bytes arrive: a peer that only announces a message must not cause memory
            // use.
            let room = (filled + STEP_SIZE).min(size);
            if bytes.len() < room {
                bytes.resize(room, 0);
            }
            read_exact(stream, &mut bytes[filled..room], &activity.received).await?;
            filled = room;
        }
        Ok(())
    };
    fail_if_slow(&activity.received, fill).await?;
    bytes.truncate(size);
    Ok((buffers.lend(bytes), reserved))
}

/// Writes a message. Returns when the transport has taken all bytes.
pub(super) async fn write_message(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &WireMessage,
    activity: &Activity,
) -> io::Result<()> {
    let parts = message.encode();
    let size: usize = parts.iter().map(Bytes::len).sum();
    let mut buffer = unsigned_varint::encode::usize_buffer();
    let length = unsigned_varint::encode::usize(size, &mut buffer);
    let write = async {
        write_all(stream, length, &activity.sent).await?;
        for part in &parts {
            write_all(stream, part, &activity.sent).await?;
        }
        stream.flush().await
    };
    fail_if_slow(&activity.sent, write).await
}

#[cfg(test)]
mod tests {
    use libp2p::futures::io::Cursor;

    use super::{super::memory::Memory, *};
    use protocol::bitswap::message::Payload;

    fn message(blocks: usize) -> WireMessage {
        let block = |n: usize| {
            let bytes = Bytes::from(vec![n as u8; 100_000]);
            let cid = protocol::block::raw_cid(&protocol::block::sha256(&bytes));
            Payload::new(&cid, bytes)
        };
        WireMessage {
            blocks: (0..blocks).map(block).collect(),
            ..WireMessage::default()
        }
    }

    fn read_all(bytes: Vec<u8>) -> Vec<Received> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime.expect("a runtime").block_on(async {
            let (mut stream, memory) = (Cursor::new(bytes), PeerMemory::new(Memory::default()));
            let activity = Activity::default();
            let mut all = Vec::new();
            loop {
                let received = next_message(&mut stream, &activity, &memory).await;
                let last = !matches!(received, Received::Message(_));
                all.push(received);
                if last {
                    assert!(memory.is_unused(), "memory is given back");
                    assert_eq!(activity.reading.load(Ordering::Relaxed), 0);
                    return all;
                }
            }
        })
    }

    fn written(messages: &[WireMessage]) -> Vec<u8> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime.expect("a runtime").block_on(async {
            let mut stream = Cursor::new(Vec::new());
            for message in messages {
                let activity = Activity::default();
                let done = write_message(&mut stream, message, &activity).await;
                done.expect("memory takes everything");
            }
            stream.into_inner()
        })
    }

    #[test]
    fn delivers_messages_in_order() {
        let received = read_all(written(&[message(0), message(3), message(1)]));
        let blocks: Vec<Option<usize>> = received
            .iter()
            .map(|received| match received {
                Received::Message(message) => Some(message.blocks.len()),
                _ => None,
            })
            .collect();
        assert_eq!(blocks, [Some(0), Some(3), Some(1), None]);
        assert!(matches!(received.last(), Some(Received::Ended)));
    }

    #[test]
    fn reports_truncated_and_malformed_messages() {
        let whole = written(&[message(2)]);
        for end in [1, 3, 50_000, whole.len() - 1] {
            let received = read_all(whole[..end].to_vec());
            assert!(matches!(received[..], [Received::Ended]), "{end}");
        }
        for (bytes, why) in [
            (b"\xff\xff\xff\xff\x7f".to_vec(), "larger than any message"),
            (b"\x81\x80\x80\x02".to_vec(), "a byte larger than a message"),
            (b"\x02\xff\xff".to_vec(), "no message"),
        ] {
            let received = read_all(bytes);
            assert!(matches!(received[..], [Received::Malformed(_)]), "{why}");
        }
    }
}
