//! The way to a bucket: its proxy, and the certificates to trust.

use std::fs::File;

use network::web::{self, Cause, NoProxy};
use reqwest::{Client, ClientBuilder, Proxy, Url};
use secrecy::ExposeSecret;

use crate::copies::{Cloud, Environment};

pub(super) const CA_BUNDLE: &str = "AWS_CA_BUNDLE";
const BUNDLE_SIZE_MAX: usize = 16 << 20;

pub(super) struct Route {
    pub(super) client: Client,
    /// Variable with the proxy of the endpoint.
    pub(super) proxy: Option<&'static str>,
}

impl Route {
    /// Without an endpoint, the server is that of the provider.
    pub(super) fn new(
        cloud: Cloud,
        endpoint: Option<&str>,
        variables: &Environment,
    ) -> Result<Self, Cause> {
        let endpoint = endpoint.map(Url::parse).transpose()?;
        let is_plain = endpoint.as_ref().is_some_and(|url| url.scheme() == "http");
        let builder = match variables.get(CA_BUNDLE) {
            Some(path) if cloud == Cloud::S3 && !is_plain => {
                trusting(path.expose_secret(), variables)?
            }
            _ => web::client(),
        };
        let value = |name: &str| {
            variables
                .proxies
                .get(name)
                .map_or("", |one| one.expose_secret())
        };
        let exceptions = NoProxy::new(value("NO_PROXY"));
        let name = if is_plain {
            "HTTP_PROXY"
        } else {
            "HTTPS_PROXY"
        };
        let has_proxy = !value(name).is_empty()
            && value("NO_PROXY") != "*"
            && !endpoint
                .as_ref()
                .is_some_and(|url| exceptions.contains(url));
        if has_proxy && web::proxy_url(value(name)).is_none() {
            // The value can have a password.
            return Err(format!(
                "{name} is not the URL of an HTTP proxy, such as http://HOST:3128"
            )
            .into());
        }
        let secure = web::proxy_url(value("HTTPS_PROXY"));
        let plain = web::proxy_url(value("HTTP_PROXY"));
        let origin = endpoint.as_ref().map(Url::origin);
        let choose = move |url: &Url| match url.scheme() {
            _ if exceptions.contains(url) => None,
            "https" => secure.clone(),
            // Other plain requests fetch the credentials of a machine or container, which no proxy may see.
            _ => plain.clone().filter(|_| origin == Some(url.origin())),
        };
        Ok(Self {
            client: builder.proxy(Proxy::custom(choose)).build()?,
            proxy: has_proxy.then_some(name),
        })
    }
}

fn trusting(path: &str, variables: &Environment) -> Result<ClientBuilder, String> {
    let read = || -> Result<_, Cause> {
        let file = match (path.strip_prefix("~/"), &variables.user_directory) {
            (Some(below), Some(directory)) => File::open(directory.join(below))?,
            _ => File::open(path)?,
        };
        web::client_trusting(&protocol::text::read(file, BUNDLE_SIZE_MAX)?)
    };
    read().map_err(|cause| {
        format!("cannot use {path:?}, which {CA_BUNDLE} or `ca_bundle` names: {cause}")
    })
}
