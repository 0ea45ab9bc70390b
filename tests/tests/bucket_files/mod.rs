//! Buckets as sources and targets of files, on a real S3 server behind a proxy.

mod answers;
mod export;
mod keys;
mod moves;
mod restore;
mod tenants;
mod variables;

use std::collections::BTreeMap;

use souverain_tests::{
    federation::wait_until,
    program::{CommandOutput, Sandbox},
    s3_proxy::S3Proxy,
};

use crate::copies::bucket::SERVER;

/// Home with a bucket of its own.
struct Lab {
    home: Sandbox,
    proxy: S3Proxy,
    bucket: &'static str,
}

impl Lab {
    fn new(bucket: &'static str) -> Self {
        SERVER.create_bucket(bucket, false);
        // The server listens before it has a volume for the content of objects.
        let probe = format!("/{bucket}/probe");
        wait_until("the bucket takes objects", || {
            (SERVER.request("PUT", &probe, &[], &[0; 4096]).0 == 200).then_some(())
        });
        assert_eq!(SERVER.request("DELETE", &probe, &[], b"").0, 204);
        Self {
            home: Sandbox::new(),
            proxy: S3Proxy::start(SERVER.address()),
            bucket,
        }
    }

    /// Runs a command with the endpoint and the credentials. `@` in its words stands for the address of the bucket.
    fn run(&self, command: &str) -> CommandOutput {
        self.run_at(&self.proxy.endpoint(), &[], command)
    }

    fn run_at(&self, endpoint: &str, variables: &[(&str, &str)], command: &str) -> CommandOutput {
        let credentials = SERVER.credentials();
        let command = command.replace('@', &format!("s3://{}", self.bucket));
        let mut words = Vec::from_iter(command.split(' '));
        let credentials = credentials.to_str().expect("UTF-8");
        words.extend(["--endpoint", endpoint, "--credentials", credentials]);
        self.home.run_with(variables, &words)
    }

    fn ok(&self, command: &str) -> String {
        self.run(command).succeeded().stdout.trim().to_owned()
    }

    fn put(&self, key: &str, content: impl AsRef<[u8]>) {
        self.put_with(key, &[], content.as_ref());
    }

    fn put_with(&self, key: &str, headers: &[(&str, &str)], content: &[u8]) {
        let path = format!("/{}/{key}", self.bucket);
        assert_eq!(SERVER.request("PUT", &path, headers, content).0, 200);
    }

    fn request(&self, method: &str, rest: &str) -> Vec<u8> {
        let (status, body) = SERVER.request(method, &format!("/{}{rest}", self.bucket), &[], b"");
        assert_eq!(status, 200, "{method} {rest}");
        body
    }

    fn get(&self, key: &str) -> Vec<u8> {
        self.request("GET", &format!("/{key}"))
    }

    /// Returns the headers of an object, in lower case.
    fn head(&self, key: &str) -> String {
        String::from_utf8_lossy(&self.request("HEAD", &format!("/{key}"))).to_lowercase()
    }

    /// Returns the sorted keys that begin with a prefix, without the markers of directories.
    fn keys(&self, prefix: &str) -> Vec<String> {
        let listing = self.request("GET", &format!("?list-type=2&prefix={prefix}"));
        let listing = String::from_utf8(listing).expect("XML");
        let keys = listing.split("<Key>").skip(1);
        let keys = keys.filter_map(|rest| Some(rest.split_once('<')?.0.to_owned()));
        let mut keys = Vec::from_iter(keys.filter(|key| !key.ends_with('/')));
        keys.sort();
        keys
    }

    /// Returns the keys that the program has fetched since the last call.
    fn fetched(&self) -> Vec<String> {
        let start = format!("GET /{}/", self.bucket);
        let requests = self.proxy.take_requests();
        let keys = requests.iter().filter_map(|line| line.strip_prefix(&start));
        keys.map(str::to_owned).collect()
    }

    /// Restores the latest snapshot to a new directory, and returns its files.
    fn restored(&self, directory: &str) -> BTreeMap<String, Vec<u8>> {
        let import = self.home.run(&["import", "latest", "--into", directory]);
        import.complete_unless(&["incomplete-snapshot"]);
        self.files(directory)
    }

    fn files(&self, directory: &str) -> BTreeMap<String, Vec<u8>> {
        let root = self.home.path(directory);
        let paths = souverain_tests::program::tree(&root).into_keys();
        let read = |path: std::path::PathBuf| {
            let content = std::fs::read(root.join(&path)).ok()?;
            Some((path.to_str()?.to_owned(), content))
        };
        paths.filter_map(read).collect()
    }
}
