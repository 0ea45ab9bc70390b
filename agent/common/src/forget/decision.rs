//! The fate of each snapshot.

use cid::Cid;
use delivery::rules::Keep;
use serde::Serialize;
use snapshot::catalog::ListedSnapshot;

use crate::text::{SourceLabels, as_text, as_texts};

/// A snapshot, with the reasons to keep it. It is forgotten if there are none.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Decision {
    #[serde(serialize_with = "as_text")]
    pub cid: Cid,
    /// `None` for the root of an interrupted pull or of a log folder.
    pub created: Option<String>,
    pub sources: Vec<String>,
    /// Names of the sources, each with its location if the name is not unique.
    #[serde(skip)]
    pub labels: Vec<String>,
    pub tags: Vec<String>,
    /// True if a verification found damage.
    pub damaged: bool,
    pub lacks_data: bool,
    pub keep: bool,
    #[serde(serialize_with = "as_texts")]
    pub reasons: Vec<Keep>,
    pub shared: bool,
    pub pinned: bool,
    /// Places from which `--unpin` removes it.
    pub unpin_from: Vec<String>,
}

impl Decision {
    /// Creates a decision that knows nothing of shares and pins yet.
    pub(super) fn new(
        cid: Cid,
        listed: Option<&ListedSnapshot>,
        mut reasons: Vec<Keep>,
        labels: &SourceLabels,
    ) -> Self {
        let record = listed.map(|listed| &listed.record);
        let labels = record.map_or_else(Vec::new, |record| labels.of(record));
        let sources = record.map_or_else(Vec::new, |record| record.sources.clone());
        for reason in &mut reasons {
            if let Keep::NewestOfSource(name) = reason
                && let Some(place) = sources.iter().position(|own| own == name)
            {
                name.clone_from(&labels[place]);
            }
        }

        Self {
            cid,
            created: record.map(|record| record.created.clone()),
            sources,
            labels,
            tags: record.map_or_else(Vec::new, |record| record.tags.clone()),
            damaged: listed.is_some_and(|listed| listed.is_damaged),
            lacks_data: listed.is_some_and(ListedSnapshot::lacks_data),
            keep: !reasons.is_empty(),
            reasons,
            shared: false,
            pinned: false,
            unpin_from: Vec::new(),
        }
    }
}
