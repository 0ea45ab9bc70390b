// The inputs for a snapshot and its key.

import { copyable, download, element, fill } from '../../common/dom.js';
import { lasting, say } from '../text.js';
import { button, fileField, form, note, part, showDialog, textField, watch } from './parts.js';

/** @import { Session } from '../session.js' */

const KEY_FILE_NAME = 'identity.txt';

/** @param {Session} session */
export function inputsView(session) {
  const newKey = element('p', { class: 'row' }, button(lasting('newKey'), () => showNewKey(session)), element('span', { class: 'quiet' }, lasting('newKeyNote')));
  return element('div', {}, snapshotPart(session), keyPart(session), part('noKey', null, newKey));
}

/** @param {Session} session */
function snapshotPart(session) {
  const { inputs } = session;
  const file = fileField(session, {
    label: 'snapshotFile',
    hint: 'snapshotHint',
    chosen: () => (inputs.source && 'file' in inputs.source ? inputs.source.file.name : undefined),
    take: ([file]) => session.give({ source: { file } }),
  });
  const folder = fileField(session, {
    label: 'folder',
    hint: 'folderHint',
    folder: true,
    chosen: () => (inputs.source && 'folder' in inputs.source ? inputs.source.folder[0].path.split('/')[0] : undefined),
    take: (files) => session.give({ source: { folder: files.map((file) => ({ path: file.webkitRelativePath || file.name, file })) } }),
  });
  const gateway = textField('gateway', { type: 'url', placeholder: 'https://' });
  const cid = textField('cid', { class: 'mono', placeholder: 'bafybei…' });
  const submit = () => session.give({ source: { gateway: gateway.input.value.trim(), cid: cid.input.value.trim() } });
  const remote = form(submit, 'stack', gateway.node, cid.node, element('p', {}, element('button', {}, lasting('fetch'))), note('gatewayNote'));
  const others = element('details', {}, element('summary', {}, lasting('otherPlaces')), element('div', { class: 'stack' }, folder, remote));
  return part('snapshot', note('snapshotNote'), file, others);
}

/** @param {Session} session */
function keyPart(session) {
  const { inputs } = session;
  const file = fileField(session, { label: 'keyFile', hint: 'keyHint', chosen: () => inputs.keyFile?.name, take: ([keyFile]) => session.give({ keyFile }) });
  const capsule = fileField(session, { label: 'capsule', hint: 'capsuleHint', chosen: () => inputs.capsule?.name, take: ([capsule]) => session.give({ capsule }) });
  const passphrase = textField('passphrase', { type: 'password' });
  const problem = () => (session.keys.problem ?? session.unlock.problem)?.code;
  watch(session, () => {
    capsule.hidden = problem() !== 'needs-capsule' && !inputs.capsule;
    if (problem()?.endsWith('-passphrase')) passphrase.input.focus();
    if (session.unlock.result) passphrase.input.value = '';
  }, () => [problem(), inputs.capsule, session.unlock.result]);
  const submit = () => session.give({ passphrase: passphrase.input.value });
  return part('key', note('keyNote'), file, capsule, form(submit, 'inline', passphrase.node, element('button', {}, lasting('open'))));
}

/**
 * Shows the public key only after the secret one is saved, so that nobody encrypts to a key that is lost.
 * @param {Session} session
 */
async function showNewKey(session) {
  const { text, recipient } = await session.worker.call('newKey', undefined);
  const result = element('div', { class: 'stack', role: 'status' });
  const save = button(say('newKeySave'), () => {
    download(new Blob([text], { type: 'text/plain' }), KEY_FILE_NAME);
    fill(result, element('p', {}, say('newKeyPublic')), copyable(recipient, { copy: say('copy'), copied: say('copied') }));
  }, { class: 'main' });
  showDialog(say('newKeyTitle'), element('p', {}, say('newKeyKeep')), element('p', {}, save), result);
}
