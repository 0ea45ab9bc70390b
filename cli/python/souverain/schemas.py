# cli/python/generate.py writes this file from docs/openapi.json. Do not edit it.
"""The schemas of the API, as types of dictionaries. docs/openapi.json describes their members."""

from typing import Any, Literal, NotRequired, TypeAlias, TypedDict


class Failure(TypedDict):
    """Error with its causes, and the next step."""

    code: NotRequired[str | None]
    error: str
    hint: NotRequired[str | None]
    retryable: NotRequired[bool | None]


class FoundTenant(TypedDict):
    """Tenant of the database that the server did not have."""

    failure: NotRequired[Failure | None]
    id: str
    name: str


class AddedTenants(TypedDict):
    """Result of adding all tenants of a database."""

    known: int
    remaining: int
    tenants: list[FoundTenant]


class AllTenants(TypedDict):
    """Request to add all tenants of a database."""

    dry_run: NotRequired[bool]
    name_by_id: NotRequired[bool]
    plan: str


class Audit(TypedDict):
    """Last result of `souverain audit`."""

    date: str
    digest: str
    expires: str
    failures: int
    page: dict[str, Any]


class Bucket(TypedDict):
    """Bucket that gets each delivery of a tenant, and its log."""

    bucket: str
    endpoint: NotRequired[str | None]
    region: NotRequired[str | None]
    warnings: list[str]


CarFile: TypeAlias = bytes


Time: TypeAlias = str


Severity: TypeAlias = Literal["warning", "error", "critical"]


class Channel(TypedDict):
    """Channel for alerts, with the result of its last delivery."""

    failure: NotRequired[Failure | None]
    last_attempt: NotRequired[Time | None]
    name: str
    pending: int
    severity: Severity
    tenant: NotRequired[str | None]
    transport: str


class Closing(TypedDict):
    """End of a request that is refused, withdrawn or answered in another way."""

    reason: NotRequired[str | None]


SubscriberState: TypeAlias = Literal["active", "pending"]


SubscriberVia: TypeAlias = Literal["node", "portal"]


class Subscriber(TypedDict):
    """Node or key that gets the deliveries of a tenant, or has asked to."""

    fingerprint: str
    node: str
    recipients: list[str]
    since: Time
    state: SubscriberState
    via: SubscriberVia


class RestoreStatus(TypedDict):
    """Tenant for which the server signs nothing, because its home may have gone back in time."""

    notes: list[str]
    reason: str
    recipients: list[str]
    resumed: bool
    revoked: list[str]
    subscribers: list[Subscriber]
    tenant: str
    waits_for: list[str]


class ConfirmedRestores(TypedDict):
    """Result of confirming a restore."""

    tenants: list[RestoreStatus]


class CopyCounts(TypedDict):
    """Numbers of the copies at a holder, by their states."""

    copied: int
    failed: int
    pending: int
    released: int
    unconfirmed: int


class CopyOptions(TypedDict):
    """Options of `souverain copy`."""

    to: NotRequired[list[str]]


class Work(TypedDict):
    """Sums of finished jobs."""

    failed: int
    jobs: int
    rows: int
    seconds: int
    written: int


class DayOfWork(TypedDict):
    """Work of one day in UTC."""

    start: Time
    work: Work


class DecidedRow(TypedDict):
    """Row whose data a tenant gets from now on."""

    id: str
    label: NotRequired[str | None]
    tenant: str


class DecidedRows(TypedDict):
    """Result of a decision about rows."""

    tenants: list[DecidedRow]


DeliveryState: TypeAlias = Literal["confirmed", "unconfirmed", "late", "missing"]


class Delivery(TypedDict):
    """Delivery of a plan, or the time at which one was due and did not come."""

    count: int
    due: NotRequired[Time | None]
    id: str
    plan: str
    received: NotRequired[Time | None]
    received_by: NotRequired[str | None]
    snapshot: NotRequired[str | None]
    state: DeliveryState
    time: Time


class Leaving(TypedDict):
    """Departure of a tenant. All members are empty until its last deliveries are confirmed."""

    keep_until: NotRequired[Time | None]
    snapshots: list[str]
    statement: NotRequired[str | None]


class Departure(TypedDict):
    """Progress of a departure."""

    jobs: list[str]
    leaving: NotRequired[Leaving | None]


DrillOptions = TypedDict(
    "DrillOptions",
    {
        "against": NotRequired[list[str]],
        "as_node": NotRequired[bool],
        "block": NotRequired[list[str]],
        "capsule": NotRequired[str | None],
        "check": NotRequired[list[str]],
        "check_sql": NotRequired[list[str]],
        "check_timeout": NotRequired[str | None],
        "erasures": NotRequired[list[str]],
        "every": NotRequired[str | None],
        "from": NotRequired[list[str]],
        "ignore_erasures": NotRequired[bool],
        "scratch": NotRequired[str | None],
        "swarm_key": NotRequired[str | None],
        "trust_snapshot": NotRequired[bool],
    },
)


class ErasedAccount(TypedDict):
    """Last erasure of the person in a row."""

    hash: str
    number: int
    time_ms: int


class ErasedAccounts(TypedDict):
    """Accounts that were erased, oldest first."""

    accounts: list[ErasedAccount]
    key: str
    more: bool
    now_ms: int


ExportOptions = TypedDict(
    "ExportOptions",
    {
        "accept_gap": NotRequired[bool],
        "accept_smaller": NotRequired[bool],
        "credentials": NotRequired[str | None],
        "each_tenant": NotRequired[str | None],
        "encoding": NotRequired[str | None],
        "endpoint": NotRequired[str | None],
        "exclude": NotRequired[list[str]],
        "exclude_caches": NotRequired[bool],
        "exclude_from": NotRequired[list[str]],
        "exclude_larger_than": NotRequired[str | None],
        "exclude_table": NotRequired[list[str]],
        "files": NotRequired[list[str]],
        "files_from": NotRequired[str | None],
        "fill_short_rows": NotRequired[bool],
        "foreign_rows": NotRequired[str | None],
        "from": NotRequired[str | None],
        "header": NotRequired[bool],
        "level": NotRequired[int | None],
        "map": NotRequired[str | None],
        "mode": NotRequired[str | None],
        "new_keys": NotRequired[bool],
        "no_header": NotRequired[bool],
        "one_file_system": NotRequired[bool],
        "pad": NotRequired[bool],
        "post_quantum": NotRequired[bool],
        "purge_deleted": NotRequired[str | None],
        "region": NotRequired[str | None],
        "reread": NotRequired[bool],
        "reread_every": NotRequired[str | None],
        "separator": NotRequired[str | None],
        "shared": NotRequired[list[str]],
        "shared_files": NotRequired[list[str]],
        "skip_empty_rows": NotRequired[bool],
        "skip_lines": NotRequired[int | None],
        "skip_unreadable": NotRequired[bool],
        "source": NotRequired[list[str]],
        "table": NotRequired[list[str]],
        "tag": NotRequired[list[str]],
        "tenant": NotRequired[str | None],
        "tenant_schema": NotRequired[str | None],
        "tenants": NotRequired[str | None],
        "to": NotRequired[list[str]],
        "trim": NotRequired[bool],
        "trust_times": NotRequired[bool],
    },
)


HolderExports: TypeAlias = Literal["all", "named"]


HolderKind: TypeAlias = Literal["directory", "s3", "gs", "az", "peer", "kubo", "pin", "cluster"]


class Holder(TypedDict):
    """Place that keeps copies of the snapshots of a tenant."""

    address: NotRequired[str | None]
    copies: CopyCounts
    endpoint: NotRequired[str | None]
    exports: HolderExports
    keep_at_least: NotRequired[str | None]
    kind: NotRequired[HolderKind | None]
    last_check: NotRequired[Time | None]
    last_copy: NotRequired[Time | None]
    limit: NotRequired[str | None]
    name: str
    of_tenant: bool
    plans: list[str]
    problem: NotRequired[str | None]
    region: NotRequired[str | None]
    warnings: list[str]


IncidentKind: TypeAlias = (
    Literal["run_failed", "run_missed", "damage", "low_disk_space", "log_conflict", "token_expires", "invalid_settings", "agent_failed",
    "copy_failed", "delivery_missed", "delivery_smaller", "delivery_stopped", "ticket_reused", "test"]
)


class Incident(TypedDict):
    """Problem from its beginning to its end."""

    began: Time
    ended: NotRequired[Time | None]
    failure: Failure
    id: str
    kind: IncidentKind
    severity: Severity
    subject: NotRequired[str | None]
    tenant: NotRequired[str | None]


class IssuedTicket(TypedDict):
    """Ticket for `souverain subscribe`."""

    addresses: list[str]
    expires: Time
    ticket: str


class JobProgress(TypedDict):
    """Progress of the present step of a job."""

    bytes: int
    seconds: int
    step: str
    total: NotRequired[int | None]


Reason: TypeAlias = Literal["error", "usage", "damage", "incomplete", "bug", "quota", "killed", "refused"]


class ExportJob(TypedDict):
    command: Literal["export"]
    dry_run: NotRequired[bool]
    options: NotRequired[ExportOptions]
    sources: list[str]
    whole_database: NotRequired[bool]


class RunJob(TypedDict):
    accept_gap: NotRequired[bool]
    accept_smaller: NotRequired[bool]
    command: Literal["run"]
    new_keys: NotRequired[bool]
    only: NotRequired[list[str]]
    plan: str
    purge_deleted: NotRequired[str | None]
    reread: NotRequired[bool]


class VerifyJob(TypedDict):
    """Verifies one snapshot, or all. A home without an identity verifies the encrypted blocks."""

    command: Literal["verify"]
    repair: NotRequired[bool]
    sample: NotRequired[str | None]
    snapshot: NotRequired[str | None]


class PullJob(TypedDict):
    backend: NotRequired[str | None]
    command: Literal["pull"]
    gateway: NotRequired[list[str]]
    kubo_auth: NotRequired[str | None]
    peer: NotRequired[list[str]]
    snapshot: str
    stream: NotRequired[list[str]]
    swarm_key: NotRequired[str | None]


ShareJob = TypedDict(
    "ShareJob",
    {
        "command": Literal["share"],
        "snapshot": str,
        "with": NotRequired[list[str]],
        "without": NotRequired[list[str]],
    },
)


class PinOptions(TypedDict):
    """Options of `souverain pin add`."""

    backend: NotRequired[str | None]
    kubo_auth: NotRequired[str | None]
    pin_service: NotRequired[str | None]
    wait: NotRequired[str | None]


class PinJob(TypedDict):
    command: Literal["pin"]
    options: PinOptions
    snapshot: str


class KeepRules(TypedDict):
    """Rules of `souverain forget`. Without any, all snapshots stay."""

    keep_daily: NotRequired[int | None]
    keep_hourly: NotRequired[int | None]
    keep_last: NotRequired[int | None]
    keep_monthly: NotRequired[int | None]
    keep_tag: NotRequired[list[str]]
    keep_weekly: NotRequired[int | None]
    keep_within: NotRequired[str | None]
    keep_yearly: NotRequired[int | None]


class ForgetJob(TypedDict):
    """Forgets one snapshot, or those that the rules do not keep."""

    accept_gap: NotRequired[bool]
    all: NotRequired[bool]
    backend: NotRequired[str | None]
    command: Literal["forget"]
    dry_run: NotRequired[bool]
    erase: NotRequired[bool]
    kubo_auth: NotRequired[str | None]
    leftovers: NotRequired[bool]
    prune: NotRequired[bool]
    rules: NotRequired[KeepRules]
    snapshot: NotRequired[str | None]
    tag: NotRequired[str | None]
    unpin: NotRequired[bool]


class PruneJob(TypedDict):
    command: Literal["prune"]
    dry_run: NotRequired[bool]
    leftovers: NotRequired[bool]
    max_unused: NotRequired[str | None]


class AnonymizeJob(TypedDict):
    """Masks a live database."""

    command: Literal["anonymize"]
    domain: NotRequired[str | None]
    dry_run: NotRequired[bool]
    encoding: NotRequired[str | None]
    ephemeral: NotRequired[bool]
    exclude_table: NotRequired[list[str]]
    fill_short_rows: NotRequired[bool]
    foreign_rows: NotRequired[str | None]
    header: NotRequired[bool]
    map: NotRequired[str | None]
    mode: NotRequired[str | None]
    no_header: NotRequired[bool]
    post_quantum: NotRequired[bool]
    report: NotRequired[list[str]]
    rules: str
    separator: NotRequired[str | None]
    shared: NotRequired[list[str]]
    skip_empty_rows: NotRequired[bool]
    skip_lines: NotRequired[int | None]
    source: str
    tag: NotRequired[list[str]]
    tenant: NotRequired[str | None]
    tenant_schema: NotRequired[str | None]
    to: NotRequired[list[str]]
    trim: NotRequired[bool]
    where: NotRequired[list[str]]
    whole_database: NotRequired[bool]


TableFormat: TypeAlias = Literal["csv", "xlsx"]


PersonLanguage: TypeAlias = Literal["en", "fr"]


class SubjectExportJob(TypedDict):
    """Exports the data of a person. Only `POST /requests/exports` starts it."""

    all_tenants: NotRequired[bool]
    command: Literal["subject_export"]
    format: TableFormat
    language: NotRequired[PersonLanguage | None]
    portable: bool
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]


class SubjectEraseJob(TypedDict):
    """Erases a person. Only `POST /requests/erasures` starts it."""

    all_tenants: NotRequired[bool]
    command: Literal["subject_erase"]
    dry_run: bool
    request: NotRequired[str | None]
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]


class ProveJob(TypedDict):
    """Proves that an entry is in the log."""

    action: NotRequired[str | None]
    command: Literal["prove"]
    entry: str
    origin: NotRequired[str | None]
    output: NotRequired[str | None]


class ArchiveLogJob(TypedDict):
    command: Literal["archive_log"]
    dry_run: NotRequired[bool]
    older_than: NotRequired[str | None]
    origin: NotRequired[str | None]


class AuditJob(TypedDict):
    """Makes an audit. The job is done also if checks fail."""

    command: Literal["audit"]


class VerifyOptions(TypedDict):
    """Options of `souverain verify`."""

    repair: NotRequired[bool]
    sample: NotRequired[str | None]


class PlanSettings(TypedDict):
    """Settings of a plan. Other keys in `plans.toml` stay as they are."""

    accept_warnings: NotRequired[list[str]]
    after: NotRequired[str | None]
    agent: NotRequired[bool]
    before: NotRequired[str | None]
    car: NotRequired[str | None]
    changes: NotRequired[str | None]
    copy: NotRequired[CopyOptions]
    drill: NotRequired[DrillOptions]
    every: NotRequired[str | None]
    export: NotRequired[ExportOptions]
    forget: NotRequired[KeepRules]
    hook_timeout: NotRequired[str | None]
    max_age: NotRequired[str | None]
    pin: NotRequired[PinOptions]
    schedule: NotRequired[str | None]
    sources: list[str]
    time_zone: NotRequired[str | None]
    verify: NotRequired[VerifyOptions]
    whole_database: NotRequired[bool]


class PreviewJob(TypedDict):
    """Describes what a plan with these settings would export, and saves nothing. docs/api.md describes the result."""

    command: Literal["preview"]
    plan: str
    settings: PlanSettings


JobRequest: TypeAlias = (
    ExportJob | RunJob | VerifyJob | PullJob | ShareJob | PinJob | ForgetJob | PruneJob | AnonymizeJob | SubjectExportJob |
    SubjectEraseJob | ProveJob | ArchiveLogJob | AuditJob | PreviewJob
)


JobState: TypeAlias = Literal["waiting", "running", "done", "failed", "cancelled"]


class Job(TypedDict):
    """Run of a command."""

    attempts: int
    cancelling: bool
    created: Time
    failure: NotRequired[Failure | None]
    finished: NotRequired[Time | None]
    id: str
    progress: NotRequired[JobProgress | None]
    reason: NotRequired[Reason | None]
    request: JobRequest
    results: NotRequired[list[dict[str, Any]] | None]
    results_omitted: int
    snapshot: NotRequired[str | None]
    started: NotRequired[Time | None]
    state: JobState
    task: NotRequired[str | None]
    tenant: str
    token: NotRequired[str | None]
    warnings: int


class LastRun(TypedDict):
    """Last run that succeeded or failed."""

    failure: NotRequired[Failure | None]
    finished: Time
    job: NotRequired[str | None]
    reason: NotRequired[Reason | None]
    seconds: NotRequired[int | None]


class LeavingTerms(TypedDict):
    """Terms of a departure."""

    keep: NotRequired[str | None]
    without_receipt: NotRequired[bool]


class LogKey(TypedDict):
    """Public key that verifies a log."""

    vkey: str


class ProvenEntry(TypedDict):
    """Entry of a log."""

    proof: str
    seq: int


class LogPage(TypedDict):
    """Entries of a log. All proofs have the same checkpoint."""

    controls: list[ProvenEntry]
    items: list[ProvenEntry]
    next: NotRequired[str | None]
    size: int
    vkey: str


class Maintenance(TypedDict):
    """Cron expressions for commands that concern the whole home."""

    archive_log: NotRequired[str | None]
    prune: NotRequired[str | None]
    time_zone: NotRequired[str | None]
    verify: NotRequired[str | None]


class MissedRun(TypedDict):
    """Scheduled run that did not start in time. The next successful run clears it."""

    failure: Failure
    time: Time


class NewBucket(TypedDict):
    """Bucket of S3, with its key."""

    bucket: str
    endpoint: str
    key_id: str
    region: NotRequired[str | None]
    secret: str


class PersonRow(TypedDict):
    """The only row that has a value in a column."""

    column: str
    table: str
    value: str


class NewDownloadLink(TypedDict):
    """Request for a link that only downloads. It needs `tenant` or `tenant_id`, unless the token has a tenant."""

    company: NotRequired[str | None]
    expires_in: NotRequired[str | None]
    language: NotRequired[str | None]
    return_url: NotRequired[str | None]
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]
    who: NotRequired[PersonRow | None]


class NewHolder(TypedDict):
    """Holder with the options of `souverain copy add`. If the holder exists, those that are left out keep their values."""

    address: str
    credentials: NotRequired[str | None]
    credentials_file: NotRequired[str | None]
    endpoint: NotRequired[str | None]
    exports: NotRequired[HolderExports | None]
    keep_at_least: NotRequired[str | None]
    key_id: NotRequired[str | None]
    limit: NotRequired[str | None]
    region: NotRequired[str | None]
    secret: NotRequired[str | None]


class NewPortalLink(TypedDict):
    """Request for a link. It needs `tenant` or `tenant_id`, unless the token has a tenant."""

    company: NotRequired[str | None]
    language: NotRequired[str | None]
    name: NotRequired[str | None]
    return_url: NotRequired[str | None]
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]
    who: NotRequired[PersonRow | None]


SubjectRight: TypeAlias = Literal["access", "portability", "erasure"]


class PersonIdentifier(TypedDict):
    """Value of an identity column, such as an e-mail address. It never selects a row by its key."""

    identifier: str


Person: TypeAlias = PersonIdentifier | PersonRow | str


class NewSubjectRequest(TypedDict):
    """Request that is answered later."""

    kind: SubjectRight
    received: NotRequired[str | None]
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]
    who: Person


class Quota(TypedDict):
    """Limits of a tenant."""

    bandwidth: NotRequired[int | None]
    bytes: NotRequired[int | None]
    job_seconds: NotRequired[int | None]
    jobs: NotRequired[int | None]


class TenantSettings(TypedDict):
    """Rights and limits of a tenant."""

    listen: NotRequired[list[str]]
    maintenance: NotRequired[Maintenance]
    quota: NotRequired[Quota]
    roots: NotRequired[list[str]]
    suspended: NotRequired[bool]
    urls: NotRequired[list[str]]


class NewTenant(TypedDict):
    """Name and keys of a new tenant."""

    name: str
    recipients: list[str]
    settings: NotRequired[TenantSettings]
    tenant_id: NotRequired[str | None]


class NewTicket(TypedDict):
    """Request for a ticket."""

    addresses: NotRequired[list[str]]
    expires_in: NotRequired[str | None]
    id: NotRequired[str | None]


Scope: TypeAlias = (
    Literal["read", "download", "export", "run", "verify", "pull", "share", "pin", "forget", "prune", "anonymize", "log", "plans",
    "metrics", "admin", "subject", "portal"]
)


class Token(TypedDict):
    """Token without its secret."""

    created: Time
    expires: Time
    id: str
    last_used: NotRequired[Time | None]
    name: str
    parent: NotRequired[str | None]
    scopes: list[Scope]
    session: bool
    tenant: NotRequired[str | None]


class NewToken(TypedDict):
    """Token with its secret, which the server does not store."""

    secret: str
    token: Token


class TableOwner(TypedDict):
    """Owner of the rows of a table."""

    columns: NotRequired[list[str] | None]
    name: str
    needs_look: bool
    owner: str
    parents: list[str]
    reason: str
    withheld: list[str]


class Owners(TypedDict):
    """Tables of the database of a plan, as its map divides them now."""

    notes: list[str]
    tables: list[TableOwner]
    undecided: list[Failure]


class PersonErasureRequest(TypedDict):
    """Request to erase a person."""

    all_tenants: NotRequired[bool]
    dry_run: NotRequired[bool]
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]
    who: Person


class PersonExport(TypedDict):
    """Job of an export, with the link to its result."""

    expires: Time
    job: Job
    url: str


class PersonExportRequest(TypedDict):
    """Request for the data of a person."""

    all_tenants: NotRequired[bool]
    expires_in: NotRequired[str | None]
    format: NotRequired[TableFormat]
    language: NotRequired[PersonLanguage | None]
    portable: NotRequired[bool]
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]
    who: Person


class SnapshotCopy(TypedDict):
    """Copy at another holder."""

    checked: NotRequired[Time | None]
    holder: str
    time: Time


class Snapshot(TypedDict):
    """Finished export."""

    bytes: NotRequired[int | None]
    cid: str
    copies: list[SnapshotCopy]
    created: Time
    damaged: bool
    erasable: bool
    job: NotRequired[str | None]
    lacks_data: NotRequired[bool]
    rows: NotRequired[int | None]
    sources: list[str]
    tags: list[str]
    tenant: str
    verified: NotRequired[Time | None]
    written: NotRequired[int | None]


class Plan(TypedDict):
    """Plan with its state."""

    delivered: NotRequired[Time | None]
    interval_seconds: NotRequired[int | None]
    job: NotRequired[str | None]
    last_good: NotRequired[Snapshot | None]
    last_run: NotRequired[LastRun | None]
    max_age_seconds: NotRequired[int | None]
    missed: NotRequired[MissedRun | None]
    name: str
    next_run: NotRequired[Time | None]
    overdue: bool
    restricted: bool
    settings: PlanSettings
    tenant: str
    warnings: list[Failure]


class PortalLink(TypedDict):
    """Link to a page of one tenant. It works once."""

    expires: Time
    tenant: str
    url: str


class Problem(TypedDict):
    """Error as in RFC 9457."""

    code: NotRequired[str]
    detail: str
    hint: NotRequired[str | None]
    retryable: NotRequired[bool]
    status: int
    title: str
    type: str


class Register(TypedDict):
    """Description of the tables, files and formats that tenants get, in three forms. It names no tenant."""

    html: str
    json: str
    markdown: str


class Reminder(TypedDict):
    """Tenant without a recent copy of its own."""

    copy: NotRequired[Time | None]
    delivered: NotRequired[Time | None]
    has_key: bool
    last_download: NotRequired[Time | None]
    tenant: str
    tenant_id: str


class RemovedTenant(TypedDict):
    """Result of removing a tenant."""

    moved_to: str


class RestoredTenant(TypedDict):
    """Tenant whose subscribers the operator has checked."""

    revoke: NotRequired[list[str]]
    tenant: str


class RestoreConfirmation(TypedDict):
    """Confirmation that the homes of tenants were restored."""

    force: NotRequired[bool]
    tenants: list[RestoredTenant]


class RevokedTickets(TypedDict):
    """Result of revoking tickets."""

    requests: int
    tickets: int


class RosterCause(TypedDict):
    """Cause for which deliveries fail."""

    cause: str
    failure: Failure
    plan: NotRequired[str | None]
    severity: str
    tenants: int


RosterState: TypeAlias = (
    Literal["stopped", "failed", "overdue", "no_key", "not_fetched", "waiting", "suspended", "delivered", "holds", "left"]
)


class RosterEntry(TypedDict):
    """State of the deliveries to a tenant."""

    cause: NotRequired[str | None]
    current: NotRequired[Time | None]
    delivered: NotRequired[Time | None]
    failure: NotRequired[Failure | None]
    has_key: bool
    id: NotRequired[str | None]
    name: str
    pending: int
    periods: list[Delivery]
    plan: NotRequired[str | None]
    received: NotRequired[Time | None]
    running: bool
    severity: str
    since: NotRequired[Time | None]
    state: RosterState


class RosterSummary(TypedDict):
    """State of the deliveries to all tenants."""

    causes: list[RosterCause]
    healthy: bool
    notes: list[str]
    pending: int
    plans: list[str]
    running: bool
    states: dict[str, int]
    tenants: int


RowChoice: TypeAlias = Literal["follow", "accept", "move"]


class RowDecision(TypedDict):
    """Decision about tenants whose ids no longer lead to their rows."""

    decision: RowChoice
    dry_run: NotRequired[bool]
    id: NotRequired[str | None]
    tenants: list[str]


class Session(TypedDict):
    """Server and caller of a request."""

    hosted: bool
    now: Time
    token: Token
    version: str


class Stream(TypedDict):
    """Table or file tree."""

    bytes: int
    name: str
    rows: NotRequired[int | None]


class SnapshotDetails(TypedDict):
    """Snapshot with its contents."""

    snapshot: Snapshot
    streams: NotRequired[list[Stream] | None]


class SubjectRequest(TypedDict):
    """Request of a person. It never names the person."""

    closed: NotRequired[Time | None]
    due: Time
    id: str
    kind: SubjectRight
    overdue: bool
    received: Time
    tenant: NotRequired[str | None]
    tenant_id: NotRequired[str | None]


class Tenant(TypedDict):
    """Home of a tenant."""

    addresses: list[str]
    has_key: bool
    home: NotRequired[str | None]
    id: NotRequired[str | None]
    last_download: NotRequired[Time | None]
    leaving: NotRequired[Leaving | None]
    name: str
    open_tickets: int
    problem: NotRequired[Failure | None]
    settings: TenantSettings
    snapshots: int
    stored_bytes: int
    subscribers: list[Subscriber]
    write_only: bool


class TenantId(TypedDict):
    """Tie of a tenant to its rows."""

    id: str


class TokenRequest(TypedDict):
    """Rights of a new token. It cannot have more than the token that creates it."""

    expires_in: NotRequired[str | None]
    name: NotRequired[str | None]
    scopes: list[Scope]
    tenant: NotRequired[str | None]


class Usage(TypedDict):
    """Work of the jobs of a tenant, and of the deliveries to it."""

    days: list[DayOfWork]
    delivered: NotRequired[dict[str, int]]
    failures: dict[str, int]
    tenant: str
    total: Work
