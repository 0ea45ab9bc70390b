//! The causes of an error, as texts and as the chain behind `source()`.
//!
//! The chain consists of copies. An original can hold a password in its message or in a field that `Debug` prints.

use std::{error::Error, fmt, io, panic::AssertUnwindSafe, sync::Arc};

type Link = Box<dyn Error + Send + Sync>;

/// Causes without secrets, the outermost first.
#[derive(Clone, Default)]
pub(super) struct Causes {
    texts: Vec<String>,
    /// Links of the chain, one for each text. No link ever changes, so a panic cannot leave one half written.
    chain: Option<Arc<AssertUnwindSafe<Link>>>,
}

impl Causes {
    pub(super) fn texts(&self) -> &[String] {
        &self.texts
    }

    pub(super) fn first(&self) -> Option<&(dyn Error + 'static)> {
        Some(&*self.chain.as_ref()?.0)
    }

    pub(super) fn push_front(&mut self, text: String) {
        self.insert(0, text, None);
    }

    /// Adds the innermost cause. If it has an `original`, its copy is an `io::Error` of the same kind.
    pub(super) fn push_back(&mut self, text: String, original: Option<&io::Error>) {
        self.insert(self.texts.len(), text, original);
    }

    fn insert(&mut self, index: usize, text: String, original: Option<&io::Error>) {
        self.texts.insert(index, text);
        let links = std::iter::successors(self.first(), |&link| link.source());
        let mut originals: Vec<_> = links.map(|link| link.downcast_ref()).collect();
        originals.insert(index, original);
        let mut chain = None;
        for (text, original) in self.texts.iter().zip(originals).rev() {
            chain = Some(link(text.clone(), original, chain));
        }
        self.chain = chain.map(|first| Arc::new(AssertUnwindSafe(first)));
    }
}

impl fmt::Debug for Causes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.texts.fmt(f)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{text}")]
struct Cause {
    text: String,
    source: Option<Link>,
}

fn link(text: String, original: Option<&io::Error>, source: Option<Link>) -> Link {
    let cause = Cause { text, source };
    let Some(original) = original else {
        return Box::new(cause);
    };
    Box::new(match original.raw_os_error() {
        // An error with a number cannot have a source.
        Some(number) if cause.source.is_none() => io::Error::from_raw_os_error(number),
        _ => io::Error::new(original.kind(), cause),
    })
}
