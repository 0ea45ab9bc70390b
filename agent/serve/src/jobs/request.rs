//! Requests for jobs, as the API has them.

use cid::Cid;
use serde::{Deserialize, Serialize};
use serde_json::json;
use snapshot::name::Name;
use utoipa::ToSchema;

use super::person::{Coverage, PersonLanguage, TableFormat};
use crate::{
    error::{Missing, Refusal, Result, not_found},
    options::{
        Options,
        groups::{
            AnonymizeOptions, ArchiveOptions, ExportOptions, ForgetOptions, KeepRules, PinOptions,
            ProveOptions, PruneOptions, PullOptions, RunOptions, ShareOptions, VerifyOptions,
        },
    },
    plans::PlanSettings,
    tenants::{
        Tenant,
        access::{self, Resources},
        databases::Export,
    },
    tokens::Scope,
};

/// Command with its options, which have the same meaning as on the command line. No command takes an identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "command", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum JobRequest {
    Export {
        sources: Vec<String>,
        #[serde(default)]
        options: ExportOptions,
        /// Lets a hosted tenant have all rows of a database that other tenants use too. Only for the operator.
        #[serde(default)]
        whole_database: bool,
        #[serde(default)]
        dry_run: bool,
    },
    Run {
        plan: String,
        #[serde(flatten)]
        #[schema(inline)]
        options: RunOptions,
    },
    /// Verifies one snapshot, or all. A home without an identity verifies the encrypted blocks.
    Verify {
        snapshot: Option<String>,
        #[serde(flatten)]
        #[schema(inline)]
        options: VerifyOptions,
    },
    Pull {
        snapshot: String,
        #[serde(flatten)]
        #[schema(inline)]
        options: PullOptions,
    },
    Share {
        snapshot: String,
        #[serde(flatten)]
        #[schema(inline)]
        options: ShareOptions,
    },
    Pin {
        snapshot: String,
        options: PinOptions,
    },
    /// Forgets one snapshot, or those that the rules do not keep.
    Forget {
        snapshot: Option<String>,
        #[serde(default)]
        rules: KeepRules,
        #[serde(flatten)]
        #[schema(inline)]
        options: ForgetOptions,
    },
    Prune {
        #[serde(flatten)]
        #[schema(inline)]
        options: PruneOptions,
    },
    /// Masks a live database.
    Anonymize {
        source: String,
        /// NAME of the file `rules/NAME.toml` in the home. Only the operator can write it, because rules can run programs.
        rules: String,
        /// Lets a hosted tenant have all rows of a database that other tenants use too. Only for the operator.
        #[serde(default)]
        whole_database: bool,
        #[serde(flatten)]
        #[schema(inline)]
        options: AnonymizeOptions,
    },
    /// Exports the data of a person. Only `POST /requests/exports` starts it.
    SubjectExport {
        #[serde(flatten)]
        #[schema(inline)]
        coverage: Coverage,
        portable: bool,
        format: TableFormat,
        language: Option<PersonLanguage>,
    },
    /// Erases a person. Only `POST /requests/erasures` starts it.
    SubjectErase {
        #[serde(flatten)]
        #[schema(inline)]
        coverage: Coverage,
        dry_run: bool,
        /// Id of the request that the job answers. A dry run has one only if the person has an open request.
        request: Option<String>,
    },
    /// Proves that an entry is in the log.
    Prove {
        /// Number of the entry, or the CID of a snapshot.
        entry: String,
        #[serde(flatten)]
        #[schema(inline)]
        options: ProveOptions,
    },
    ArchiveLog {
        #[serde(flatten)]
        #[schema(inline)]
        options: ArchiveOptions,
    },
    /// Makes an audit. The job is done also if checks fail.
    Audit {},
    /// Describes what a plan with these settings would export, and saves nothing. docs/api.md describes the result.
    Preview {
        /// Name under which the plan would be saved.
        plan: String,
        settings: Box<PlanSettings>,
    },
}

impl JobRequest {
    pub(crate) fn scope(&self) -> Scope {
        match self {
            Self::Export { .. } => Scope::Export,
            Self::Run { .. } => Scope::Run,
            Self::Verify { .. } => Scope::Verify,
            Self::Pull { .. } => Scope::Pull,
            Self::Share { .. } => Scope::Share,
            Self::Pin { .. } => Scope::Pin,
            Self::SubjectExport { .. } | Self::SubjectErase { .. } => Scope::Subject,
            Self::Forget { .. } => Scope::Forget,
            Self::Prune { .. } => Scope::Prune,
            Self::Anonymize { .. } => Scope::Anonymize,
            Self::Prove { .. } | Self::ArchiveLog { .. } | Self::Audit {} => Scope::Log,
            Self::Preview { .. } => Scope::Plans,
        }
    }

    /// Returns the name of the plan or of the maintenance that the job carries out. No plan has a colon in its name.
    pub(crate) fn task(&self) -> Option<&str> {
        match self {
            // A run for some tenants must not hide that the others got nothing.
            Self::Run { plan, options } if !options.is_set("only") => Some(plan),
            Self::Verify {
                snapshot: None,
                options,
            } if !options.is_set("sample") => Some(":verify"),
            Self::Prune { options } if !options.is_set("dry_run") => Some(":prune"),
            Self::ArchiveLog { options }
                if !options.is_set("dry_run") && !options.is_set("origin") =>
            {
                Some(":archive_log")
            }
            _ => None,
        }
    }

    /// Returns the job for a name of [`JobRequest::task`].
    pub(crate) fn of_task(task: &str) -> Self {
        match task {
            ":verify" => Self::Verify {
                snapshot: None,
                options: Default::default(),
            },
            ":prune" => Self::Prune {
                options: Default::default(),
            },
            ":archive_log" => Self::ArchiveLog {
                options: Default::default(),
            },
            plan => Self::Run {
                plan: plan.to_owned(),
                options: Default::default(),
            },
        }
    }

    /// Returns true if the command adds an entry to the log.
    pub(crate) fn is_change(&self) -> bool {
        !matches!(
            self,
            Self::Verify { .. } | Self::Prove { .. } | Self::Preview { .. }
        )
    }

    /// Fails if the request sets an option that is not marked as allowed for tenants.
    pub(crate) fn require_all_for_tenants(&self) -> Result<()> {
        let options: &Options = match self {
            Self::Export { options, .. } => options,
            Self::Run { options, .. } => options,
            Self::Verify { options, .. } => options,
            Self::Pull { options, .. } => options,
            Self::Share { options, .. } => options,
            Self::Pin { options, .. } => options,
            Self::SubjectExport { .. } | Self::SubjectErase { .. } => return Ok(()),
            Self::Forget { options, rules, .. } => {
                rules.require_all_for_tenants().map(|()| options)?
            }
            Self::Prune { options } => options,
            Self::Anonymize { options, .. } => options,
            Self::Prove { options, .. } => options,
            Self::ArchiveLog { options } => options,
            // A preview was checked like a change of its plan, which keeps the options of the operator.
            Self::Audit {} | Self::Preview { .. } => return Ok(()),
        };
        options.require_all_for_tenants()
    }

    /// Removes the options that only the operator may see.
    pub(super) fn retain_common(&mut self) {
        match self {
            Self::Export { options, .. } => options.retain_common(),
            Self::Run { options, .. } => options.retain_common(),
            Self::Verify { options, .. } => options.retain_common(),
            Self::Pull { options, .. } => options.retain_common(),
            Self::Share { options, .. } => options.retain_common(),
            Self::Pin { options, .. } => options.retain_common(),
            Self::SubjectExport { .. } | Self::SubjectErase { .. } => {}
            Self::Forget { options, rules, .. } => {
                options.retain_common();
                rules.retain_common();
            }
            Self::Prune { options } => options.retain_common(),
            Self::Anonymize { options, .. } => options.retain_common(),
            Self::Prove { options, .. } => options.retain_common(),
            Self::ArchiveLog { options } => options.retain_common(),
            Self::Preview { settings, .. } => settings.export.retain_common(),
            Self::Audit {} => {}
        }
    }

    /// Returns the tags of the snapshot that the job makes without a plan.
    pub(crate) fn tags(&self) -> Vec<&str> {
        match self {
            Self::Export { options, .. } => options.texts("tag"),
            Self::Anonymize { options, .. } => options.texts("tag"),
            _ => Vec::new(),
        }
    }

    pub(crate) fn resources<'a>(&'a self, tenant: &'a Tenant) -> Result<Resources<'a>> {
        Ok(match self {
            Self::Export {
                sources, options, ..
            } => Resources::of_export(sources, options),
            Self::Run { plan, .. } => Resources::of_plan(
                &tenant
                    .plans
                    .get(plan)
                    .ok_or_else(|| not_found(Missing::Plan))?
                    .settings,
            ),
            Self::Preview { settings, .. } => Resources::of_plan(settings),
            Self::Pin { options, .. } => Resources::of_pin(options),
            Self::Pull { options, .. } => {
                let mut urls = options.texts("peer");
                // Only the operator can give a peer a name.
                urls.retain(|peer| peer.parse::<Name>().is_err());
                urls.extend(options.texts("gateway"));
                urls.extend(access::kubo_url(options));
                Resources {
                    urls,
                    ..Resources::default()
                }
            }
            Self::Forget { options, .. } => Resources {
                urls: Vec::from_iter(access::kubo_url(options)),
                ..Resources::default()
            },
            Self::Anonymize {
                source, options, ..
            } => Resources {
                sources: std::slice::from_ref(source),
                privileged: options.is_set("to").then_some("add recipients"),
                ..Resources::default()
            },
            _ => Resources::default(),
        })
    }

    /// Returns what a job reads without a plan.
    pub(crate) fn export(&self) -> Option<Export<'_>> {
        let (sources, filter, options, whole_database) = match self {
            Self::Export {
                sources,
                options,
                whole_database,
                ..
            } => (
                &sources[..],
                options.row_filter(),
                Some(options),
                whole_database,
            ),
            Self::Anonymize {
                source,
                options,
                whole_database,
                ..
            } => {
                let filter = options.row_filter();
                (std::slice::from_ref(source), filter, None, whole_database)
            }
            _ => return None,
        };
        Some(Export {
            sources,
            filter,
            options,
            whole_database: *whole_database,
            is_plan: false,
        })
    }

    /// Refuses incomplete requests, and values that the command would take for the name of a file.
    pub(crate) fn check_syntax(&self) -> Result<()> {
        let invalid = |error, hint| Err(Refusal::Invalid.with(error, hint));
        match self {
            _ if json!(self)["snapshot"]
                .as_str()
                .is_some_and(|text| parse_cid(text).is_none()) =>
            {
                invalid(
                    "`snapshot` is not a CID",
                    "use the whole CID from the list of snapshots",
                )
            }
            Self::SubjectExport { .. } | Self::SubjectErase { .. } => invalid(
                "this job needs a person",
                "use POST /api/v1/requests/exports or POST /api/v1/requests/erasures",
            ),
            Self::Anonymize { source, .. } if !connectors::has_prefix(source.as_ref()) => invalid(
                "`source` is not a live database",
                "begin it with postgres://, mysql:// or sqlite:; masking a snapshot needs an identity",
            ),
            Self::Anonymize { rules, .. } if rules.parse::<Name>().is_err() => invalid(
                "`rules` is not a name",
                "write NAME for the file rules/NAME.toml in the home",
            ),
            Self::Forget {
                snapshot: None,
                rules,
                ..
            } if rules.is_empty() => invalid("nothing to forget", "name a `snapshot`, or `rules`"),
            Self::Pin { options, .. } if !options.has_one_for_tenants() => invalid(
                "no place for the pin",
                "set `backend` or `pin_service` in `options`",
            ),
            _ => Ok(()),
        }
    }
}

/// Parses the canonical form of a CID. The parser of the library also accepts paths that end with one.
fn parse_cid(text: &str) -> Option<Cid> {
    text.parse()
        .ok()
        .filter(|cid: &Cid| cid.to_string() == text)
}
