// Makes the downloads of a tenant for two weeks, with the members that the portal gives them. The browser tests use them too.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

/** Alice is erased after the first download, and Carol after the second delivery. */
const WEEKS = `
download() {
  mkdir $1; echo 'Keep this file.' > $1/README.txt
  souverain --home tenants/acme log bundle $1/log.car; souverain --home tenants/acme log vkey > $1/log-key.txt
  souverain --home tenants/acme car export latest $1/delivery.car
}
sqlite3 app.sqlite "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1);
  CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
  INSERT INTO users VALUES (1, 1, 'alice@example.org'), (2, 1, 'bob@example.org'), (3, 1, 'carol@example.org');
  CREATE TABLE invoices (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, title TEXT, status TEXT, scan BLOB);
  INSERT INTO invoices VALUES (1, 1, 'Anvil', 'open', readfile('scan.pdf')),
    (2, 1, 'Bellows', 'overdue', NULL), (3, 1, 'Easel', 'paid', NULL)"
souverain plan add nightly sqlite:app.sqlite --each-tenant tenants.id
souverain tenant invite acme --id 1 | souverain --home acme subscribe -
souverain run nightly; download week1
souverain subject map sqlite:app.sqlite --not-personal invoices; souverain subject erase alice@example.org --yes
cp tenants/acme/subjects/erasures.txt older-list.txt
sqlite3 app.sqlite "UPDATE invoices SET status = 'paid' WHERE id = 2"
souverain run nightly; souverain subject erase carol@example.org --yes
download week2; cp tenants/acme/subjects/erasures.txt week2
for week in week1 week2; do (cd $week; zip -q -0 -fd ../$week.zip *); done`;

export const TENANT_KEY = 'acme/identity.txt';

/** Writes `week1` and `week2` as folders and as ZIP files. `folder` has a new `home`, and can have the `scan.pdf` of an invoice. */
export async function makeTwoWeeks(folder) {
  const { PATH, SOUVERAIN } = process.env;
  const options = { cwd: folder, env: { PATH, SOUVERAIN, HOME: folder, SOUVERAIN_HOME: `${folder}/home` } };
  const shell = (script) => execFileSync('sh', ['-ec', `souverain() { "$SOUVERAIN" "$@"; }\n${script}`], { ...options, stdio: 'pipe' });
  shell('mkdir -m 700 tenants');
  const serve = ['serve', '--tenants', `${folder}/tenants`, '--p2p', '/ip4/127.0.0.1/tcp/0', '--listen', '127.0.0.1:0'];
  const server = spawn(SOUVERAIN, serve, { ...options, stdio: ['ignore', 'pipe', 'ignore'] });
  const closed = once(server, 'close');
  try {
    for await (const line of createInterface({ input: server.stdout })) if (line === 'ready') break;
    server.stdout.resume();
    shell(WEEKS);
  } finally {
    server.kill();
    await closed;
  }
}
