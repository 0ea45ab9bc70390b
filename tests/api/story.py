"""The story "A SaaS with three tenants", with a client that openapi-python-client generates."""

import json
import os
import pathlib
import sys

from souverain_client import AuthenticatedClient, models
from souverain_client.api.jobs import follow_job, read_job, start_job
from souverain_client.api.plans import list_plans, set_plan
from souverain_client.api.snapshots import download_snapshot
from souverain_client.api.tenants import add_tenant, remove_tenant
from souverain_client.api.tokens import create_token

url, recipient = sys.argv[1:]
operator = AuthenticatedClient(url, os.environ["TOKEN"])


def schedule_and_run(tenant, folder):
    settings = models.PlanSettings([os.path.abspath(f"{tenant}/{folder}")], schedule="@yearly", time_zone="Europe/Paris")
    assert set_plan.sync(tenant, "files", client=operator, body=settings).next_run
    request = models.RunJob(command=models.RunJobCommand.RUN, plan="files")
    job = start_job.sync(tenant, client=operator, body=request, idempotency_key=tenant + folder)
    follow_job.sync_detailed(job.id, client=operator)
    return read_job.sync(job.id, client=operator)


def next_alert():
    return json.loads(pathlib.Path("alerts").read_text())["title"]


for name in "acme", "birch", "cedar":
    settings = models.TenantSettings(roots=[os.path.abspath(name)])
    assert add_tenant.sync(client=operator, body=models.NewTenant(name, [recipient], settings)).write_only
jobs = [schedule_and_run("acme", "uploads"), schedule_and_run("cedar", "uploads"), schedule_and_run("birch", "upload")]
assert [job.state for job in jobs] == ["done", "done", "failed"], jobs
assert next_alert() == "birch/files: a run failed"
assert schedule_and_run("birch", "uploads").state == "done"
assert next_alert() == "Resolved: birch/files: a run failed"

rights = models.TokenRequest([models.Scope.READ, models.Scope.DOWNLOAD], tenant="cedar")
cedar = AuthenticatedClient(url, create_token.sync(client=operator, body=rights).secret)
[plan] = list_plans.sync(client=cedar).items
pathlib.Path("cedar.car").write_bytes(download_snapshot.sync("cedar", plan.last_good.cid, client=cedar).payload.read())
assert remove_tenant.sync("cedar", client=operator).moved_to
assert list_plans.sync(client=cedar).status == 401
