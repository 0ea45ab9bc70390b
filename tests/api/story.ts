// The story "A SaaS with three tenants", with a client whose types openapi-typescript generates.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import createClient from "openapi-fetch";
import type { paths } from "./api.js";

const [baseUrl, recipient] = process.argv.slice(2);
const connect = (token?: string) => createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });
const operator = connect(process.env.TOKEN);
const nextAlert = async () => JSON.parse(await readFile("alerts", "utf8")).title;

async function scheduleAndRun(tenant: string, folder: string) {
  const plan = await operator.PUT("/api/v1/tenants/{tenant}/plans/{plan}", {
    params: { path: { tenant, plan: "files" } },
    body: { sources: [resolve(tenant, folder)], schedule: "@yearly", time_zone: "Europe/Paris" },
  });
  assert(plan.data?.next_run);
  const job = await operator.POST("/api/v1/tenants/{tenant}/jobs", {
    params: { path: { tenant }, header: { "Idempotency-Key": tenant + folder } },
    body: { command: "run", plan: "files" },
  });
  const params = { path: { id: job.data!.id } };
  await operator.GET("/api/v1/jobs/{id}/events", { params, parseAs: "text" });
  return (await operator.GET("/api/v1/jobs/{id}", { params })).data?.state;
}

for (const name of ["acme", "birch", "cedar"]) {
  const body = { name, recipients: [recipient], settings: { roots: [resolve(name)] } };
  assert((await operator.POST("/api/v1/tenants", { body })).data?.write_only);
}
assert.equal(await scheduleAndRun("acme", "uploads"), "done");
assert.equal(await scheduleAndRun("cedar", "uploads"), "done");
assert.equal(await scheduleAndRun("birch", "upload"), "failed");
assert.equal(await nextAlert(), "birch/files: a run failed");
assert.equal(await scheduleAndRun("birch", "uploads"), "done");
assert.equal(await nextAlert(), "Resolved: birch/files: a run failed");

const cedar = connect((await operator.POST("/api/v1/tokens", { body: { scopes: ["read", "download"], tenant: "cedar" } })).data?.secret);
const params = { path: (await cedar.GET("/api/v1/plans")).data!.items[0].last_good! };
const car = await cedar.GET("/api/v1/tenants/{tenant}/snapshots/{cid}/car", { params, parseAs: "arrayBuffer" });
await writeFile("cedar.car", Buffer.from(car.data!));
assert((await operator.DELETE("/api/v1/tenants/{tenant}", { params })).data?.moved_to);
assert.equal((await cedar.GET("/api/v1/plans")).error?.status, 401);
