//! `souverain serve`, and the commands that manage its tenants, tokens and alerts.

pub(super) mod alert;
mod install;
mod options;
pub(super) mod tenant;
pub(super) mod token;

use std::collections::BTreeSet;

use operations::{Error, text::Printable};
use secrecy::ExposeSecret;
use serde_json::json;
use serve::{Failure, Program, Server, tenants::databases::Databases, tokens};

use self::options::{Location, ServerOptions};
use crate::{
    context::{Context, signals},
    output::stderr_is_terminal,
};

pub(super) use self::options::{failure, program};

/// Run the API, the schedules, the alerts and the console
///
/// Prints `http URL`, and then `ready`. Options override the environment, which overrides serve.toml in the home. After Ctrl-C or
/// SIGTERM, running jobs continue, and the next server takes them over. See docs/serve.md.
#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:\n  souverain serve\n  souverain serve --tenants /srv/tenants --listen 127.0.0.1:8480"
)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    options: ServerOptions,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print a link that opens the console as the operator, once and within 10 minutes
    Login,
    /// Check the configuration, and the settings and plans of all tenants
    Check(ServerOptions),
    Install(install::Args),
    /// Print a file for other programs
    Print {
        /// File to print
        #[arg(value_enum)]
        file: ShippedFile,
    },
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum ShippedFile {
    /// Description of the API in OpenAPI 3.1
    Openapi,
    /// Alert rules for Prometheus
    Rules,
    /// Dashboard for Grafana
    Dashboard,
    /// Names, labels and meanings of the metrics, in JSON
    Metrics,
}

impl Args {
    pub(super) fn run(self, context: &Context, program: Program) -> Result<(), Error> {
        match self.command {
            None => serve(context, program, &self.options),
            Some(Command::Login) => {
                let link = tokens::login_link(&Location::default().open(context, program)?)?;
                context.ui.print_result(
                    "login",
                    &json!({ "url": link.expose_secret() }),
                    link.expose_secret(),
                )
            }
            Some(Command::Check(options)) => check(context, program, &options),
            Some(Command::Install(args)) => args.run(context, program),
            Some(Command::Print { file }) => context.ui.print_raw(
                match file {
                    ShippedFile::Openapi => serve::description(),
                    ShippedFile::Rules => serve::ALERT_RULES.to_owned(),
                    ShippedFile::Dashboard => serve::DASHBOARD.to_owned(),
                    ShippedFile::Metrics => serve::describe_metrics(),
                }
                .as_bytes(),
            ),
        }
    }
}

fn serve(context: &Context, program: Program, options: &ServerOptions) -> Result<(), Error> {
    let stop = signals::pipe()?;
    options.location.create_home_for_tenants(context)?;
    let service = options.open(context, program)?;
    if service.config.tenants.is_none()
        && let Some(directory) = service.tenants_directory()
    {
        context.note(format!(
            "serving the tenants in {}, as before",
            directory.display()
        ));
    }
    let server = Server::start(service)?;
    context.ui.print_result(
        "http",
        &json!({ "url": server.url }),
        format!("http {}", server.url),
    )?;
    // Elsewhere, the link would end up in a log.
    if stderr_is_terminal() {
        context.note(format!(
            "Open the console: {}",
            tokens::login_link(&server.service)?.expose_secret()
        ));
    }
    context
        .ui
        .print_result("ready", &json!({ "pid": std::process::id() }), "ready")?;
    server.run(stop);
    Ok(())
}

/// Prints each distinct warning with its hint.
pub(super) fn warn_of(
    context: &Context,
    warnings: impl IntoIterator<Item = Failure>,
) -> Result<(), Error> {
    let lines = warnings.into_iter().map(|warning| match warning.hint {
        Some(hint) => format!("{}; {hint}", warning.error),
        None => warning.error,
    });
    let lines: BTreeSet<String> = lines.collect();
    lines
        .iter()
        .try_for_each(|line| context.ui.warn(Printable(line)))
}

fn check(context: &Context, program: Program, options: &ServerOptions) -> Result<(), Error> {
    let service = options.open(context, program)?;
    let problems = serve::check(&service)?;
    let (tenants, databases) = (service.tenants.all()?, Databases::of(&service.tenants)?);
    for one in &tenants {
        tenant::warn_of_doubts(context, &tenants, one)?;
        for plan in one.plans.keys() {
            warn_of(context, databases.warnings(one, plan))?;
            warn_of(context, databases.unknown_variable(one, plan))?;
        }
    }
    for (tenant, failure) in &problems {
        let hint = failure
            .hint
            .as_ref()
            .map(|hint| format!("; {hint}"))
            .unwrap_or_default();
        context
            .ui
            .warn(Printable(&format!("{tenant}: {}{hint}", failure.error)))?;
    }
    if !problems.is_empty() {
        return Err(
            Error::failed(format!("tenants with problems: {}", problems.len()))
                .with_hint("correct the files in their homes; other tenants are not affected"),
        );
    }
    let channels = service.config.alerts.len();
    let (tenants, plans): (usize, usize) = (
        tenants.len(),
        tenants.iter().map(|tenant| tenant.plans.len()).sum(),
    );
    context.ui.print_result(
        "valid",
        &json!({ "tenants": tenants, "plans": plans, "channels": channels }),
        format!("valid; tenants: {tenants}, plans: {plans}, channels for alerts: {channels}"),
    )
}
