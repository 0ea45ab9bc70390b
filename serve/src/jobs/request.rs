//! Commands that can run as jobs, and their arguments.

use cid::Cid;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use snapshot::name::Name;
use utoipa::ToSchema;

use crate::{
    error::{Refusal, Result, not_found},
    plans::{ExportOptions, KeepRules, PinOptions, row_filter},
    tenants::{Tenant, access::Resources, databases::Export},
    tokens::Scope,
};

/// Command with its options, which have the same meaning as on the command line. No command takes an identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "command", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum JobRequest {
    #[schema(title = "ExportJob")]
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
    #[schema(title = "RunJob")]
    Run {
        plan: String,
        #[serde(default)]
        accept_smaller: bool,
        /// Confirms the clock, so that the plan forgets old snapshots despite a gap between exports.
        #[serde(default)]
        accept_gap: bool,
    },
    /// Verifies one snapshot, or all. A home without an identity verifies the encrypted blocks.
    #[schema(title = "VerifyJob")]
    Verify {
        snapshot: Option<String>,
        sample: Option<String>,
    },
    #[schema(title = "PullJob")]
    Pull {
        snapshot: String,
        #[serde(default)]
        peer: Vec<String>,
        #[serde(default)]
        gateway: Vec<String>,
    },
    #[schema(title = "ShareJob")]
    Share {
        snapshot: String,
        #[serde(default)]
        with: Vec<String>,
        #[serde(default)]
        without: Vec<String>,
    },
    #[schema(title = "PinJob")]
    Pin {
        snapshot: String,
        options: PinOptions,
    },
    /// Forgets one snapshot, or those that the rules do not keep.
    #[schema(title = "ForgetJob")]
    Forget {
        snapshot: Option<String>,
        #[serde(default)]
        rules: KeepRules,
        tag: Option<String>,
        #[serde(default)]
        all: bool,
        #[serde(default)]
        prune: bool,
        #[serde(default)]
        dry_run: bool,
    },
    #[schema(title = "PruneJob")]
    Prune {
        #[serde(default)]
        leftovers: bool,
        #[serde(default)]
        dry_run: bool,
    },
    /// Masks a live database.
    #[schema(title = "AnonymizeJob")]
    Anonymize {
        source: String,
        /// NAME of the file `rules/NAME.toml` in the home. Only the operator can write it, because rules can run programs.
        rules: String,
        /// Selects rows by `COLUMN=VALUE`.
        tenant: Option<String>,
        /// Selects the tenant that has this schema of PostgreSQL.
        tenant_schema: Option<String>,
        /// Lets a hosted tenant have all rows of a database that other tenants use too. Only for the operator.
        #[serde(default)]
        whole_database: bool,
        /// Further recipients. Only for the operator.
        #[serde(default)]
        to: Vec<String>,
        #[serde(default)]
        dry_run: bool,
    },
    /// Proves that an entry is in the log.
    #[schema(title = "ProveJob")]
    Prove {
        /// Number of the entry, or the CID of a snapshot.
        entry: String,
    },
    #[schema(title = "ArchiveLogJob")]
    ArchiveLog { older_than: Option<String> },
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
            Self::Forget { .. } => Scope::Forget,
            Self::Prune { .. } => Scope::Prune,
            Self::Anonymize { .. } => Scope::Anonymize,
            Self::Prove { .. } | Self::ArchiveLog { .. } => Scope::Log,
        }
    }

    /// Returns the name of the plan or of the maintenance that the job carries out. No plan has a colon in its name.
    pub(crate) fn task(&self) -> Option<&str> {
        match self {
            Self::Run { plan, .. } => Some(plan),
            Self::Verify {
                snapshot: None,
                sample: None,
            } => Some(":verify"),
            Self::Prune { dry_run: false, .. } => Some(":prune"),
            Self::ArchiveLog { .. } => Some(":archive_log"),
            _ => None,
        }
    }

    /// Returns the job for a name of [`JobRequest::task`].
    pub(crate) fn of_task(task: &str) -> Self {
        match task {
            ":verify" => Self::Verify {
                snapshot: None,
                sample: None,
            },
            ":prune" => Self::Prune {
                leftovers: false,
                dry_run: false,
            },
            ":archive_log" => Self::ArchiveLog { older_than: None },
            plan => Self::Run {
                plan: plan.to_owned(),
                accept_smaller: false,
                accept_gap: false,
            },
        }
    }

    /// Returns true if the command adds an entry to the log.
    pub(crate) fn is_change(&self) -> bool {
        !matches!(self, Self::Verify { .. } | Self::Prove { .. })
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
                    .ok_or_else(|| not_found("plan"))?
                    .settings,
            ),
            Self::Pin { options, .. } => Resources::of_pin(options),
            Self::Pull { peer, gateway, .. } => {
                // Only the operator can give a peer a name.
                let addresses = peer.iter().filter(|peer| peer.parse::<Name>().is_err());
                Resources {
                    urls: addresses.chain(gateway).map(String::as_str).collect(),
                    ..Resources::default()
                }
            }
            Self::Anonymize { source, to, .. } => Resources {
                holders: &[],
                sources: std::slice::from_ref(source),
                urls: Vec::new(),
                privileged: to.first().map(|_| "add recipients"),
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
                options.filter(),
                Some(options),
                whole_database,
            ),
            Self::Anonymize {
                source,
                tenant,
                tenant_schema,
                whole_database,
                ..
            } => {
                let filter = row_filter(tenant.as_deref(), tenant_schema.as_deref());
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
            Self::Anonymize { source, .. } if !connectors::has_prefix(source.as_ref()) => invalid(
                "`source` is not a live database",
                "begin it with postgres:// or sqlite:; masking a snapshot needs an identity",
            ),
            Self::Anonymize { rules, .. } if rules.parse::<Name>().is_err() => invalid(
                "`rules` is not a name",
                "write NAME for the file rules/NAME.toml in the home",
            ),
            Self::Forget {
                snapshot: None,
                rules,
                ..
            } if *rules == KeepRules::default() => {
                invalid("nothing to forget", "name a `snapshot`, or `rules`")
            }
            Self::Pin { options, .. } if *options == PinOptions::default() => invalid(
                "no place for the pin",
                "set `backend` or `pin_service` in `options`",
            ),
            _ => Ok(()),
        }
    }

    /// Returns the arguments of the program. Options have the form `--name=value`, and operands follow `--`.
    pub(crate) fn arguments(&self, tenant: &Tenant) -> Vec<String> {
        let mut options = json!(self);
        let mut operands = Vec::new();
        for name in ["sources", "source", "plan", "snapshot", "entry"] {
            push_arguments("", &options[name].take(), &mut operands);
        }
        let command = options["command"].take();
        // Only the server uses this.
        options["whole_database"].take();
        let words = match self {
            Self::Pin { .. } => "pin add",
            Self::Prove { .. } => "log prove",
            Self::ArchiveLog { .. } => "log archive",
            _ => command.as_str().unwrap_or_default(),
        };
        match self {
            Self::Verify { snapshot, .. } => {
                options["all"] = json!(snapshot.is_none());
                options["keyless"] = json!(!tenant.has_identity);
            }
            Self::Forget { dry_run, .. } => options["yes"] = json!(!dry_run),
            Self::Anonymize { rules, .. } => {
                options["rules"] = json!(format!("{}/rules/{rules}.toml", tenant.home.display()))
            }
            // An agent has its own limit.
            Self::Pull { .. } if network::control::Client::connect(&tenant.home).is_none() => {
                options["limit_download"] = json!(tenant.settings.quota.bandwidth)
            }
            _ => {}
        }
        let mut arguments: Vec<String> = words.split(' ').map(str::to_owned).collect();
        push_arguments("", &options, &mut arguments);
        arguments.push("--".to_owned());
        [arguments, operands].concat()
    }
}

/// Parses the canonical form of a CID. The parser of the library also accepts paths that end with one.
pub(crate) fn parse_cid(text: &str) -> Option<Cid> {
    text.parse()
        .ok()
        .filter(|cid: &Cid| cid.to_string() == text)
}

fn push_arguments(prefix: &str, value: &Value, out: &mut Vec<String>) {
    match value {
        Value::Null | Value::Bool(false) => {}
        Value::Bool(true) => out.push(prefix.trim_end_matches('=').to_owned()),
        Value::Number(number) => out.push(format!("{prefix}{number}")),
        Value::String(text) => out.push(format!("{prefix}{text}")),
        Value::Array(items) => items
            .iter()
            .for_each(|item| push_arguments(prefix, item, out)),
        Value::Object(members) => members.iter().for_each(|(name, member)| {
            push_arguments(&format!("--{}=", name.replace('_', "-")), member, out)
        }),
    }
}
