# shellcheck shell=bash
# A tour of the commands and of the API, on two servers. `homes.rs` runs it under strace, with the variables of an empty state.
# PORTS has two free ports, and HOLDER the address of an empty folder in a bucket.
set -eo pipefail
trap 'echo "+ $LINENO $BASH_COMMAND" >&2' DEBUG
umask 077
read -r first second <<< "$PORTS"
url=http://127.0.0.1:$first
servers=()
trap stop_servers EXIT

node() { env -i PATH="$PATH" souverain --home "node-$1" "${@:2}"; }
hosted() { souverain --home "/:state/tenants/$1" "${@:2}"; }
api() { curl -sS --fail-with-body -H @admin.header -X "$1" "http://127.0.0.1:$second/api/v1/$2" ${3:+-d "$3"}; }
job() { api GET "jobs/$(api POST "$@" | jq -r '.job.id // .id')/events" | sed -n 's/^data: //p' | tail -n 1 | jq 'select(.state != "done") | halt_error'; }
eventually() { for _ in {1..300}; do "$@" && return; sleep 0.2; done; false; }
start_servers() {
  for port in $PORTS; do
    souverain serve --listen "$port" --announce "$url" --bucket-endpoint "$AWS_ENDPOINT_URL" >> "serve-$port.log" 2>&1 &
    servers+=($!)
    eventually curl -sf "http://127.0.0.1:$port/readyz"
  done
}
stop_servers() { kill "${servers[@]}"; wait; servers=(); }

sqlite3 app.sqlite "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
  CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants, email TEXT);
  INSERT INTO tenants VALUES (1, 'acme'), (2, 'bolt'), (3, 'cork');
  INSERT INTO users VALUES (1, 1, 'ann@example.org'), (2, 1, 'ben@example.org'), (3, 2, 'cem@example.org'), (4, 1, 'dee@example.org');
  INSERT INTO users SELECT id + 10, tenant_id, 'other-' || email FROM users"
printf 'AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n' "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" > s3.env
souverain init
souverain copy add offsite "$HOLDER/offsite" --endpoint "$AWS_ENDPOINT_URL" --credentials s3.env
souverain plan add nightly sqlite:app.sqlite --each-tenant tenants.id
souverain plan set nightly copy.to=offsite forget.keep-last=1
souverain subject map sqlite:app.sqlite
souverain tenant add --from-plan nightly
echo "Authorization: Bearer $(souverain token create --scope admin subject portal metrics)" > admin.header
start_servers
for tenant in acme bolt; do
  node $tenant init
  souverain tenant invite $tenant | node $tenant subscribe -
done
api PUT tenants/bolt/bucket "$(jq -n '{bucket: (env.HOLDER + "/own"), endpoint: env.AWS_ENDPOINT_URL, key_id: env.AWS_ACCESS_KEY_ID, secret: env.AWS_SECRET_ACCESS_KEY}')"

# Deliveries, erasures and their mirrors.
souverain run nightly
node acme sync
pg_dump --clean "$STATE_URL" > backup.sql
souverain subject export ann@example.org --all-tenants -o ann
souverain subject erase ann@example.org --all-tenants --yes
job requests/erasures '{"who": {"identifier": "ben@example.org"}, "tenant": "acme"}'
job tenants/default/jobs '{"command": "run", "plan": "nightly"}'
job tenants/acme/jobs '{"command": "verify"}'
node acme sync
node bolt sync
node mirrored init
node mirrored subscribe --from "$HOLDER/offsite" --endpoint "$AWS_ENDPOINT_URL" --credentials s3.env -i node-acme/identity.txt
node mirrored sync

# A restored database gets its entries and erasures back.
stop_servers
psql -q -v ON_ERROR_STOP=1 -f backup.sql "$STATE_URL" > answer
start_servers
souverain run nightly && false
souverain status && false
api GET roster/restores | grep acme
node acme sync || true
node bolt sync || true
souverain tenant confirm-restore --yes
souverain run nightly
node acme sync
node acme status

# Commands that look at all homes.
souverain status
souverain tenant list
souverain tenant register register.md
souverain tenant confirm-restore --dry-run
souverain plan check
souverain copy list
souverain copy test
souverain verify --all
souverain prune
souverain log bundle all.car --all-tenants
souverain log deliveries all.car --accept-lost-rounds 2 --vkey "$(souverain log vkey --all-tenants)"
souverain audit --json > audit.json || grep -q keys-recovery audit.json
hosted acme status
hosted acme list
hosted acme log key rotate
hosted acme log verify
hosted acme log bundle acme.car
souverain log verify acme.car --vkey "$(hosted acme log vkey)"
mkdir OFFLINE_DIRECTORY
jq -r 'select(.check == "keys-recovery") | .fix[] + " --yes"' audit.json | sh -e
[ "$(wc -c < OFFLINE_DIRECTORY/acme-log-recovery-1.key)" = 32 ]

root=$(node acme list --json | jq -rs 'last.cid')
for path in erased-accounts incidents jobs plans plans/nightly/owners register reminders requests roster{,/restores,/summary} snapshots tenants tokens usage \
  tenants/acme{,/deliveries,/erasures,/holders,/holders/offsite,/log,/log/bundle,/log/key,/subscribers,/snapshots/$root{,/car}} tenants/bolt/bucket ../../metrics; do
  api GET "$path" > answer
done
secret_of() { api POST "$1" '{"tenant_id": "1"}' | jq -r '.url | sub(".*[#=]"; "")'; }
portal() { curl -sS --fail-with-body -H "Authorization: Bearer $1" -X "$2" "$url/portal/api/$3"; }
session=$(portal "$(secret_of portal-links)" POST login | jq -r .secret)
for path in overview log round erasures; do
  portal "$session" GET $path > answer
done
portal "$(secret_of download-links)" GET link/offer > answer
api POST tenants/cork/tickets '{}'
api DELETE tenants/cork/tickets
api POST tenants/cork/suspend
api POST tenants/cork/resume
api PUT tenants/cork '{"quota": {"jobs": 2}}'
api POST roster/tenants '{"plan": "nightly"}'
souverain token create --scope read --tenant acme
souverain tenant set acme --max-jobs 2
souverain tenant suspend bolt
souverain tenant resume bolt

# A lost row, and departures.
sqlite3 app.sqlite "UPDATE tenants SET id = 9 WHERE id = 2; UPDATE users SET tenant_id = 9 WHERE tenant_id = 2"
souverain run nightly && false
souverain tenant resume bolt --id 9
souverain tenant leave bolt --without-receipt
souverain tenant remove cork --yes

# Frequent deliveries, to a node that waits for them.
env -i "$(command -v souverain)" --home node-acme agent run --dht off > agent.log 2>&1 &
servers+=($!)
souverain plan set nightly every=5s
sqlite3 -cmd '.timeout 30000' app.sqlite "INSERT INTO users VALUES (5, 1, 'eve@example.org')"
has_eve() { node acme dump latest users | grep eve@; }
eventually has_eve
souverain plan remove nightly --yes
souverain tenant revoke acme
souverain copy remove offsite
api DELETE tenants/acme
