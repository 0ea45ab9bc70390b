//! Request for a holder, and the holders that a tenant may name.

use std::path::Path;

use holders::copies::{Address, Cloud, Settings};
use serde::{Deserialize, Serialize};
use snapshot::name::Name;
use utoipa::ToSchema;
use zeroize::Zeroizing;

use crate::{
    config::Config,
    deliveries::bucket::{refuse_blocks, require_allowed},
    error::{Refusal, Result},
    tenants::{Tenant, refuse_password},
};

/// Maximum length of a key, a region or a rate, in bytes.
const VALUE_LEN_MAX: usize = 256;

/// Holder with the options of `souverain copy add`. If the holder exists, those that are left out keep their values.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewHolder {
    /// `s3://BUCKET/PREFIX`, `gs://…`, `az://…`, an absolute path, `peer:NAME`, `kubo:URL`, `pin:SERVICE` or `cluster:URL`.
    address: String,
    /// The default is `all` for a peer, and `named` for others.
    exports: Option<HolderExports>,
    /// Minimum time for which each copy stays, such as `30d`. On S3, nobody can shorten it.
    keep_at_least: Option<String>,
    /// Bytes per second, such as `10MiB`.
    limit: Option<String>,
    /// URL of the server for object storage. A tenant must name one that the operator allows.
    endpoint: Option<String>,
    region: Option<String>,
    /// Id of a key for S3.
    key_id: Option<String>,
    /// Secret of that key. No answer and no log has it.
    secret: Option<String>,
    /// Content of a file of credentials, in place of `key_id` and `secret`. No answer and no log has it. Only for the operator.
    credentials: Option<String>,
    /// Absolute path of such a file on the server. Only for the operator.
    credentials_file: Option<String>,
}

/// Snapshots that a holder gets: every export of the home, or those that a plan sends to it.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum HolderExports {
    All,
    Named,
}

impl NewHolder {
    /// Refuses what not even the operator may name. Afterwards, no argument of the command has a secret.
    pub(super) fn check(&self) -> Result<()> {
        let invalid = |error: &str, hint: &str| Err(Refusal::Invalid.with(error, hint));
        let is_s3 = matches!(self.address()?, Some(Address::Bucket(to)) if to.cloud == Cloud::S3);
        refuse_blocks(&self.address)?;
        if let Some(endpoint) = &self.endpoint {
            refuse_password(endpoint)?;
        }
        let is_plain = |text: &Option<String>, others: &str| {
            let fits = |one: char| one.is_ascii_alphanumeric() || others.contains(one);
            (text.iter())
                .all(|text| (1..=VALUE_LEN_MAX).contains(&text.len()) && text.chars().all(fits))
        };
        let ways = [&self.secret, &self.credentials, &self.credentials_file];
        if self.key_id.is_some() != self.secret.is_some()
            || self.secret.is_some() && !is_s3
            || ways.into_iter().flatten().count() > 1
        {
            return invalid(
                "the credentials are incomplete, given twice, or not for this kind of holder",
                "give `key_id` with `secret` for S3; or else `credentials`, or `credentials_file`",
            );
        }
        // Other characters could add lines to the file of the credentials, or change the host.
        if ![&self.key_id, &self.secret]
            .iter()
            .all(|key| is_plain(key, "+/=-_.:"))
            || !is_plain(&self.region, "-")
        {
            return invalid(
                "the key id, the secret or the region is empty, too long, or has other characters than a-z, A-Z, 0-9 and +/=-_.:",
                "copy them again from the provider of the bucket",
            );
        }
        if !is_plain(&self.keep_at_least, " ") || !is_plain(&self.limit, " .,:=-") {
            return invalid(
                "`keep_at_least` or `limit` is invalid",
                "write a time such as 30d, and a rate such as 10MiB",
            );
        }
        match (self.credentials_file.iter()).all(|path| path.starts_with('/')) {
            true => Ok(()),
            false => invalid(
                "`credentials_file` is not an absolute path",
                "name a file on the server, or put its content into `credentials`",
            ),
        }
    }

    /// Fails unless the settings of a tenant allow the holder. `old` is the holder that the request changes.
    pub(super) fn check_rights(
        &self,
        config: &Config,
        tenant: &Tenant,
        old: Option<&Settings>,
    ) -> Result<()> {
        let only_operator = |what: &str| {
            let error = format!("only the operator may {what}");
            Err(Refusal::Forbidden.with(error, "leave this out, or ask the operator"))
        };
        if self.credentials.is_some() || self.credentials_file.is_some() {
            // Both can name other files and addresses.
            return only_operator("use `credentials` and `credentials_file`");
        }
        match self.address()? {
            // Only the operator can give a peer or a service a name.
            None | Some(Address::Peer(_) | Address::Service(_)) => Ok(()),
            Some(Address::Bucket(bucket)) if bucket.cloud == Cloud::S3 => {
                let known = old.and_then(|old| old.options.endpoint.as_deref());
                require_allowed(
                    config,
                    self.endpoint.as_deref().or(known).unwrap_or_default(),
                )?;
                // Without a key, the command would look for that of the server.
                match self.secret.is_some() || old.is_some() {
                    true => Ok(()),
                    false => only_operator("add a bucket without `key_id` and `secret`"),
                }
            }
            Some(Address::Kubo(_) | Address::Cluster(_)) => {
                let url = self.address.split_once(':').map_or("", |(_, url)| url);
                match tenant.settings.urls.iter().any(|allowed| allowed == url) {
                    true => Ok(()),
                    false => Err(Refusal::Forbidden.with(
                        format!("the tenant may not use {url}"),
                        format!(
                            "the operator can allow it with `souverain tenant set {} --url URL`",
                            tenant.name
                        ),
                    )),
                }
            }
            // A tenant could replace a directory in its roots by a link.
            Some(Address::Directory(_) | Address::Bucket(_)) => {
                only_operator("add a directory, or a bucket of Google or Azure")
            }
        }
    }

    /// Returns the content for a file of credentials, if the request has any.
    pub(super) fn credentials_text(&self) -> Option<Zeroizing<String>> {
        let key = self.key_id.as_ref().zip(self.secret.as_ref());
        let key = key.map(|(id, secret)| {
            format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={secret}\n")
        });
        key.or_else(|| self.credentials.clone()).map(Zeroizing::new)
    }

    /// Returns the command that adds the holder. `stored` is the file with [`NewHolder::credentials_text`].
    pub(super) fn arguments(&self, name: &Name, stored: Option<&Path>) -> Vec<String> {
        let stored = stored.map(|path| path.display().to_string());
        let exports = self.exports.map(crate::metrics::word);
        let options = [
            ("exports", &exports),
            ("keep-at-least", &self.keep_at_least),
            ("limit", &self.limit),
            ("endpoint", &self.endpoint),
            ("region", &self.region),
            ("credentials", &stored.or(self.credentials_file.clone())),
        ];
        let options = options.map(|(name, value)| Some(format!("--{name}={}", value.as_ref()?)));
        let operands = ["--", name.as_str(), &self.address].map(str::to_owned);
        let command = ["copy", "add"].map(str::to_owned).into_iter();
        let options = options.into_iter().flatten();
        command.chain(options).chain(operands).collect()
    }

    /// Returns `None` for a peer by its name, which the command looks up.
    fn address(&self) -> Result<Option<Address>> {
        let peer = self.address.strip_prefix("peer:");
        if peer.is_some_and(|name| name.parse::<Name>().is_ok()) {
            return Ok(None);
        }
        self.address.parse().map(Some).map_err(|error| {
            Refusal::Invalid.with(
                error,
                "write s3://BUCKET/PREFIX, gs://…, az://…, an absolute path, peer:NAME, kubo:URL, pin:SERVICE or cluster:URL",
            )
        })
    }
}
