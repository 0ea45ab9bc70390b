//! Incidents, and their alerts at real receivers.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
    time::Duration,
};

use serde_json::{Value, json};
use souverain_tests::{
    child,
    federation::copy,
    http::{HttpServer, body, reply},
    litewitness::Litewitness,
    packs,
    program::program,
    python,
    running::RunningAgent,
};

use super::{Background, Host, succeed, text};

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

/// Receiver of webhooks.
struct Inbox {
    server: HttpServer,
    /// Status of its answers.
    status: Arc<AtomicU16>,
    received: crossbeam_channel::Receiver<Value>,
}

impl Inbox {
    fn start() -> Self {
        let ((sender, received), status) = (
            crossbeam_channel::bounded(1000),
            Arc::new(AtomicU16::new(200)),
        );
        let shared = status.clone();
        let server = HttpServer::start(move |request| {
            let (status, mut alert) = (
                shared.load(Ordering::SeqCst),
                serde_json::from_slice::<Value>(request.body()).expect("JSON"),
            );
            alert["headers"] = request
                .headers()
                .iter()
                .map(|(name, value)| (name.as_str(), value.to_str().ok()))
                .collect();
            (alert["body"], alert["status"]) = (
                json!(String::from_utf8_lossy(request.body())),
                json!(status),
            );
            let _ = sender.send(alert);
            reply(status, body(""))
        });
        Self {
            server,
            status,
            received,
        }
    }

    fn channel(&self, name: &str, severity: &str) -> String {
        format!(
            "[alerts.{name}]\ntype = 'webhook'\nurl = 'http://{}'\nsecret-file = 'secret'\nallow-private = true\nseverity = '{severity}'\n",
            self.server.address
        )
    }

    fn next(&self) -> Value {
        self.received
            .recv_timeout(Duration::from_secs(120))
            .expect("an alert")
    }
}

fn stopped_host(config: &str) -> Host {
    let host = Host::stopped(&["a"], config);
    host.write("home/secret", SECRET);
    host
}

#[test]
fn incident_causes_one_alert_and_one_at_its_end_despite_a_restart() {
    let inbox = Inbox::start();
    let mut host = stopped_host(&inbox.channel("hook", "error"));
    host.restart();
    inbox.status.store(500, Ordering::SeqCst);
    host.call("PUT tenants/a/plans/p {'sources':['~/a/later']}")
        .ok();
    let failed = host.job("'run','plan':'p'", "failed");
    let refused = inbox.next();
    host.server = None;
    inbox.status.store(200, Ordering::SeqCst);
    host.restart();
    host.job("'run','plan':'p'", "failed");
    host.write("a/later/file", "text");
    host.job("'run','plan':'p'", "done");
    host.until("channels", "/items/0/pending", 0);
    // The killed server may have sent its attempt at the last moment.
    let mut accepted: Vec<_> = inbox
        .received
        .try_iter()
        .filter(|alert| alert["status"] == 200)
        .collect();
    accepted.dedup_by_key(|alert| alert["headers"]["webhook-id"].clone());
    assert_eq!(
        super::column(&accepted, "title"),
        json!(["a/p: a run failed", "Resolved: a/p: a run failed"])
    );
    assert_eq!(
        accepted[0]["headers"]["webhook-id"],
        refused["headers"]["webhook-id"]
    );
    assert_eq!(accepted[0]["data"]["failure"], failed["failure"]);
}

#[test]
fn downtime_causes_one_alert_and_one_run() {
    let inbox = Inbox::start();
    let mut host = stopped_host(&inbox.channel("hook", "error"));
    host.in_home("a", "plan add p a --schedule @yearly --max-age 9y");
    let mut past = host.sandbox.command_at("@2020-06-01 00:00:00", &["serve"]);
    drop(RunningAgent::run(&mut past));
    host.restart();
    assert_eq!(
        [(); 2].map(|()| text(&inbox.next()["title"])),
        ["a/p: a run was missed", "Resolved: a/p: a run was missed"]
    );
    assert_eq!(host.in_home("a", "list").len(), 1);
}

#[test]
fn reports_damage_rollback_disk_space_and_expiry_by_severity() {
    let (all, urgent, witness) = (
        Inbox::start(),
        Inbox::start(),
        Litewitness::start("witness.example/lite"),
    );
    let mut host = stopped_host(&format!(
        "min-free-space = '999999G'\n{}{}",
        all.channel("all", "warning"),
        urgent.channel("urgent", "critical")
    ));
    succeed(
        child::command(program())
            .envs(child::false_clock("-85d"))
            .args([
                "--home",
                &host.path("home"),
                "token",
                "create",
                "--scope=read",
            ]),
    );
    let (vkey, log) = (
        host.cli("--home tenants/a log vkey"),
        host.sandbox.path("tenants/a/log"),
    );
    witness.add_log(&vkey);
    witness.write_policy(&host.sandbox.path("policy"), &vkey);
    host.in_home("a", "log policy policy");
    copy(&log, &host.sandbox.path("backup"));
    fs::write(
        host.path("a/large"),
        souverain_tests::program::noise(1, 200_000),
    )
    .expect("writes");
    host.in_home("a", "export a");
    let middle = packs::size(&host.sandbox.path("tenants/a")) / 2;
    host.shell(&format!("echo damage | dd of=$(ls tenants/a/packs/*.car) bs=1 seek={middle} conv=notrunc; rm -r tenants/a/log; mv backup tenants/a/log"));
    host.run("--home tenants/a export a").failed(3, "");
    host.restart();
    assert_eq!(host.job("'verify'", "failed")["reason"], "damage");
    for (inbox, expected) in [
        (
            all,
            &["damage", "log_conflict", "low_disk_space", "token_expires"][..],
        ),
        (urgent, &["damage", "log_conflict"]),
    ] {
        let mut kinds: Vec<_> = expected
            .iter()
            .map(|_| text(&inbox.next()["data"]["kind"]))
            .collect();
        kinds.sort();
        assert_eq!(kinds, expected);
    }
}

#[test]
fn test_alert_reaches_each_kind_of_channel() {
    const SMTP: &str = "import asyncio, aiosmtpd.smtp, aiosmtpd.handlers
async def main():
    server = await asyncio.get_running_loop().create_server(lambda: aiosmtpd.smtp.SMTP(aiosmtpd.handlers.Debugging(), hostname='test'), '127.0.0.1', 0)
    print(server.sockets[0].getsockname()[1])
    await server.serve_forever()
asyncio.run(main())";
    const VERIFY: &str = "import sys, json, standardwebhooks; alert = json.loads(sys.argv[2]); print(standardwebhooks.Webhook(sys.argv[1]).verify(alert['body'], alert['headers'])['title'])";
    let (inbox, packages) = (
        Inbox::start(),
        python::install(&["aiosmtpd==1.4.6", "standardwebhooks==1.4.2"]),
    );
    let mut smtp = Background(
        child::command("python3")
            .args(["-uc", SMTP])
            .env("PYTHONPATH", &packages)
            .stdout(Stdio::piped())
            .spawn()
            .expect("starts"),
    );
    let mut mail = BufReader::new(smtp.0.stdout.take().expect("piped"))
        .lines()
        .map_while(Result::ok);
    let host = stopped_host(&format!(
        "{}[alerts.mail]\ntype = 'email'\nurl = 'smtp://127.0.0.1:{}'\nfrom = 'a@b.test'\nto = ['c@d.test']
        [alerts.program]\ntype = 'command'\nrun = ['tee', 'alert']
        [alerts.slack]\ntype = 'slack'\nurl-file = 'url'\nallow-private = true
        [alerts.strict]\ntype = 'slack'\nurl-file = 'url'",
        inbox.channel("hook", "critical"), mail.next().expect("a port")
    ));
    host.write(
        "home/url",
        &format!("http://localhost:{}/hidden", inbox.server.address.port()),
    );
    let sent = host.run("alert test").failed(1, "allow-private");
    assert!(
        sent.stdout.matches("delivered").count() == 4 && !sent.stderr.contains("hidden"),
        "{sent:?}"
    );
    assert_eq!(
        python::run(
            &packages,
            &packages,
            VERIFY,
            &[SECRET, &inbox.next().to_string()]
        ),
        "server: test alert\n"
    );
    assert!(
        text(&inbox.next()["text"]).starts_with("server: test alert") && inbox.received.is_empty()
    );
    assert_eq!(
        mail.find(|line| line.starts_with("Subject")).as_deref(),
        Some("Subject: [Souverain] server: test alert")
    );
    assert_eq!(host.shell("jq -r .data.kind alert"), "test\n");
}

#[test]
fn full_disk_under_the_server_causes_an_alert() {
    let inbox = Inbox::start();
    let host = stopped_host(&format!(
        "min-free-space = '8M'\n{}",
        inbox.channel("hook", "warning")
    ));
    host.shell("mkdir disk");
    let Some(disk) = souverain_tests::disk::SmallDisk::mount(&host.sandbox.path("disk"), 64) else {
        return;
    };
    let on_disk = |words: &[&str]| {
        disk.on(&host
            .sandbox
            .command(&[&["--home", &host.path("disk/home")], words].concat()))
    };
    let _server = RunningAgent::run(&mut on_disk(&[
        "serve",
        "--config",
        &host.path("home/serve.toml"),
    ]));
    souverain_tests::federation::wait_until("the reserve", || {
        disk.outside()
            .join("home/serve/reserve")
            .metadata()
            .ok()
            .filter(|file| file.len() == 4 << 20)
    });
    let _filler = disk.fill();
    assert_eq!(inbox.next()["data"]["kind"], "low_disk_space");
}
