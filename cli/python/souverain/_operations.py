# cli/python/generate.py writes this file from docs/openapi.json. Do not edit it.
"""The operations of the API."""

from collections.abc import Iterator
from typing import Any, Literal, cast

from . import schemas
from ._download import Download
from ._page import Page
from ._transport import Transport, new_key, path, with_query


class Operations:
    _transport: Transport

    def list_channels(self, *, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Channel]:
        """Lists channels by name. Only for the operator."""
        target = path("/api/v1/channels")
        target = with_query(target, {"limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def test_channel(self, name: str, *, idempotency_key: str | None = None) -> schemas.Channel:
        """Sends a test alert. Only for the operator. Fails with the status 503 if the channel does not accept the alert."""
        target = path("/api/v1/channels/{}/test", name)
        return cast("schemas.Channel", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def create_download_link(self, body: schemas.NewDownloadLink, *, idempotency_key: str | None = None) -> schemas.PortalLink:
        """Makes a link for a reminder mail, which saves the newest delivery of a tenant. Needs the scope `portal`. The link works for
        one whole download, for at most 7 days, and opens no session. The status is 409 if the tenant has no delivery."""
        target = path("/api/v1/download-links")
        return cast("schemas.PortalLink", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def read_erased_accounts(self, *, after: int | None = None) -> schemas.ErasedAccounts:
        """Lists hashes of the rows by which erasures have named their persons, so that an application can end their sessions. Needs the
        scope `subject`. A token sees the erasures of the tokens with the same tenant, or likewise without one."""
        target = path("/api/v1/erased-accounts")
        target = with_query(target, {"after": after})
        return cast("schemas.ErasedAccounts", self._transport.call("GET", target))

    def list_incidents(
        self,
        *,
        tenant: str | None = None,
        open: bool | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Page[schemas.Incident]:
        """Lists incidents, newest first. Needs the scope `read`. The server keeps ended incidents for 30 days. Without a tenant, the
        list has one incident for each cause."""
        target = path("/api/v1/incidents")
        target = with_query(target, {"tenant": tenant, "open": open, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def list_jobs(
        self,
        *,
        tenant: str | None = None,
        state: schemas.JobState | None = None,
        task: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Page[schemas.Job]:
        """Lists jobs, newest first. Needs the scope `read`. The server keeps the last 1,000 jobs of each tenant."""
        target = path("/api/v1/jobs")
        target = with_query(target, {"tenant": tenant, "state": state, "task": task, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def read_job(self, id: str) -> schemas.Job:
        """Returns a job with its results. Needs the scope `read`, or the token that started the job."""
        target = path("/api/v1/jobs/{}", id)
        return cast("schemas.Job", self._transport.call("GET", target))

    def cancel_job(self, id: str, *, idempotency_key: str | None = None) -> schemas.Job:
        """Cancels a job. Needs the rights to read and to start the job. Only the operator can cancel what the operator has scheduled. A
        running job ends soon afterwards, and can still succeed."""
        target = path("/api/v1/jobs/{}/cancel", id)
        return cast("schemas.Job", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def follow_job(self, id: str) -> Iterator[schemas.Job]:
        """Follows a job until it ends. Sends a server-sent event at once, and one for each change. Its name is the state, and its data
        the job."""
        target = path("/api/v1/jobs/{}/events", id)
        return self._transport.follow(target)

    def list_plans(self, *, tenant: str | None = None, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Plan]:
        """Lists plans by tenant and name. Needs the scope `read`."""
        target = path("/api/v1/plans")
        target = with_query(target, {"tenant": tenant, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def read_owners(self, plan: str) -> schemas.Owners:
        """Returns the owner of each table of a plan that delivers to all tenants. Only for the operator. Each request reads the schema
        of the database."""
        target = path("/api/v1/plans/{}/owners", plan)
        return cast("schemas.Owners", self._transport.call("GET", target))

    def create_portal_link(self, body: schemas.NewPortalLink, *, idempotency_key: str | None = None) -> schemas.PortalLink:
        """Makes a link that opens the portal of a tenant. Needs the scope `portal`. The link works once, for 10 minutes. Give it only to
        somebody who administers the tenant: whoever enters the first key can read the deliveries."""
        target = path("/api/v1/portal-links")
        return cast("schemas.PortalLink", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def read_register(self) -> schemas.Register:
        """Returns the last result of `souverain tenant register`. Needs the scope `read`, for any tenant."""
        target = path("/api/v1/register")
        return cast("schemas.Register", self._transport.call("GET", target))

    def list_reminders(
        self,
        *,
        older_than: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Page[schemas.Reminder]:
        """Lists the tenants without a recent copy, by name. Needs the scope `portal`. A copy is a whole download, a delivery with a
        receipt, or one in the tenant's bucket. The list leaves out tenants that have their newest delivery, that have left, or whose id
        may now be that of another customer."""
        target = path("/api/v1/reminders")
        target = with_query(target, {"older_than": older_than, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def list_requests(
        self,
        *,
        tenant: str | None = None,
        open: bool | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Page[schemas.SubjectRequest]:
        """Lists the requests of persons, newest first. Needs the scope `subject`."""
        target = path("/api/v1/requests")
        target = with_query(target, {"tenant": tenant, "open": open, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def add_request(self, body: schemas.NewSubjectRequest, *, idempotency_key: str | None = None) -> schemas.SubjectRequest:
        """Registers the request of a person. Needs the scope `subject`. An export or an erasure with the same `who` and tenant closes
        it."""
        target = path("/api/v1/requests")
        return cast("schemas.SubjectRequest", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def erase_person(self, body: schemas.PersonErasureRequest, *, idempotency_key: str | None = None) -> schemas.Job:
        """Erases a person, also from restores of older snapshots. Needs the scope `subject`, and does not ask for confirmation. The
        request stays open in the register unless the job erases everything."""
        target = path("/api/v1/requests/erasures")
        return cast("schemas.Job", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def export_person(self, body: schemas.PersonExportRequest, *, idempotency_key: str | None = None) -> schemas.PersonExport:
        """Exports the data of a person. Needs the scope `subject`. The link gives a ZIP file when the job is done, the status 409
        before, and 410 after its end."""
        target = path("/api/v1/requests/exports")
        return cast("schemas.PersonExport", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def close_request(self, id: str, body: schemas.Closing, *, idempotency_key: str | None = None) -> schemas.SubjectRequest:
        """Closes a request without an export or an erasure. Needs the scope `subject`."""
        target = path("/api/v1/requests/{}/close", id)
        return cast("schemas.SubjectRequest", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def extend_request(self, id: str, *, idempotency_key: str | None = None) -> schemas.SubjectRequest:
        """Adds two months to the time for a request. Needs the scope `subject`. The law allows this only during the first month."""
        target = path("/api/v1/requests/{}/extend", id)
        return cast("schemas.SubjectRequest", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def list_roster(
        self,
        *,
        tenant: str | None = None,
        search: str | None = None,
        state: schemas.RosterState | None = None,
        sort: Literal["worst", "name"] | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Page[schemas.RosterEntry]:
        """Lists the tenants that have an id with the state of their deliveries, worst first. Needs the scope `read`. A tenant's token
        does not get the cause of a failure. A tenant whose state changes moves to another page, so use `sort=name` to get each exactly
        once."""
        target = path("/api/v1/roster")
        target = with_query(target, {"tenant": tenant, "search": search, "state": state, "sort": sort, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def list_restores(
        self,
        *,
        tenant: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Page[schemas.RestoreStatus]:
        """Lists the tenants that are stopped because their homes went back in time, with their subscribers. Only for the operator."""
        target = path("/api/v1/roster/restores")
        target = with_query(target, {"tenant": tenant, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def confirm_restores(self, body: schemas.RestoreConfirmation, *, idempotency_key: str | None = None) -> schemas.ConfirmedRestores:
        """Confirms the restore of tenants, like `souverain tenant confirm-restore`. Only for the operator. Check the list of their
        subscribers first: a backup can bring back a revoked one. A tenant that is not `resumed` goes on once each of its nodes has asked
        the server. After an error, the tenants before it stay confirmed."""
        target = path("/api/v1/roster/restores")
        return cast("schemas.ConfirmedRestores", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def decide_rows(self, body: schemas.RowDecision, *, idempotency_key: str | None = None) -> schemas.DecidedRows:
        """Ends the stop of tenants whose rows have vanished or changed. Only for the operator. A wrong decision gives a tenant the data
        of another customer, so try `dry_run` first."""
        target = path("/api/v1/roster/rows")
        return cast("schemas.DecidedRows", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def read_roster_summary(self, *, tenant: str | None = None) -> schemas.RosterSummary:
        """Counts the tenants in each state, and names each cause of failures once. Needs the scope `read`. For a tenant's token, it
        covers only that tenant."""
        target = path("/api/v1/roster/summary")
        target = with_query(target, {"tenant": tenant})
        return cast("schemas.RosterSummary", self._transport.call("GET", target))

    def add_all_tenants(self, body: schemas.AllTenants, *, idempotency_key: str | None = None) -> schemas.AddedTenants:
        """Adds the tenants in the database of a plan that the server does not have yet. Only for the operator. They have no key until
        they subscribe. One request adds tenants for 10 seconds: send another until `remaining` is 0."""
        target = path("/api/v1/roster/tenants")
        return cast("schemas.AddedTenants", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def read_session(self) -> schemas.Session:
        """Returns the time of the server, and the token of the request. Needs no scope."""
        target = path("/api/v1/session")
        return cast("schemas.Session", self._transport.call("GET", target))

    def log_in(self, *, idempotency_key: str | None = None) -> schemas.NewToken:
        """Exchanges the token of a login link for one of the operator. Each link works once. The new token is valid for 12 hours."""
        target = path("/api/v1/session")
        return cast("schemas.NewToken", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def list_snapshots(self, *, tenant: str | None = None, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Snapshot]:
        """Lists snapshots, newest first. Needs the scope `read`. Changes on the command line appear after a few seconds."""
        target = path("/api/v1/snapshots")
        target = with_query(target, {"tenant": tenant, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def list_tenants(self, *, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Tenant]:
        """Lists tenants by name. Needs the scope `read`. A server without a directory of tenants has the tenant `default`."""
        target = path("/api/v1/tenants")
        target = with_query(target, {"limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def add_tenant(self, body: schemas.NewTenant, *, idempotency_key: str | None = None) -> schemas.Tenant:
        """Adds a tenant with a write-only home. Only for the operator."""
        target = path("/api/v1/tenants")
        return cast("schemas.Tenant", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def remove_tenant(self, tenant: str) -> schemas.RemovedTenant:
        """Removes a tenant. Only for the operator. Revokes the tokens of the tenant, and moves its home. Deletes no snapshot and no
        key."""
        target = path("/api/v1/tenants/{}", tenant)
        return cast("schemas.RemovedTenant", self._transport.call("DELETE", target))

    def read_tenant(self, tenant: str) -> schemas.Tenant:
        """Returns a tenant. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}", tenant)
        return cast("schemas.Tenant", self._transport.call("GET", target))

    def set_tenant(self, tenant: str, body: schemas.TenantSettings) -> schemas.Tenant:
        """Replaces all settings of a tenant. Only for the operator."""
        target = path("/api/v1/tenants/{}", tenant)
        return cast("schemas.Tenant", self._transport.call("PUT", target, body))

    def read_audit(self, tenant: str, *, language: str | None = None) -> schemas.Audit:
        """Returns the last audit of a tenant. Needs the scope `log`."""
        target = path("/api/v1/tenants/{}/audit", tenant)
        target = with_query(target, {"language": language})
        return cast("schemas.Audit", self._transport.call("GET", target))

    def download_audit_results(self, tenant: str) -> dict[str, Any]:
        """Downloads the last audit as OSCAL assessment results. Needs the scope `log`. Save the file as `audit.json`, beside its
        signature."""
        target = path("/api/v1/tenants/{}/audit/oscal", tenant)
        return cast("dict[str, Any]", self._transport.call("GET", target))

    def download_audit_report(self, tenant: str, *, language: str | None = None) -> Download:
        """Downloads the last audit as a report for people. Needs the scope `log`. The file has both languages, and begins with the
        wanted one."""
        target = path("/api/v1/tenants/{}/audit/report", tenant)
        target = with_query(target, {"language": language})
        return Download(self._transport, target)

    def download_audit_signature(self, tenant: str) -> dict[str, Any]:
        """Downloads the signature of the OSCAL results of the last audit. Needs the scope `log`. Save the file as `audit.json.dsse`;
        `souverain verify audit.json` then checks both."""
        target = path("/api/v1/tenants/{}/audit/signature", tenant)
        return cast("dict[str, Any]", self._transport.call("GET", target))

    def remove_bucket(self, tenant: str) -> None:
        """Forgets the bucket of a tenant, and its key. Needs the scope `admin`. Deletes nothing in the bucket."""
        target = path("/api/v1/tenants/{}/bucket", tenant)
        self._transport.call("DELETE", target)

    def read_bucket(self, tenant: str) -> schemas.Bucket:
        """Returns the bucket of a tenant, without its key. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}/bucket", tenant)
        return cast("schemas.Bucket", self._transport.call("GET", target))

    def set_bucket(self, tenant: str, body: schemas.NewBucket) -> schemas.Bucket:
        """Tests a bucket, and sends it each later delivery of the tenant, with the log. Needs the scope `admin`. Replaces an earlier
        bucket, whose objects stay."""
        target = path("/api/v1/tenants/{}/bucket", tenant)
        return cast("schemas.Bucket", self._transport.call("PUT", target, body))

    def list_deliveries(self, tenant: str, *, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Delivery]:
        """Lists the deliveries of a tenant and the missing ones, newest first. Needs the scope `read`. This is the word of the server:
        `souverain log deliveries` checks the log without it."""
        target = path("/api/v1/tenants/{}/deliveries", tenant)
        target = with_query(target, {"limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def download_erasures(self, tenant: str) -> Download:
        """Downloads the list of erasures that applies to the snapshots of a tenant. Needs the scope `download`. The list is encrypted.
        If nobody was erased, the status is 404."""
        target = path("/api/v1/tenants/{}/erasures", tenant)
        return Download(self._transport, target)

    def list_holders(self, tenant: str, *, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Holder]:
        """Lists the holders of a tenant by name, with the state of their copies. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}/holders", tenant)
        target = with_query(target, {"limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def remove_holder(self, tenant: str, holder: str) -> None:
        """Removes a holder. Needs the scope `admin`. The copies stay where they are. Plans that name the holder fail until they are
        changed."""
        target = path("/api/v1/tenants/{}/holders/{}", tenant, holder)
        self._transport.call("DELETE", target)

    def read_holder(self, tenant: str, holder: str) -> schemas.Holder:
        """Returns a holder. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}/holders/{}", tenant, holder)
        return cast("schemas.Holder", self._transport.call("GET", target))

    def set_holder(self, tenant: str, holder: str, body: schemas.NewHolder) -> schemas.Holder:
        """Tests a holder, and adds it or changes its options. Needs the scope `admin`. Only the operator may name places beyond the
        settings of the tenant: see docs/api.md."""
        target = path("/api/v1/tenants/{}/holders/{}", tenant, holder)
        return cast("schemas.Holder", self._transport.call("PUT", target, body))

    def set_tenant_id(self, tenant: str, body: schemas.TenantId) -> schemas.TenantId:
        """Ties a tenant to its rows. Only for the operator. An id belongs to one tenant, and cannot change after the first delivery."""
        target = path("/api/v1/tenants/{}/id", tenant)
        return cast("schemas.TenantId", self._transport.call("PUT", target, body))

    def start_job(self, tenant: str, body: schemas.JobRequest, *, idempotency_key: str | None = None) -> schemas.Job:
        """Starts a job. Needs the scope with the name of the command; `prove`, `archive_log` and `audit` need the scope `log`, and
        `preview` needs `plans` and `run`."""
        target = path("/api/v1/tenants/{}/jobs", tenant)
        return cast("schemas.Job", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def leave(self, tenant: str, body: schemas.LeavingTerms, *, idempotency_key: str | None = None) -> schemas.Departure:
        """Ends the deliveries of a tenant with a last one. Only for the operator. Queues a job for each plan. After the receipt, the
        server signs a statement, which `leaving` of the tenant then has. The request can be repeated; `without_receipt` takes effect
        only once the jobs are done. Deletes nothing in the database."""
        target = path("/api/v1/tenants/{}/leave", tenant)
        return cast("schemas.Departure", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def read_log(self, tenant: str, *, cursor: str | None = None, limit: int | None = None) -> schemas.LogPage:
        """Lists the entries of a log with their proofs, newest first. Needs the scope `log`."""
        target = path("/api/v1/tenants/{}/log", tenant)
        target = with_query(target, {"limit": limit})
        return cast("schemas.LogPage", self._transport.call("GET", with_query(target, {"cursor": cursor})))

    def download_log_bundle(self, tenant: str) -> Download:
        """Downloads a log as one file, which anyone can verify offline. Needs the scope `log`. The file is that of `souverain log
        bundle`, and discloses no details of entries."""
        target = path("/api/v1/tenants/{}/log/bundle", tenant)
        return Download(self._transport, target)

    def read_log_key(self, tenant: str) -> schemas.LogKey:
        """Returns the key of a log. Needs the scope `log`."""
        target = path("/api/v1/tenants/{}/log/key", tenant)
        return cast("schemas.LogKey", self._transport.call("GET", target))

    def remove_plan(self, tenant: str, plan: str) -> None:
        """Removes a plan. Needs the scope `plans`. The snapshots of the plan stay."""
        target = path("/api/v1/tenants/{}/plans/{}", tenant, plan)
        self._transport.call("DELETE", target)

    def read_plan(self, tenant: str, plan: str) -> schemas.Plan:
        """Returns a plan. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}/plans/{}", tenant, plan)
        return cast("schemas.Plan", self._transport.call("GET", target))

    def set_plan(self, tenant: str, plan: str, body: schemas.PlanSettings) -> schemas.Plan:
        """Adds a plan, or replaces its settings. Needs the scope `plans`, and the scopes for what the old and the new plan do: see
        docs/api.md."""
        target = path("/api/v1/tenants/{}/plans/{}", tenant, plan)
        return cast("schemas.Plan", self._transport.call("PUT", target, body))

    def resume_tenant(self, tenant: str, *, idempotency_key: str | None = None) -> schemas.Tenant:
        """Lets a suspended tenant run jobs again. Only for the operator. Other settings stay as they are."""
        target = path("/api/v1/tenants/{}/resume", tenant)
        return cast("schemas.Tenant", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def read_snapshot(self, tenant: str, cid: str) -> schemas.SnapshotDetails:
        """Returns a snapshot with its contents. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}/snapshots/{}", tenant, cid)
        return cast("schemas.SnapshotDetails", self._transport.call("GET", target))

    def download_snapshot(self, tenant: str, cid: str) -> Download:
        """Downloads a snapshot as an encrypted CAR file. Needs the scope `download`, and adds an entry to the log. If it finds damage,
        the transfer ends with an error. The file is the same each time, so a download can resume with `Range`."""
        target = path("/api/v1/tenants/{}/snapshots/{}/car", tenant, cid)
        return Download(self._transport, target)

    def list_subscribers(self, tenant: str, *, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Subscriber]:
        """Lists the subscribers of a tenant and the requests that wait for a confirmation, by fingerprint. Needs the scope `read`."""
        target = path("/api/v1/tenants/{}/subscribers", tenant)
        target = with_query(target, {"limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def remove_subscriber(self, tenant: str, fingerprint: str) -> None:
        """Removes a subscriber, or refuses a request. Only for the operator. Later deliveries are not encrypted to the keys that only
        this subscriber brought."""
        target = path("/api/v1/tenants/{}/subscribers/{}", tenant, fingerprint)
        self._transport.call("DELETE", target)

    def confirm_subscriber(self, tenant: str, fingerprint: str, *, idempotency_key: str | None = None) -> schemas.Subscriber:
        """Lets a node that waits for a confirmation have deliveries. Only for the operator. First compare the fingerprint with the one
        that the tenant sees."""
        target = path("/api/v1/tenants/{}/subscribers/{}/confirm", tenant, fingerprint)
        return cast("schemas.Subscriber", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def suspend_tenant(self, tenant: str, *, idempotency_key: str | None = None) -> schemas.Tenant:
        """Stops the jobs, schedules and agent of a tenant. Only for the operator. Other settings stay as they are."""
        target = path("/api/v1/tenants/{}/suspend", tenant)
        return cast("schemas.Tenant", self._transport.call("POST", target, key=new_key(idempotency_key)))

    def revoke_tickets(self, tenant: str) -> schemas.RevokedTickets:
        """Revokes the open tickets of a tenant, and refuses the requests that wait for a confirmation. Only for the operator.
        Subscribers stay."""
        target = path("/api/v1/tenants/{}/tickets", tenant)
        return cast("schemas.RevokedTickets", self._transport.call("DELETE", target))

    def create_ticket(self, tenant: str, body: schemas.NewTicket, *, idempotency_key: str | None = None) -> schemas.IssuedTicket:
        """Issues a ticket, with which one node subscribes to the deliveries of a tenant. Only for the operator."""
        target = path("/api/v1/tenants/{}/tickets", tenant)
        return cast("schemas.IssuedTicket", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def list_tokens(self, *, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Token]:
        """Lists tokens by id. The operator gets all tokens. Others get their own, and those that were created with it."""
        target = path("/api/v1/tokens")
        target = with_query(target, {"limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)

    def create_token(self, body: schemas.TokenRequest, *, idempotency_key: str | None = None) -> schemas.NewToken:
        """Creates a narrower token. The new token ends at the latest when that of the request expires or is revoked."""
        target = path("/api/v1/tokens")
        return cast("schemas.NewToken", self._transport.call("POST", target, body, key=new_key(idempotency_key)))

    def revoke_token(self, id: str) -> None:
        """Revokes a token, and all that were created with it. A caller can revoke the tokens that it can list."""
        target = path("/api/v1/tokens/{}", id)
        self._transport.call("DELETE", target)

    def list_usage(self, *, tenant: str | None = None, cursor: str | None = None, limit: int | None = None) -> Page[schemas.Usage]:
        """Lists the work of each tenant, in total and by day. Needs the scope `read`."""
        target = path("/api/v1/usage")
        target = with_query(target, {"tenant": tenant, "limit": limit})
        return Page(lambda cursor: self._transport.call("GET", with_query(target, {"cursor": cursor})), cursor)
