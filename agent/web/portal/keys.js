// Lists the keys, and lets the tenant make, enter and confirm one. Only public keys and solutions leave the page.

import { download, element, fill, status } from '../common/dom.js';
import { ReadError } from '../snapshot/errors.js';
import { KEY_FILE_SIZE_MAX } from '../snapshot/keys.js';
import { newKey } from '../snapshot/new-key.js';
import { Problem, attempt, button, feedback, field, item, openDialog, part } from './components.js';
import { publicKeyIn, solveChallenge } from './key-files.js';
import { call } from './session.js';
import { t, time } from './text.js';

/** @import { Reasons } from './components.js' */
/** @import { Key } from './text.js' */
/** @import { Overview, Subscriber } from './types.js' */

/** @type {Reasons} */
const REASONS = { 409: 'keyRefused', 422: 'keyUnusable' };
/** @type {Record<string, Key>} */
const KEY_ERRORS = {
  'needs-passphrase': 'needsPassphrase', 'wrong-passphrase': 'wrongPassphrase', 'wrong-key': 'wrongKey', 'mistyped-key': 'keyUnusable',
  'plugin-key': 'unsupportedKey', 'unsupported-key': 'unsupportedKey',
};

/**
 * @param {Overview} overview
 * @param {boolean} isFirst
 */
export const keyButtons = (overview, isFirst) => element('div', { class: 'row' },
  button(isFirst ? 'makeKey' : 'makeAnotherKey', () => attempt(feedback('keys'), () => makeKey(overview)), { style: isFirst ? 'main' : undefined }),
  button('enterKey', enterKey));

/** @param {Overview} overview */
export function keys(overview) {
  const { subscribers, recipients, suspended, leaving } = overview;
  const named = recipients.filter((key) => !subscribers.some((one) => one.state === 'active' && one.recipients.includes(key)));
  const ordered = [...subscribers].sort((a, b) => b.state.localeCompare(a.state) || a.since.localeCompare(b.since));
  return part('keys', 'keysNote',
    element('ul', { class: 'items' }, ordered.map((one) => subscriber(one, suspended)),
      named.map((key) => item(element('code', {}, shorten(key)), t('keyOfOperator')))),
    feedback('keys'),
    recipients.length > 0 && !suspended && !leaving && keyButtons(overview, false),
    element('p', { class: 'quiet small' }, t('keysHelp')));
}

/** @param {string} key */
const shorten = (key) => (key.length > 80 ? `${key.slice(0, 32)}…${key.slice(-16)}` : key);

/**
 * @param {Subscriber} one
 * @param {boolean} isSuspended
 */
function subscriber({ fingerprint, state, via, since, recipients }, isSuspended) {
  const options = { id: fingerprint, describedBy: `key-${fingerprint}` };
  const title = element('code', { id: options.describedBy }, fingerprint);
  const text = [
    t(via === 'portal' ? 'keyOfPortal' : 'keyOfNode', { time: time(since) }),
    ...recipients.flatMap((key) => [element('br'), element('code', { class: 'small' }, shorten(key))]),
  ];
  if (state === 'active') return item(title, text);
  const refuse = () => attempt(feedback('keys'), () => call('DELETE', `requests/${fingerprint}`));
  const buttons = isSuspended ? [] : [button('confirm', () => confirmKey(fingerprint), options), button('refuse', refuse, options)];
  return item(title, [status('warn', t('pending')), element('br'), ...text], ...buttons);
}

/**
 * Sends the public key only after the user has chosen the saved file again: a download can fail without the page knowing.
 * @param {Overview} overview
 */
async function makeKey({ tenant, recipients }) {
  // The server cannot encrypt to both kinds at once.
  const key = await newKey({ postQuantum: recipients.some((one) => one.startsWith('age1pq1')) });
  const name = `${tenant}-key-${key.recipient.slice(-6)}.txt`;
  const saved = keyInput('savedKeyFile');
  async function submit() {
    const found = await saved.read(publicKeyIn);
    if (!found?.isSecret || found.recipient !== key.recipient) throw new Problem(t('otherFile', { name }));
    await addKey(key.recipient);
  }
  const steps = element('ol', { class: 'steps' },
    element('li', { class: 'stack' }, element('h3', {}, t('stepSave')), element('p', {}, t('stepSaveText')),
      element('div', {}, button('saveKey', () => download(new Blob([key.text], { type: 'text/plain' }), name)))),
    element('li', { class: 'stack' }, element('h3', {}, t('stepCheck')), element('p', {}, t('stepCheckText', { name })), ...saved.fields));
  const caution = element('p', { class: 'caution' }, element('b', {}, t('irreplaceable')), ' ', t('irreplaceableText'));
  openDialog({ title: 'newKey', content: [caution, steps], action: 'useKey', submit, reasons: REASONS });
}

function enterKey() {
  const file = keyInput('keyFile');
  const text = element('textarea', { rows: 2, spellcheck: 'false', autocomplete: 'off', autocapitalize: 'off', placeholder: 'age1…' });
  async function submit() {
    const found = await file.read(publicKeyIn, text.value);
    if (!found) throw new Problem(t('needsPublicKey'));
    await addKey(found.recipient);
  }
  const content = [element('p', {}, t('enterKeyText')), ...file.fields, field('publicKey', text)];
  openDialog({ title: 'enterKey', content, action: 'useKey', submit, reasons: REASONS });
}

/** @param {string} recipient */
async function addKey(recipient) {
  const { state, fingerprint } = await call('POST', 'keys', { recipient });
  if (state === 'pending') confirmKey(fingerprint);
  else fill(feedback('keys'), element('p', {}, t(state === 'known' ? 'keyKnown' : 'keyAccepted', { fingerprint })));
}

/** @param {string} fingerprint */
function confirmKey(fingerprint) {
  const file = keyInput('presentKeyFile');
  async function submit() {
    const task = await call('GET', `requests/${fingerprint}/challenge`);
    const solution = await file.read((bytes, passphrase) => solveChallenge(task, bytes, passphrase));
    await call('POST', `requests/${fingerprint}/solution`, { solution });
    fill(feedback('keys'), element('p', {}, t('keyAccepted', { fingerprint })));
  }
  const content = [
    element('p', {}, t('confirmText')), element('p', { class: 'caution' }, element('code', {}, fingerprint)),
    ...file.fields, element('p', { class: 'quiet' }, t('confirmOtherwise')),
  ];
  openDialog({ title: 'confirmKey', content, action: 'confirm', cancel: 'later', submit });
}

/**
 * Returns the input for a key file. That for a passphrase appears if the file needs one.
 * @param {Key} label
 */
function keyInput(label) {
  const [file, passphrase] = [element('input', { type: 'file' }), element('input', { type: 'password', autocomplete: 'off' })];
  const second = Object.assign(field('passphrase', passphrase), { hidden: true });
  /**
   * @template Result
   * @param {(bytes: Uint8Array<ArrayBuffer>, passphrase?: string) => Promise<Result>} use
   * @param {string} typed takes the place of the file
   */
  async function read(use, typed = '') {
    const chosen = typed.trim() ? new Blob([typed]) : file.files?.[0];
    if (!chosen) throw new Problem(t('chooseFile'));
    if (chosen.size > KEY_FILE_SIZE_MAX) throw new Problem(t('notKey'));
    const bytes = await chosen.arrayBuffer().catch(() => Promise.reject(new Problem(t('chooseFile'))));
    try {
      return await use(new Uint8Array(bytes), passphrase.value || undefined);
    } catch (error) {
      if (!(error instanceof ReadError)) throw error;
      second.hidden &&= error.code !== 'needs-passphrase';
      throw new Problem(t(KEY_ERRORS[error.code] ?? 'notKey'));
    }
  }
  return { fields: [field(label, file), second], read };
}
