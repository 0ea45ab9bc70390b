//! Types of other crates and of internal modules that options, reports and the [`Observer`](crate::Observer) have.

pub use audit::RecordedAudit;
pub use holders::{copies::CopyRecord, pull::PullReport};
pub use jiff::{
    Span, Timestamp,
    civil::{Date, Time},
};
pub use network::{fetch::GatewayUrl, node::Multiaddr};
pub use owners::{map::DeclaredReference, subset::Filter, tenant::FilePattern};
pub use protocol::{
    dialect::Dialect,
    manifest::{Engine, Manifest},
    note::VerifierKey,
    paths::{PathEntry, PathKind},
    text::Encoding,
};
pub use secrecy::SecretString;
pub use snapshot::{
    catalog::{ListedSnapshot, SnapshotRecord},
    contents::FileVersion,
    diff::{RowDiff, StreamDiff},
    keys::Prompt,
    places::Country,
    progress::Progress,
    retention::{ClockDoubt, Reason},
};
pub use tables::{csv::Separator, pattern::TablePattern};
pub use uuid::Uuid;
pub use zeroize::Zeroizing;

#[doc(inline)]
pub use crate::{
    settings::{InvalidOption, Key as SettingKey, Kind as SettingKind},
    text::SourceLabels,
};
