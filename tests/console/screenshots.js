// Makes pictures that do not depend on the day or the machine, and compares them.

import pixelmatch from 'pixelmatch';
import { PNG } from 'pngjs';
import { logPage, tamper } from './example-log.js';

/** Time of the pictures, some hours after the entries of the example log. */
const NOW = Date.parse('2026-01-02T09:41:00Z');
/** Ages of the snapshots in hours. The sizes derive from them. */
const AGES = { 'lumen-dental/nightly': 30, 'nordwind-cargo/nightly': 9, 'papeterie-huet/nightly': 8, 'lumen-dental/uploads': 3 };
/** Ages of the first requests of persons in days. */
const REQUEST_AGES = [45, 33, 27, 2];
/** Side of the squares of pixels whose averages are compared. Averages hide differences in antialiasing. */
const CELL = 4;
export const CHANGED_CELLS_MAX = 6;

const ago = (hours) => new Date(NOW - hours * 3600_000).toISOString();
const ageOf = (tenant, plan) => AGES[`${tenant}/${plan}`] ?? 2;

/** Replaces times, durations and sizes in an object of the API. */
function steady(_, item) {
  if (item?.now) return { ...item, now: ago(0) };
  if (item?.next_run) return { ...item, next_run: ago(-17) };
  if (item?.began) return { ...item, began: ago(1) };
  if (item?.transport) return { ...item, last_attempt: ago(1) };
  if (item?.scopes) return { ...item, last_used: ago(0.01), expires: ago({ grafana: -125, operator: -2140 }[item.name] ?? -11) };
  if (item?.stored_bytes) return { ...item, stored_bytes: (item.name.charCodeAt(0) - 100) * 2 ** 34 };
  if (item?.last_copy) return { ...item, last_copy: ago(9) };
  if (item?.due && item.kind) return steadyRequest(item);
  if (item?.type === 'preview') return { ...item, bytes: item.rows * 900, tables: item.tables.sort((a, b) => a.name.localeCompare(b.name)) };
  if (item?.days) return { ...item, days: Array.from({ length: 30 }, (_, day) => workOfDay(item, day)) };
  if (item?.cid) {
    const hours = ageOf(item.tenant, item.tags[0]);
    return { ...item, created: ago(hours), verified: item.verified && ago(hours), bytes: hours * 1.5e9 };
  }
  if (item?.request && item.finished) {
    const hours = item.failure ? 1 : ageOf(item.tenant, item.task);
    return { ...item, started: ago(hours * 1.01), finished: ago(hours) };
  }
  if (item?.name && item.bytes) return { ...item, bytes: item.rows ? item.rows * 900 : 2.99e9 };
  if (item?.items?.[0]?.cid) item.items.sort((a, b) => b.created.localeCompare(a.created));
  return item;
}

function steadyRequest(request) {
  const days = REQUEST_AGES[request.id - 1];
  return { ...request, received: ago(24 * days), due: ago(24 * (days - 31)), closed: request.closed && ago(24 * (days - 5)), overdue: !request.closed && days > 31 };
}

function workOfDay({ tenant, total }, day) {
  const load = day % 7 > 4 ? 2 : 6 + (day * tenant.charCodeAt(0)) % 13;
  return { start: ago(24 * day + 9), work: { written: load * 2e8, seconds: 600 + load * 30, failed: day === 0 ? total.failed : 0 } };
}

/** Stops the clock of a page, and normalises the answers that it gets. Each log becomes the example log with one changed entry. */
export async function normalise(page, server) {
  await page.addInitScript((now) => {
    Date.now = () => now;
    // A hidden page does not update itself, which would undo the changes of `capture`.
    Object.defineProperty(document, 'hidden', { value: true });
  }, NOW);
  await page.route('**/api/v1/**', async (route) => {
    const response = await route.fetch({ postData: route.request().postData()?.replaceAll('/srv', server.folder) });
    await route.fulfill({ response, json: JSON.parse((await response.text()).replaceAll(server.folder, '/srv'), steady) });
  });
  const json = logPage();
  json.items[0].proof = tamper(json.items[0].proof);
  await page.route(/\/log\?/, (route) => route.fulfill({ json }));
}

/** Takes a picture with fixed fonts, host name and CIDs. */
export async function capture(page, cids) {
  await page.evaluate((cids) => {
    document.documentElement.style.setProperty('--sans', 'Inter');
    document.documentElement.style.setProperty('--mono', '"JetBrains Mono"');
    const example = 'bafybeied2lzany3dojqv5myve4rwbae4wizhrxujgi5xyp6pg6bzrtthsm';
    const pairs = [[location.origin, 'https://backup.example.org'], [location.host, 'backup.example.org']];
    for (const [index, cid] of cids.entries()) pairs.push([cid, example], [cid.slice(7, 15), example.slice(7 + 8 * index, 15 + 8 * index)]);
    for (const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT); walker.nextNode();) {
      walker.currentNode.data = pairs.reduce((text, pair) => text.replaceAll(...pair), walker.currentNode.data);
    }
    document.activeElement.blur();
  }, cids);
  return page.screenshot({ caret: 'initial' });
}

export function changedCells(...pictures) {
  const [left, right] = pictures.map((bytes) => shrink(PNG.sync.read(bytes)));
  return pixelmatch(left.data, right.data, null, left.width, left.height, { threshold: 0.2, includeAA: true });
}

function shrink({ width, height, data }) {
  const sums = new Float32Array(data.length / CELL ** 2);
  for (let pixel = 0; pixel < width * height; pixel++) {
    const cell = Math.floor(pixel / width / CELL) * (width / CELL) + Math.floor(pixel % width / CELL);
    for (let channel = 0; channel < 4; channel++) sums[cell * 4 + channel] += data[pixel * 4 + channel] / CELL ** 2;
  }
  return { width: width / CELL, height: height / CELL, data: new Uint8Array(sums) };
}
