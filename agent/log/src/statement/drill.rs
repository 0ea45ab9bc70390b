//! Signed statement about a drill. It contains names of sources, streams and holders, but no data.

use std::{fmt, time::Duration};

use jiff::Timestamp;
use libp2p_identity::Keypair;
use protocol::{migration::MigrationError, note::UnverifiedNote};
use serde::{Deserialize, Serialize};

use super::migration::{StatementError, sign_text, verifier};

/// First line of a statement of this version.
pub const HEADER: &str = "souverain drill 1";
/// Longest transition to another provider that Article 25 of the Data Act allows.
const TRANSITION_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Facts about a drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Drill {
    /// Root CID of the snapshot.
    pub root: String,
    /// Peer id of the node that signs. Without a home, its key is used only once.
    pub signer: String,
    /// RFC 3339 in UTC, like the other times.
    pub began: String,
    pub ended: String,
    /// Start of the export, or `None` if the snapshot could not be decrypted.
    pub created: Option<String>,
    /// Tags of the snapshot.
    pub tags: Vec<String>,
    pub restriction: Restriction,
    /// Blocked providers, as the user named them.
    pub blocked: Vec<String>,
    /// Everything but blocks that the drill took from the home.
    pub from_home: Vec<HomePart>,
    /// Holders that the drill asked for blocks.
    pub holders: Vec<HolderShare>,
    /// Addresses that the drill tried to connect to, without logins.
    pub connections: Vec<String>,
    /// Phases in the order in which they ran. A phase is left out if it is not needed, or if one that it needs has failed.
    pub phases: Vec<PhaseResult>,
    /// True if `age` decrypted the capsule, and false if `recover.sh` got the class identities from this program.
    pub age_opened_capsule: bool,
    pub sources: Vec<SourceResult>,
    pub completeness: Completeness,
    pub rows_erased_again: u64,
    /// Results of the owner's checks, true for each that passed: first the queries, then the commands.
    pub checks: Vec<bool>,
    /// Size of all streams.
    pub bytes: u64,
    /// Size of the newest snapshots of all sources of the home, and at least `bytes`.
    pub full_bytes: u64,
}

/// Means that kept the restores away from the network. It is [`Restriction::Program`] if no restore began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Restriction {
    /// Each restore and check that began ran in a network namespace without interfaces.
    Namespace,
    /// All other programs ran in such a namespace, but not this one.
    ToolsNamespace,
    /// This program connected only to holders that are not blocked. Other programs were not restricted.
    #[default]
    Program,
}

/// Part of a home that would be lost with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HomePart {
    Identity,
    Capsule,
    NodeKey,
}

/// Bytes that one holder delivered, with their declared price.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HolderShare {
    /// `home`, a peer id, the URL of a gateway, or a path.
    pub holder: String,
    pub bytes: u64,
    /// Name of its place in `places.toml`.
    pub place: Option<String>,
    /// Decimal number: the price of 10^9 bytes.
    pub price_per_gb: Option<String>,
    pub currency: Option<String>,
    /// Decimal number: the price of `bytes`.
    pub cost: Option<String>,
}

/// Step of a drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    Fetch,
    /// Decrypts the capsule and the manifest.
    Decrypt,
    /// Finds the rows of erased persons.
    Erase,
    /// Starts a PostgreSQL server.
    Prepare,
    Restore,
    /// Compares the restored data with the manifest.
    Compare,
    /// Restores with `recover.sh` and stock tools.
    Recover,
    CompareRecovered,
    CompareLive,
    Check,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PhaseResult {
    pub phase: Phase,
    pub ok: bool,
    pub time_ms: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceResult {
    pub name: String,
    pub engine: String,
    /// Result of this program's restore, or `None` if there is none.
    pub restored: Option<Comparison>,
    /// Result of `recover.sh`.
    pub recovered: Option<Comparison>,
    /// Differences from the live source, or `None` if it was not compared.
    pub live: Option<Drift>,
}

/// Numbers of streams by the result of their comparison with the manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    pub equal: u64,
    /// Schemas that the database prints differently, partitions that swapped rows, and trees with other owners or attributes.
    pub similar: u64,
    pub different: u64,
}

/// Numbers of rows or files that differ between a snapshot and its live source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Drift {
    pub changed: u64,
    pub only_snapshot: u64,
    pub only_live: u64,
}

/// Share of the sources that the drill got back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Completeness {
    /// Number of tables, files and directories in the snapshot.
    pub objects: u64,
    /// Number of them in the streams that this program restored correctly.
    pub restored: u64,
    /// Number of tables, files and directories that the export left out or could not read completely, with a warning.
    pub left_out: u64,
    /// Number of its other warnings, such as those about owners and privileges.
    pub warnings: u64,
    /// Number of rules by which the user left out data on purpose.
    pub rules: u64,
}

impl Drill {
    /// Returns true if both restores equal the manifest, and all checks passed.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.is_ok(Phase::Compare) && self.recover_sh_worked() && self.failed_phases().count() == 0
    }

    #[must_use]
    pub fn recover_sh_worked(&self) -> bool {
        self.is_ok(Phase::CompareRecovered)
    }

    pub fn failed_phases(&self) -> impl Iterator<Item = Phase> {
        let failed = self.phases.iter().filter(|result| !result.ok);
        failed.map(|result| result.phase)
    }

    /// Returns the time of the phases that a real recovery needs too.
    #[must_use]
    pub fn recovery_time(&self) -> Duration {
        let needed = [Phase::Fetch, Phase::Decrypt, Phase::Erase, Phase::Restore];
        let phases = self.phases.iter();
        let phases = phases.filter(|result| needed.contains(&result.phase));
        Duration::from_millis(phases.fold(0, |sum, result| result.time_ms.saturating_add(sum)))
    }

    /// Returns the age of the snapshot at the start of the drill.
    #[must_use]
    pub fn data_age(&self) -> Option<Duration> {
        let created: Timestamp = self.created.as_ref()?.parse().ok()?;
        let began: Timestamp = self.began.parse().ok()?;
        Some(began.duration_since(created).try_into().unwrap_or_default())
    }

    /// Returns the time to recover [`Drill::full_bytes`] at the measured rate, or `None` if the restore failed.
    #[must_use]
    pub fn full_recovery_time(&self) -> Option<Duration> {
        let (bytes, full) = (self.bytes.max(1), self.full_bytes.max(1));
        let time_ms = self.recovery_time().as_millis() * u128::from(full) / u128::from(bytes);
        let time = Duration::from_millis(time_ms.try_into().unwrap_or(u64::MAX));
        self.is_ok(Phase::Compare).then_some(time)
    }

    /// Returns `None` if the restore failed.
    #[must_use]
    pub fn fits_30_days(&self) -> Option<bool> {
        self.full_recovery_time().map(|time| time <= TRANSITION_MAX)
    }

    /// Returns true if no other holder than the home was asked. The drill then says nothing about a loss of the home.
    #[must_use]
    pub fn is_only_from_home(&self) -> bool {
        matches!(&self.holders[..], [only] if only.holder == snapshot::places::HOME)
    }

    /// Encodes the statement without a signature.
    #[must_use]
    pub fn encode(&self) -> String {
        let json = serde_json::to_string_pretty(self).expect("plain structures serialize");
        let mut text = format!("{HEADER}\n");
        for c in json.chars() {
            // A signed note has no control characters, and JSON escapes only some of them.
            match c.is_control() && c != '\n' {
                true => text.push_str(&format!("\\u{:04x}", u32::from(c))),
                false => text.push(c),
            }
        }
        text + "\n"
    }

    /// Parses a statement. Refuses texts that [`Drill::encode`] would not write.
    pub fn parse(text: &str) -> Result<Self, MigrationError> {
        let malformed = |line| MigrationError { line };
        let json = text.strip_prefix(HEADER).ok_or(malformed(1))?;
        let drill: Self = serde_json::from_str(json).map_err(|error| malformed(error.line()))?;
        let again = drill.encode();
        if again == text {
            return Ok(drill);
        }
        let same = again.split('\n').zip(text.split('\n'));
        Err(malformed(same.take_while(|(a, b)| a == b).count() + 1))
    }

    /// Sets [`Drill::signer`], and returns the statement as a signed note. Without the key of a node, signs with a new one.
    pub fn sign(&mut self, key: Option<&Keypair>) -> Result<String, StatementError> {
        let key = key.cloned().unwrap_or_else(Keypair::generate_ed25519);
        self.signer = key.public().to_peer_id().to_string();
        sign_text(&self.encode(), &key)
    }

    /// Parses a signed statement, and verifies it with the key of the node that it names as the signer.
    pub fn verify(note: &[u8]) -> Result<Self, StatementError> {
        let note = UnverifiedNote::parse(note)?;
        let drill = Self::parse(note.text_unverified())?;
        note.verify(&verifier(&drill.signer)?)?;
        Ok(drill)
    }

    fn is_ok(&self, phase: Phase) -> bool {
        let mut phases = self.phases.iter();
        phases.any(|result| result.phase == phase && result.ok)
    }
}

impl Completeness {
    /// Returns the restored share of all objects, including those that were left out with a warning.
    #[must_use]
    pub fn percent(&self) -> f64 {
        match self.objects.saturating_add(self.left_out) {
            0 => 0.0,
            all => 100.0 * self.restored as f64 / all as f64,
        }
    }

    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.restored > 0 && self.restored == self.objects && self.left_out == 0
    }
}

impl Drift {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Phase {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Fetch => "fetch",
            Self::Decrypt => "decrypt",
            Self::Erase => "erase",
            Self::Prepare => "prepare",
            Self::Restore => "restore",
            Self::Compare => "compare",
            Self::Recover => "recover",
            Self::CompareRecovered => "compare-recovered",
            Self::CompareLive => "compare-live",
            Self::Check => "check",
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Restriction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Namespace => "each restore that began ran in a network namespace",
            Self::ToolsNamespace => "all other programs ran in a network namespace",
            Self::Program => "only this program restricted its connections",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> Drill {
        let phases = [
            Phase::Fetch,
            Phase::Restore,
            Phase::Compare,
            Phase::CompareRecovered,
        ];
        let result = |phase| PhaseResult {
            phase,
            ok: true,
            time_ms: 500,
        };
        Drill {
            began: "2026-01-02T03:04:05Z".into(),
            created: Some("2026-01-02T03:00:00Z".into()),
            blocked: vec!["a\n\u{7f}\u{85}é".into()],
            phases: phases.map(result).into(),
            bytes: 1000,
            full_bytes: 1000 * TRANSITION_MAX.as_secs(),
            ..Drill::default()
        }
    }

    #[test]
    fn refuses_changed_statements_and_other_encodings() {
        let key = Keypair::generate_ed25519();
        let mut drill = example();
        let note = drill.sign(Some(&key)).expect("signs");
        assert_eq!(Drill::verify(note.as_bytes()).expect("holds"), drill);
        assert!(Drill::verify(note.replace(": 500", ": 400").as_bytes()).is_err());
        let forged = sign_text(&drill.encode(), &Keypair::generate_ed25519()).expect("signs");
        assert!(Drill::verify(forged.as_bytes()).is_err());
        let text = drill.encode();
        for bad in [
            String::new(),
            text.trim_end().to_owned(),
            text.replace("drill 1", "drill 2"),
            text.replace("drill 1\n", "drill 1\n\n"),
            text.replace(": 500", ":500"),
            text.replace("\"tags\"", "\"new\": 1,\n  \"tags\""),
        ] {
            assert!(Drill::parse(&bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn extrapolates_the_measured_rate_to_30_days() {
        let mut drill = example();
        assert!(drill.passed());
        assert_eq!(drill.data_age(), Some(Duration::from_secs(245)));
        assert_eq!(drill.recovery_time(), Duration::from_secs(1));
        assert_eq!(drill.fits_30_days(), Some(true));
        drill.full_bytes += 1000;
        assert_eq!(drill.fits_30_days(), Some(false));
        drill.phases[2].ok = false;
        assert_eq!((drill.passed(), drill.fits_30_days()), (false, None));
    }
}
