// Calls the API. The token stays in the storage of this tab, so another site cannot make the browser send it.

import { t } from './text.js';

const PAGE_SIZE_MAX = 500;
const TIMEOUT_MS = 60_000;
/** Scopes that `admin` implies only for the operator. */
const OPERATOR_SCOPES = ['subject', 'portal'];
/** Idempotency keys of requests without an answer. A second attempt uses the same key, and so takes effect only once. */
const unanswered = new Map();

/**
 * Token of the user, and the difference between the clocks of the server and the browser.
 * @type {{token: any, hosted: boolean, clockOffsetMs: number}}
 */
export const session = { token: null, hosted: false, clockOffsetMs: 0 };

export const hasSecret = () => sessionStorage.getItem('token') !== null;
const has = (scope) => session.token.scopes.includes(scope);
export const isOperator = () => has('admin') && !session.token.tenant;
export const may = (scope) => has(scope) || (OPERATOR_SCOPES.includes(scope) ? isOperator() : has('admin'));
export const secondsSince = (time) => (Date.now() + session.clockOffsetMs - new Date(time)) / 1000;

/** Builds a path from a template, and escapes its values. */
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));
/** Builds a query from the values that are not empty. */
export const query = (values) => String(new URLSearchParams(Object.entries(values).filter(([, value]) => value))).replace(/^./, '?$&');
export const read = (target, values = {}) => call('GET', target + query(values));

/** Sends a request with the token, and returns the response. */
export const send = (target, { headers, ...options }, secret = sessionStorage.getItem('token')) =>
  fetch(`/api/v1${target}`, { headers: { Authorization: `Bearer ${encodeURIComponent(secret)}`, ...headers }, ...options });

export const noAnswer = () => Object.assign(new Error(t('the server does not answer')), { hint: t('check that `souverain serve` is running') });
const problem = (status, { detail, hint }) => Object.assign(new Error(detail), { hint, status });
/** Returns the error for a response that is not a success. */
export const refusal = (response) => response.json().then((answer) => problem(response.status, answer), noAnswer);

/** Returns the JSON of an answer. An error has the `status` and the `hint` of the server. */
export async function call(method, target, content, secret) {
  const body = JSON.stringify(content);
  const request = `${method} ${target} ${body}`;
  const headers = body ? { 'Content-Type': 'application/json' } : {};
  if (method === 'POST') {
    headers['Idempotency-Key'] = unanswered.get(request) ?? crypto.getRandomValues(new Uint32Array(4)).join('-');
    unanswered.set(request, headers['Idempotency-Key']);
  }
  let response, answer;
  try {
    response = await send(target, { method, headers, body, signal: AbortSignal.timeout(TIMEOUT_MS) }, secret);
    answer = response.status === 204 ? null : await response.json();
  } catch {
    throw noAnswer();
  }
  unanswered.delete(request);
  if (!response.ok) throw problem(response.status, answer);
  return answer;
}

/** Returns the first `count` items of a list, from as many pages as necessary. */
export async function list(target, filter = {}, count = Infinity) {
  const items = [];
  let cursor;
  do {
    const page = await read(target, { ...filter, cursor, limit: Math.min(PAGE_SIZE_MAX, count - items.length) });
    items.push(...page.items);
    cursor = page.next;
  } while (cursor && items.length < count);
  return items;
}

/** Returns an object, or null if it does not exist. */
export const find = (target) => read(target).catch((error) => (error.status === 404 ? null : Promise.reject(error)));

export async function readSession() {
  const { token, hosted, now } = await read('/session');
  Object.assign(session, { token, hosted, clockOffsetMs: new Date(now) - Date.now() });
}

/** Logs in with a token, or with the secret of a login link, which has no scopes. */
export async function logIn(secret) {
  const { token } = await call('GET', '/session', undefined, secret);
  sessionStorage.setItem('token', token.scopes.length > 0 ? secret : (await call('POST', '/session', undefined, secret)).secret);
  await readSession();
}

export function forgetSession() {
  sessionStorage.clear();
  session.token = null;
}
