//! The passes that a host gives to its children.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::keys::{Key, random};

/// Variable with the pass of a child. Other programs must not inherit it.
pub const CHILD_VARIABLE: &str = "SOUVERAIN_STATE_PASS";

#[derive(Clone, Deserialize, Serialize)]
pub(crate) struct Pass {
    pub(crate) root: PathBuf,
    /// The one home that the child may use.
    pub(crate) only: Option<PathBuf>,
    tag: [u8; 32],
}

#[derive(Clone)]
pub(crate) struct Admission(Arc<Key>);

impl Admission {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Key::new(random())))
    }

    pub(crate) fn variable(
        &self,
        root: &Path,
        only: Option<&Path>,
    ) -> io::Result<(String, String)> {
        let pass = Pass {
            root: root.to_owned(),
            only: only.map(Path::to_owned),
            tag: self.tag(only).into(),
        };
        Ok((CHILD_VARIABLE.to_owned(), serde_json::to_string(&pass)?))
    }

    pub(crate) fn accepts(&self, pass: &Pass) -> bool {
        self.tag(pass.only.as_deref()) == pass.tag
    }

    fn tag(&self, only: Option<&Path>) -> blake3::Hash {
        self.0.tag(
            "pass",
            only.map(|home| home.as_os_str().as_encoded_bytes())
                .as_slice(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_cannot_widen_its_pass() {
        let admission = Admission::new();
        let (_, text) = admission
            .variable(Path::new("/c"), Some(Path::new("/c/tenants/a")))
            .unwrap();
        let pass: Pass = serde_json::from_str(&text).unwrap();
        assert!(admission.accepts(&pass) && !Admission::new().accepts(&pass));
        for only in [None, Some("/c/tenants/b".into())] {
            assert!(!admission.accepts(&Pass {
                only,
                ..pass.clone()
            }));
        }
    }
}
