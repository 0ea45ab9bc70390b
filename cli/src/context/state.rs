//! Connects a command to the state that several servers share.

use std::{
    env,
    fs::File,
    path::{Component, Path, PathBuf},
};

use fleet::{BucketSettings, FleetError, Host};
use operations::{
    Error, ErrorCode,
    input::secrets,
    shared_state::{self, PORTABLE_ROOT},
};
use secrecy::{ExposeSecret, SecretString};
use serve::admin::moving::{self, Admission};
use snapshot::location;

const DEFAULT_CACHE_SIZE: u64 = 1 << 30;
/// Maximum size of a file with the address or the secret, in bytes.
const SECRET_SIZE_MAX: usize = 16 << 10;
const ADDRESS_HINT: &str = "put postgres://USER:PASSWORD@HOST/DATABASE into a variable or a file, and pass `--state env:NAME` or `--state file:PATH`";

// Only `serve --help` lists these. The variables are not read by clap, which would print their values in errors.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct StateOptions {
    #[arg(long = "state", value_name = "URL", global = true, hide = true)]
    state_address: Option<String>,
    #[arg(long, value_name = "FILE", global = true, hide = true)]
    state_secret_file: Option<PathBuf>,
    #[arg(long = "blocks", value_name = "URL", global = true, hide = true)]
    state_blocks: Option<String>,
    #[arg(long, value_name = "DIR", global = true, hide = true)]
    cache_dir: Option<PathBuf>,
    #[arg(long, value_name = "SIZE", global = true, hide = true)]
    cache_size: Option<String>,
}

/// Use that a command makes of a shared state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StateUse {
    /// The command with these words needs a local home.
    Refuses(String),
    Ignores,
    Opens,
    Creates,
    Serves,
    MovesIn,
    /// The dry run of a move, which creates no state.
    WouldMoveIn,
    MovesOut,
}

/// Cache of the shared state that this process hosts.
pub(crate) struct State {
    admission: Option<Admission>,
    host: Host,
}

impl StateOptions {
    /// Connects to the state, and lets `home` name a directory in its cache. Returns `None` if this process hosts no cache.
    pub(crate) fn open(
        &self,
        usage: &StateUse,
        home: &mut Option<PathBuf>,
    ) -> Result<Option<State>, Error> {
        if fleet::join_parent().map_err(explain)? || *usage == StateUse::Ignores {
            return Ok(None);
        }
        let Some(address) = self
            .state_address
            .clone()
            .or_else(|| variable("SOUVERAIN_STATE"))
        else {
            return self.require_no_state(usage, home.as_deref()).map(|()| None);
        };
        if let StateUse::Refuses(words) = usage {
            return Err(shared_state::needs_local_home(format!("`souverain {words}`"))
                .with_hint("run it without `--state` and SOUVERAIN_STATE; docs/servers.md lists the commands that work"));
        }
        let tenant = home
            .as_deref()
            .filter(|_| !usage.has_local_home())
            .map(|home| tenant_in(home, usage))
            .transpose()?
            .flatten();
        let settings = self.settings(&address, usage)?;
        if *usage == StateUse::WouldMoveIn && Host::would_create(&settings).map_err(explain)? {
            if let Some(blocks) = &settings.blocks {
                shared_state::protect_blocks(&blocks.url);
            }
            return Ok(None);
        }
        let host = Host::start(settings).map_err(explain)?;
        shared_state::protect_blocks(host.blocks());
        if !usage.has_local_home() {
            *home =
                Some(tenant.map_or_else(|| host.server_home(), |name| host.tenants().join(name)));
        }
        let admitted = if usage.is_move() {
            require_no_servers(&host).map(|()| None)
        } else {
            moving::admit().and_then(|admission| {
                home.as_deref().map_or(Ok(()), require_home)?;
                Ok(Some(admission))
            })
        };
        match admitted {
            Ok(admission) => Ok(Some(State { admission, host })),
            Err(error) => {
                // Nothing was written, and the refusal says more than a failure to end.
                let _ = host.finish();
                Err(error)
            }
        }
    }

    /// Returns the options that another command needs to open the same state, each with a space after it.
    ///
    /// Leaves out a value that would need quotes in a shell or in JSON.
    pub(crate) fn to_repeat(&self) -> String {
        let is_plain = |value: &&str| {
            value
                .chars()
                .all(|c| c.is_alphanumeric() || "/:@._-".contains(c))
                && !location::has_password(value)
        };
        let given = [
            ("--state", self.state_address.as_deref()),
            (
                "--state-secret-file",
                self.state_secret_file.as_deref().and_then(Path::to_str),
            ),
        ];
        given
            .into_iter()
            .filter_map(|(name, value)| Some(format!("{name} {} ", value.filter(is_plain)?)))
            .collect()
    }

    /// Fails if the command line makes sense only with a state. Otherwise a server would start on a disk that does not last.
    fn require_no_state(&self, usage: &StateUse, home: Option<&Path>) -> Result<(), Error> {
        let needs = [
            ("this move", usage.is_move()),
            (
                "SOUVERAIN_BLOCKS",
                *usage == StateUse::Serves && variable("SOUVERAIN_BLOCKS").is_some(),
            ),
            (
                "this home",
                home.is_some_and(|home| home.starts_with(PORTABLE_ROOT)),
            ),
            ("`--blocks`", self.state_blocks.is_some()),
            ("`--state-secret-file`", self.state_secret_file.is_some()),
            ("`--cache-dir`", self.cache_dir.is_some()),
            ("`--cache-size`", self.cache_size.is_some()),
        ];
        match needs.into_iter().find(|(_, is_given)| *is_given) {
            Some((what, _)) => Err(Error::usage(format!(
                "{what} needs `--state` or SOUVERAIN_STATE"
            ))
            .with_hint(ADDRESS_HINT)),
            None => Ok(()),
        }
    }

    fn settings(&self, address: &str, usage: &StateUse) -> Result<fleet::Settings, Error> {
        let state = self.resolve(address)?;
        shared_state::protect(state.expose_secret(), address.strip_prefix("env:"));
        let blocks = self
            .state_blocks
            .clone()
            .or_else(|| variable("SOUVERAIN_BLOCKS"));
        let size = self
            .cache_size
            .clone()
            .or_else(|| variable("SOUVERAIN_CACHE_SIZE"));
        let size = size.map_or(Ok(DEFAULT_CACHE_SIZE), |text| protocol::size::parse(&text));
        Ok(fleet::Settings {
            state,
            secret: self.secret()?,
            blocks: blocks.map(|url| BucketSettings { url }),
            cache_directory: self
                .cache_dir
                .clone()
                .or_else(|| variable("SOUVERAIN_CACHE_DIR").map(PathBuf::from)),
            cache_size: size.map_err(|cause| {
                Error::usage("the size of the cache is invalid").with_cause(&cause)
            })?,
            is_server: *usage == StateUse::Serves,
            may_create: matches!(
                usage,
                StateUse::Creates | StateUse::Serves | StateUse::MovesIn
            ),
        })
    }

    fn resolve(&self, address: &str) -> Result<SecretString, Error> {
        let refuse = |message: &str| Error::usage(message).with_hint(ADDRESS_HINT);
        if let Some(name) = address.strip_prefix("env:") {
            if name.is_empty()
                || !name
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
            {
                return Err(refuse("`env:` is not followed by the name of a variable"));
            }
            return variable(name)
                .map(Into::into)
                .ok_or_else(|| refuse(&format!("the variable {name} is not set")));
        }
        if let Some(path) = address.strip_prefix("file:") {
            return read_secret("--state", Path::new(path));
        }
        if self.state_address.is_some() && location::has_password(address) {
            return Err(refuse(
                "`--state` contains a password, which every user of this machine can read",
            ));
        }
        if !address.contains([':', '=']) {
            return Err(refuse("the address of the state is not a URL"));
        }
        Ok(address.into())
    }

    fn secret(&self) -> Result<SecretString, Error> {
        let file = self
            .state_secret_file
            .clone()
            .or_else(|| variable("SOUVERAIN_STATE_SECRET_FILE").map(PathBuf::from));
        if let Some(path) = file {
            return read_secret("--state-secret-file", &path);
        }
        variable("SOUVERAIN_STATE_SECRET").map(Into::into).ok_or_else(|| {
            Error::usage("the secret of the state is missing").with_code(ErrorCode::MissingKey).with_hint(
                "set SOUVERAIN_STATE_SECRET, or pass `--state-secret-file FILE`; for a new state, make one with `openssl rand -hex 32`, and keep a copy",
            )
        })
    }
}

impl StateUse {
    fn is_move(&self) -> bool {
        self.has_local_home() || *self == Self::MovesOut
    }

    fn has_local_home(&self) -> bool {
        matches!(self, Self::MovesIn | Self::WouldMoveIn)
    }
}

impl State {
    /// Commits all changes, and deletes the cache.
    pub(crate) fn finish(self) -> Result<(), Error> {
        drop(self.admission);
        self.host.finish().map_err(|error| {
            explain(error).within("the last changes may not have reached the shared state")
        })
    }
}

/// Returns the tenant that `--home` names, or `None` for the home of the server.
fn tenant_in(home: &Path, usage: &StateUse) -> Result<Option<PathBuf>, Error> {
    let root = Path::new(PORTABLE_ROOT);
    if home == root.join("server") {
        return Ok(None);
    }
    let is_name = |path: &&Path| {
        let name = path.strip_prefix(".removed").unwrap_or(path);
        matches!(
            Vec::from_iter(name.components())[..],
            [Component::Normal(_)]
        )
    };
    match home.strip_prefix(root.join("tenants")).ok().filter(is_name) {
        Some(name) if *usage == StateUse::Opens => Ok(Some(name.to_owned())),
        Some(_) => Err(Error::usage(
            "this command is for the server, and not for one of its tenants",
        )
        .with_hint("leave `--home` out")),
        None => Err(Error::usage(
            "`--home` names a local directory, but `--state` or SOUVERAIN_STATE is set",
        )
        .with_hint(format!(
            "leave one of them out; the home of a hosted tenant is {PORTABLE_ROOT}/tenants/NAME"
        ))),
    }
}

/// Fails for an unknown tenant. A home that is not cached is a link.
fn require_home(home: &Path) -> Result<(), Error> {
    home.symlink_metadata().map(drop).map_err(|_| {
        Error::failed(format!("there is no home {}", home.display()))
            .with_code(ErrorCode::NoSuchTenant)
            .with_hint("`souverain tenant list` lists the tenants")
    })
}

fn require_no_servers(host: &Host) -> Result<(), Error> {
    let servers = host.other_servers().map_err(explain)?;
    if servers.is_empty() {
        return Ok(());
    }
    Err(Error::failed(format!(
        "cannot move while servers use this state: {}",
        servers.join(", ")
    ))
    .with_code(ErrorCode::HomeLocked)
    .with_hint("stop all of them; one that was killed counts for 15 more seconds"))
}

/// Reads a file of any mode: Kubernetes and Docker mount secrets for all users of the container.
fn read_secret(option: &str, path: &Path) -> Result<SecretString, Error> {
    let text = File::open(secrets::require_file(option, path)?)
        .and_then(|file| protocol::text::read(file, SECRET_SIZE_MAX));
    Ok(text
        .map_err(|cause| Error::cannot_read(path, &cause))?
        .trim()
        .into())
}

fn variable(name: &str) -> Option<String> {
    let value = env::var(name).ok()?;
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}

fn explain(error: FleetError) -> Error {
    error
        .hint()
        .into_iter()
        .fold(Error::failed(&error).with_cause(&error), Error::with_hint)
}
