//! `souverain token`: manages the tokens of the API.

use operations::Error;
use secrecy::ExposeSecret;
use serve::{
    admin::Location,
    tokens::{self, Scope, Token, TokenRequest},
};

use crate::context::Context;

/// Manage the tokens for the API of `souverain serve`
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Create(CreateArgs),
    /// List the tokens; each line begins with the id
    List,
    /// Revoke a token, and all that were created with it
    Revoke {
        /// Id of the token, from `souverain token list`
        #[arg(value_name = "ID")]
        id: String,
        /// Print the tokens that would be revoked, and change nothing
        #[arg(long)]
        dry_run: bool,
    },
}

/// Create a token, and print it
///
/// The server stores only a hash of the token. A token with the scope `admin` and without a tenant is the operator's: it can run any
/// program as the user of the server.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  souverain token create --scope admin\n  souverain token create --scope read run download --tenant acme"
)]
pub(crate) struct CreateArgs {
    /// Allow these operations: read, download, export, run, verify, pull, share, pin, forget, prune, anonymize, log, plans, metrics, subject, portal, or admin. With a tenant, admin lacks subject and portal; it always lacks metrics
    #[arg(long, value_name = "SCOPE", required = true, num_args = 1.., value_delimiter = ',')]
    scope: Vec<Scope>,
    /// Limit the token to this tenant
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    /// Describe the purpose of the token
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// Let the token expire after this time, such as 12h or 1y [default: 90d]
    #[arg(long, value_name = "TIME")]
    expires_in: Option<String>,
    #[command(flatten)]
    location: Location,
}

impl Command {
    pub(in crate::commands) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Create(CreateArgs {
                scope,
                tenant,
                name,
                expires_in,
                location,
            }) => {
                let new = tokens::create(
                    &location.open(context)?,
                    TokenRequest {
                        name,
                        scopes: scope,
                        tenant,
                        expires_in,
                    },
                )?;
                context
                    .ui
                    .print_result("token_created", &new, new.secret.expose_secret())?;
                context.note(format!(
                    "{} expires at {}; its secret is shown only once",
                    new.token.id, new.token.expires
                ));
                Ok(())
            }
            Self::List => {
                let all = tokens::list(&Location::default().open(context)?, None)?;
                all.iter()
                    .try_for_each(|token| context.ui.print_result("token", token, line(token)))
            }
            Self::Revoke { id, dry_run } => {
                let service = Location::default().open(context)?;
                let family = tokens::family(&service, &id)?;
                if !dry_run {
                    tokens::revoke(&service, None, &id)?;
                }
                let kind = if dry_run { "would_revoke" } else { "revoked" };
                family.iter().try_for_each(|token| {
                    context.ui.print_result(
                        kind,
                        token,
                        format!("{} {}", kind.replace('_', " "), line(token)),
                    )
                })
            }
        }
    }
}

fn line(token: &Token) -> String {
    let scopes: Vec<_> = token.scopes.iter().map(ToString::to_string).collect();
    let used = token
        .last_used
        .map_or("never used".to_owned(), |time| format!("used {time}"));
    let state = if token.expires > serve::Time::now() {
        "expires"
    } else {
        "expired"
    };
    format!(
        "{}  {}  {}  {state} {}  {used}  {}",
        token.id,
        token.tenant.as_deref().unwrap_or("all"),
        scopes.join(","),
        token.expires,
        token.name
    )
    .trim_end()
    .to_owned()
}
