//! `souverain serve`, and the commands that manage its tenants, tokens and alerts.

mod add;
pub(super) mod alert;
mod deliveries;
mod restore;
mod resume;
pub(super) mod tenant;
pub(super) mod token;

use operations::Error;
use secrecy::ExposeSecret;
use serde_json::json;
use serve::{
    admin::{self, Location, ServerOptions, install},
    tokens,
};

use crate::{
    context::{Context, signals},
    output::stderr_is_terminal,
};

/// Run the API, the schedules, the alerts and the console
///
/// Prints `http URL`, `listening MULTIADDR` for each address of --p2p, and then `ready`. Options override the environment, which
/// overrides serve.toml in the home. After Ctrl-C or SIGTERM, running jobs continue, and the next server takes them over; with --state, they are interrupted. See docs/serve.md.
#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Several servers (docs/servers.md); other commands take these options too:
      --state <env:NAME|file:PATH>  Keep the state in PostgreSQL at this URL [env: SOUVERAIN_STATE]
      --state-secret-file <FILE>    Encrypt it with this secret [default: SOUVERAIN_STATE_SECRET]
      --blocks <s3://BUCKET/PATH>   Keep the blocks in this bucket [env: SOUVERAIN_BLOCKS]
      --cache-dir <DIR>             Keep the cache below this directory [env: SOUVERAIN_CACHE_DIR]
      --cache-size <SIZE>           Limit the cache [default: 1GiB] [env: SOUVERAIN_CACHE_SIZE]

Examples:
  souverain serve
  souverain serve --tenants /srv/tenants --p2p /ip4/0.0.0.0/tcp/4001
  souverain serve --state env:STATE_URL --blocks s3://bucket/prefix"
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
    /// Install a hardened systemd unit that runs the server with these options
    ///
    /// The service runs as the owner of the home. It can write only to the home, the tenants, and the directories of --writable.
    Install(install::Options),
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
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        match self.command {
            None => serve(context, &self.options),
            Some(Command::Login) => {
                let link = tokens::login_link(&Location::default().open(context)?)?;
                context.ui.print_result(
                    "login",
                    &json!({ "url": link.expose_secret() }),
                    link.expose_secret(),
                )
            }
            Some(Command::Check(options)) => check(context, &options),
            Some(Command::Install(options)) => install(context, &options),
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

fn serve(context: &Context, options: &ServerOptions) -> Result<(), Error> {
    let stop = signals::pipe()?;
    let server = admin::start(context, options)?;
    context.ui.print_result(
        "http",
        &json!({ "url": server.url }),
        format!("http {}", server.url),
    )?;
    for address in server.addresses() {
        let (object, text) = (
            json!({ "address": address }),
            format!("listening {address}"),
        );
        context.ui.print_result("listening", &object, text)?;
    }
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

fn check(context: &Context, options: &ServerOptions) -> Result<(), Error> {
    let valid = admin::check(context, &options.open(context)?)?;
    let text = format!(
        "valid; tenants: {}, plans: {}, channels for alerts: {}",
        valid.tenants, valid.plans, valid.channels
    );
    context.ui.print_result("valid", &valid, text)
}

fn install(context: &Context, options: &install::Options) -> Result<(), Error> {
    let unit = install::prepare(context, options)?;
    let (path, text) = (unit.path.display(), &unit.text);
    let object = json!({ "file": path.to_string(), "text": text });
    if options.dry_run {
        return context.ui.print_result("dry_run", &object, text.trim_end());
    }
    unit.apply()?;
    context.ui.print_result("installed", &object, &path)?;
    context.note(format!(
        "`systemctl daemon-reload && systemctl enable --now {path}` starts the server"
    ));
    Ok(())
}
