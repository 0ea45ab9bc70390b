# shellcheck shell=sh
# Checks and continues an archive of tests/homes/make-shared-state, after shared_state.rs has loaded its database and its bucket.
set -x
unset SOUVERAIN_HOME
SOUVERAIN_STATE_SECRET=$(cat secret)
export SOUVERAIN_STATE=env:STATE_URL SOUVERAIN_STATE_SECRET SOUVERAIN_CACHE_DIR=/srv/cache AWS_EC2_METADATA_DISABLED=true
mkdir cache

subscriber() (unset SOUVERAIN_STATE && souverain --home acme "$@")
api() { curl -q -sS --noproxy '*' -H "Authorization: Bearer $(cat "tokens/$1")" -o answer -w '%{http_code}' "$url/api/v1/$2"; }
rows() { sqlite3 "$1" "SELECT * FROM notes $2; SELECT id, hex(image) FROM scans $2; $(seq -f "SELECT * FROM t%g $2;" 40)"; }
expect_rows() {
    rows app.sqlite "WHERE tenant_id = $1" >wanted
    rows restored.sqlite '' | cmp - wanted
    rm restored.sqlite
}

souverain verify --all
souverain tenant list --json | jq -c '{name, id, has_key, write_only}' | diff - expected/tenants.jsonl
for home in server tenants/acme tenants/birch; do
    souverain --home "/:state/$home" log verify
done
souverain --home /:state/tenants/birch import latest -i birch.key --into sqlite:restored.sqlite >/dev/null
expect_rows 2

url=http://127.0.0.1:${PORT:?}
/proc/self/fd/9 serve --listen "$PORT" --announce "$url" >started &
trap 'kill $! && wait' EXIT
until grep -qs ready started; do kill -0 $!; sleep 0.1; done
[ "$(api operator "jobs/$(cat expected/job)")" = 200 ]
jq -e '.state == "done"' answer
[ "$(api revoked jobs)" = 401 ]

subscriber subscribe --address "$url"
# The node gets no delivery before the confirmation. In time, the archived one is overdue, which can also fail `sync`.
subscriber sync || true
souverain tenant confirm-restore --yes
subscriber sync || true
subscriber import latest --into sqlite:restored.sqlite >/dev/null
expect_rows 1

sqlite3 app.sqlite "INSERT INTO notes VALUES (1, 'axe')"
souverain run nightly --json >round
# Without reuse, the scan alone would take more.
[ "$(jq 'select(.type == "tenant_delivery" and .tenant == "acme").bytes_written' round)" -lt 70000 ]
subscriber sync
subscriber import latest --into sqlite:restored.sqlite >/dev/null
expect_rows 1
souverain log bundle all.car --all-tenants
subscriber log verify all.car --vkey "$(cat expected/rounds.vkey)"
