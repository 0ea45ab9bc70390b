//! Chooses the credentials of a bucket: from a private file, from the environment, or from a profile of AWS.
//!
//! `object_store` asks the metadata service of the machine whenever it finds no complete credentials. It would then act as
//! somebody else than the user has meant. So it only gets variables that name one complete source.

mod aws;
mod profiles;
mod shell;
#[cfg(test)]
mod tests;

use std::{fs::File, path::Path};

use object_store::{aws::AmazonS3ConfigKey, azure::AzureConfigKey, gcp::GoogleConfigKey};
use secrecy::ExposeSecret;
use system::access;
use zeroize::Zeroizing;

pub use self::{aws::profile_in, profiles::Profiles, shell::Assignments};
use super::{StorageError, route::CA_BUNDLE};
use crate::copies::{Cloud, Environment, Options};

const FILE_SIZE_MAX: usize = 1 << 20;
/// File below the home directory that `gcloud auth application-default login` writes.
const GOOGLE_DEFAULT_FILE: &str = ".config/gcloud/application_default_credentials.json";
/// Variables for the encryption at the server. They count only together.
pub(super) const ENCRYPTION: [&str; 4] = [
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SSE_KMS_KEY_ID",
    "AWS_SSE_BUCKET_KEY_ENABLED",
    "AWS_SSE_CUSTOMER_KEY_BASE64",
];

/// Returns the variables for the client of a holder. They have complete credentials. This makes no request.
pub(super) fn choose(
    cloud: Cloud,
    options: &Options,
    environment: &Environment,
) -> Result<Environment, StorageError> {
    let mut variables = gather(cloud, options, environment)?;
    if options.credentials.is_some() {
        inherit(cloud, &mut variables, environment);
    }
    let fault = variables.variables().find_map(|(name, value)| {
        let fault = fault(value.expose_secret()).filter(|_| is_one_line(cloud, name))?;
        Some(format!("the value of {name} {fault}"))
    });
    match (fault, options.credentials.clone()) {
        (None, _) => Ok(variables),
        (Some(reason), Some(path)) => Err(StorageError::Credentials { path, reason }),
        (Some(reason), None) => Err(StorageError::Incomplete(reason)),
    }
}

/// Adds those settings of the environment that a file of credentials lacks, and that are no credentials.
fn inherit(cloud: Cloud, variables: &mut Environment, environment: &Environment) {
    variables
        .user_directory
        .clone_from(&environment.user_directory);
    for (&name, value) in &environment.proxies {
        variables.proxies.entry(name).or_insert(value.clone());
    }
    if cloud != Cloud::S3 {
        return;
    }
    let mut names = vec![CA_BUNDLE];
    if first(variables, &ENCRYPTION).is_none() {
        if first(environment, &ENCRYPTION).as_deref() == Some("sse-c") {
            // Otherwise the file would no longer be enough to read the copies.
            tracing::warn!(
                "AWS_SERVER_SIDE_ENCRYPTION=sse-c is ignored: put it and its key into the file of `--credentials`"
            );
        } else {
            names.extend(ENCRYPTION);
        }
    }
    for name in names {
        if let Some(value) = first(environment, &[name]) {
            variables.set_default(name, &value);
        }
    }
}

/// Returns the reason why a value cannot be meant. `object_store` panics if a header gets a control character.
fn fault(value: &str) -> Option<&'static str> {
    const CURLY: [char; 7] = ['“', '”', '„', '‘', '’', '«', '»'];
    if value.contains(char::is_control) {
        return Some("has a line break or another control character: remove it");
    }
    (value.starts_with(CURLY) && value.ends_with(CURLY))
        .then_some("is in curly quotes: write straight ones, or none")
}

/// Returns true for the settings of `object_store`, except those that hold JSON or PEM.
fn is_one_line(cloud: Cloud, name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_setting = match cloud {
        Cloud::S3 => name.parse::<AmazonS3ConfigKey>().is_ok(),
        Cloud::Google => name.parse::<GoogleConfigKey>().is_ok(),
        Cloud::Azure => name.parse::<AzureConfigKey>().is_ok(),
    };
    is_setting && !name.ends_with("service_account_key") && !name.ends_with("certificate")
}

fn gather(
    cloud: Cloud,
    options: &Options,
    environment: &Environment,
) -> Result<Environment, StorageError> {
    let profile = options.profile.as_deref();
    let Some(path) = &options.credentials else {
        return complete(cloud, environment.clone(), profile, true);
    };
    let failed = |reason| StorageError::Credentials {
        path: path.clone(),
        reason,
    };
    let text = read_private(path).map_err(failed)?;
    if cloud == Cloud::S3 && text.lines().any(|line| line.starts_with('[')) {
        let profiles = Profiles::parse(&text).map_err(failed)?;
        return aws::from_own_file(&profiles, profile);
    }
    let mut variables = parse(&text).map_err(failed)?;
    variables
        .user_directory
        .clone_from(&environment.user_directory);
    complete(cloud, variables, None, false)
}

/// Returns the URL of the S3 server that variables name.
#[must_use]
pub fn endpoint_in(variables: &Environment) -> Option<String> {
    first(
        variables,
        &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"],
    )
}

/// Returns the region of S3 that variables name.
#[must_use]
pub fn region_in(variables: &Environment) -> Option<String> {
    first(variables, &["AWS_REGION", "AWS_DEFAULT_REGION"])
}

/// With `has_defaults`, the default files of the provider's tools count too.
fn complete(
    cloud: Cloud,
    mut variables: Environment,
    profile: Option<&str>,
    has_defaults: bool,
) -> Result<Environment, StorageError> {
    // Service managers and containers often set the variables that they have no value for.
    variables.remove_empty();
    match cloud {
        Cloud::S3 => aws::complete(variables, profile, has_defaults),
        Cloud::Google => complete_google(variables, has_defaults),
        Cloud::Azure => require_azure(&variables).map(|()| variables),
    }
}

fn complete_google(
    mut variables: Environment,
    has_defaults: bool,
) -> Result<Environment, StorageError> {
    use GoogleConfigKey::{
        ApplicationCredentials, BearerToken, ServiceAccount, ServiceAccountKey, SkipSignature,
    };
    let value = |key| setting(&variables, "GOOGLE_", &key);
    let sources = [
        ServiceAccount,
        ServiceAccountKey,
        ApplicationCredentials,
        BearerToken,
    ];
    if sources.into_iter().any(|key| value(key).is_some())
        || is_true(value(SkipSignature))
        || first(&variables, &["GOOGLE_CREDENTIAL_TYPE"]).as_deref() == Some("metadata")
    {
        return Ok(variables);
    }
    let directory = variables.user_directory.as_ref().filter(|_| has_defaults);
    let file = directory.map(|directory| directory.join(GOOGLE_DEFAULT_FILE));
    let file = file.filter(|file| file.is_file());
    let file = file.ok_or(StorageError::NoCredentials(Cloud::Google))?;
    variables.set_default("GOOGLE_APPLICATION_CREDENTIALS", &file.to_string_lossy());
    Ok(variables)
}

fn require_azure(variables: &Environment) -> Result<(), StorageError> {
    use AzureConfigKey as Key;
    let value = |key| setting(variables, "AZURE_", &key);
    let has = |key| value(key).is_some();
    let has_secret = has(Key::ClientSecret) || has(Key::FederatedTokenFile);
    let fabric = [
        Key::FabricTokenServiceUrl,
        Key::FabricWorkloadHost,
        Key::FabricSessionToken,
        Key::FabricClusterIdentifier,
    ];
    // `object_store` itself refuses a named type whose variables are incomplete.
    if value(Key::CredentialType).is_some_and(|kind| kind != "auto")
        || [Key::AccessKey, Key::SasKey, Key::Token].map(has) != [false; 3]
        || (has_secret && has(Key::ClientId) && has(Key::AuthorityId))
        || fabric.into_iter().all(has)
        || [Key::UseEmulator, Key::UseAzureCli, Key::SkipSignature]
            .into_iter()
            .any(|key| is_true(value(key)))
    {
        return Ok(());
    }
    if has_secret || has(Key::AuthorityId) {
        let missing = match (has(Key::ClientId), has_secret) {
            (false, _) => "AZURE_CLIENT_ID",
            (true, true) => "AZURE_TENANT_ID",
            (true, false) => "AZURE_CLIENT_SECRET or AZURE_FEDERATED_TOKEN_FILE",
        };
        return Err(StorageError::Incomplete(format!("{missing} is not set")));
    }
    // These only make sense for a managed identity.
    match [Key::MsiEndpoint, Key::MsiResourceId, Key::ObjectId].map(has) {
        [false, false, false] => Err(StorageError::NoCredentials(Cloud::Azure)),
        _ => Ok(()),
    }
}

/// Returns the value of a setting of `object_store`, under any of its names. Of several, the last one counts, as it does there.
fn setting<'a, K: std::str::FromStr + PartialEq>(
    variables: &'a Environment,
    prefix: &str,
    key: &K,
) -> Option<&'a str> {
    let is_key = |name: &str| name.to_ascii_lowercase().parse().ok().as_ref() == Some(key);
    let named = variables.variables();
    let named = named.filter(|(name, _)| name.starts_with(prefix) && is_key(name));
    named.last().map(|(_, value)| value.expose_secret())
}

pub(super) fn is_true(value: Option<&str>) -> bool {
    value.is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&&*value.to_lowercase()))
}

pub(super) fn first(variables: &Environment, names: &[&str]) -> Option<String> {
    let values = names.iter().filter_map(|name| variables.get(name));
    let mut values = values.map(ExposeSecret::expose_secret);
    values.find(|value| !value.is_empty()).map(str::to_owned)
}

/// Reads a file to which only its owner has access. Errors never contain the content.
fn read_private(path: &Path) -> Result<Zeroizing<String>, String> {
    let file = File::open(path).map_err(|error| error.to_string())?;
    let mode = access::mode_of_file(&file).map_err(|error| error.to_string())?;
    if mode & 0o077 != 0 {
        return Err(format!(
            "other users have access to the file (mode {:04o})",
            mode & 0o7777
        ));
    }
    read(file)
}

fn read(file: File) -> Result<Zeroizing<String>, String> {
    let mut text = protocol::text::read(file, FILE_SIZE_MAX).map_err(|error| error.to_string())?;
    // Programs of DOS end a file with Ctrl-Z.
    if let Some(len) = text.trim_end().strip_suffix('\u{1a}').map(str::len) {
        text.truncate(len);
    }
    Ok(text)
}

/// Parses lines of the form `NAME=VALUE`, and warns of values that a shell would read in another way.
fn parse(text: &str) -> Result<Environment, String> {
    let assignments = Assignments::parse(text)?;
    for doubt in &assignments.doubts {
        tracing::warn!("the file of `--credentials`, {doubt}");
    }
    Ok(assignments.environment())
}
