//! Mail over TLS, to a real SMTP server.

use std::{
    io::{BufRead, BufReader},
    process::Stdio,
};

use souverain_tests::{child, postgres::Authority, program::CommandOutput, python};

use super::{Background, Host};

/// Prints three ports: with TLS, with STARTTLS, and without either. Then prints each login and each message.
const SERVERS: &str = "import asyncio, logging, ssl, warnings
from aiosmtpd.smtp import SMTP, AuthResult
logging.disable()
warnings.simplefilter('ignore')
tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain('mail.pem')
def login(server, session, envelope, mechanism, given):
    print('login', given.login.decode(), given.password.decode())
    return AuthResult(success=True)
class Inbox:
    async def handle_DATA(self, server, session, envelope):
        print('mail', session.host_name, server.transport.get_extra_info('ssl_object') is not None)
        return '250 OK'
async def main():
    def smtp(**more):
        return lambda: SMTP(Inbox(), hostname='test', authenticator=login, auth_require_tls=False, **more)
    listen = asyncio.get_running_loop().create_server
    servers = [await listen(smtp(), '127.0.0.1', 0, ssl=tls), await listen(smtp(tls_context=tls), '127.0.0.1', 0), await listen(smtp(), '127.0.0.1', 0)]
    print(*(server.sockets[0].getsockname()[1] for server in servers))
    await servers[0].serve_forever()
asyncio.run(main())";

#[test]
fn logs_in_only_over_verified_tls_and_greets_with_its_name() {
    let (host, authority) = (Host::stopped(&[], ""), Authority::new("mail"));
    let issued = authority.issue("mail", &["localhost"]);
    host.write("mail.pem", &(issued.certificate + &issued.key));
    host.write("trusted.pem", &authority.pem());
    host.write("other.pem", &Authority::new("other").pem());
    host.write("home/secret", "hunter2");
    let mut smtp = Background(
        child::command("python3")
            .args(["-uc", SERVERS])
            .env(
                "PYTHONPATH",
                python::install(&["aiosmtpd==1.4.6", "standardwebhooks==1.4.2"]),
            )
            .current_dir(host.path(""))
            .stdout(Stdio::piped())
            .spawn()
            .expect("starts"),
    );
    let mut lines = BufReader::new(smtp.0.stdout.take().expect("piped")).lines();
    let mut next = || lines.next().expect("a line").expect("reads");
    let ports = next();
    let [tls, starttls, plain] = ports.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{ports}");
    };
    let send = |url: String, user: &str, roots: &str| {
        let login = format!("user = '{user}'\npassword-file = 'secret'");
        host.write(
            "home/serve.toml",
            &format!("[alerts.mail]\ntype = 'email'\nurl = '{url}'\nfrom = 'a@b.test'\nto = ['c@d.test']\n{login}"),
        );
        let mut command = host.sandbox.command(&["alert", "test"]);
        let sent = command.env("SSL_CERT_FILE", host.path(roots)).output();
        CommandOutput::of(sent.expect("starts"))
    };
    for (url, roots, why) in [
        (
            format!("smtps://localhost:{tls}"),
            "other.pem",
            "certificate",
        ),
        (
            format!("smtps://127.0.0.1:{tls}"),
            "trusted.pem",
            "certificate",
        ),
        (
            format!("smtp://localhost:{starttls}?tls=required"),
            "other.pem",
            "certificate",
        ),
        (
            format!("smtp://localhost:{plain}?tls=required"),
            "trusted.pem",
            "STARTTLS",
        ),
        (
            format!("smtp://localhost:{plain}?tls=opportunistic"),
            "trusted.pem",
            "a login needs",
        ),
    ] {
        let sent = send(url, "early", roots);
        assert!(
            sent.code != Some(0) && sent.stderr.contains(why),
            "{sent:?}"
        );
    }

    // These are the first lines, so the password has not arrived before.
    let url = format!("smtp://localhost:{starttls}/backup.shop.test?tls=required");
    let _ = send(url, "ops", "trusted.pem").succeeded();
    assert_eq!(
        [next(), next()],
        ["login ops hunter2", "mail backup.shop.test True"]
    );
    let _ = send(format!("smtps://localhost:{tls}"), "ops", "trusted.pem").succeeded();
    let (login, mail) = (next(), next());
    assert_eq!(login, "login ops hunter2");
    let name = host.shell("uname -n");
    assert!(
        mail.starts_with(&format!("mail {}", name.trim())) && mail.ends_with(" True"),
        "{mail}"
    );
}
