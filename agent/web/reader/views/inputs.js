// The inputs for a snapshot and its key.

import { copyable, download, element, fill } from '../../common/dom.js';
import { lasting, say } from '../text.js';
import { namesOf } from './deliveries.js';
import { button, fileField, form, note, part, showDialog, textField, watch } from './parts.js';

/** @import { Session } from '../session.js' */

export { otherDeliveryView } from './deliveries.js';

const KEY_FILE_NAME = 'identity.txt';

/** @param {Session} session */
export function inputsView(session) {
  const newKey = element('p', { class: 'row' }, button(lasting('newKey'), () => showNewKey(session)), element('span', { class: 'quiet' }, lasting('newKeyNote')));
  return element('div', {}, snapshotPart(session), keyPart(session), part('noKey', null, newKey));
}

/** @param {Session} session */
function snapshotPart(session) {
  const files = () => session.inputs.sources?.flatMap((source) => ('files' in source ? source.files : [])) ?? [];
  const file = fileField(session, {
    label: 'snapshotFile',
    hint: 'snapshotHint',
    multiple: true,
    chosen: () => namesOf(files().filter(({ path }) => !path.includes('/'))),
    take: (files) => session.choose(files, { sources: [{ files }] }),
  });
  const folder = fileField(session, {
    label: 'folder',
    hint: 'folderHint',
    folder: true,
    chosen: () => namesOf(files().filter(({ path }) => path.includes('/'))),
    take: (files) => session.give({ sources: [{ files }] }),
  });
  const gateway = textField('gateway', { type: 'url', placeholder: 'https://' });
  const cid = textField('cid', { class: 'mono', placeholder: 'bafybei…' });
  const submit = () => session.give({ sources: [{ gateway: gateway.input.value.trim(), cid: cid.input.value.trim() }] });
  const remote = form(submit, 'stack', gateway.node, cid.node, element('p', {}, element('button', {}, lasting('fetch'))), note('gatewayNote'));
  const others = element('details', {}, element('summary', {}, lasting('otherPlaces')), element('div', { class: 'stack' }, folder, remote));
  return part('snapshot', note('snapshotNote'), file, others);
}

/** @param {Session} session */
function keyPart(session) {
  const { inputs } = session;
  const file = fileField(session, {
    label: 'keyFile',
    hint: 'keyHint',
    multiple: true,
    chosen: () => namesOf(inputs.keyFiles),
    take: (keyFiles) => session.choose(keyFiles, { keyFiles }),
  });
  const capsule = fileField(session, {
    label: 'capsule',
    hint: 'capsuleHint',
    multiple: true,
    chosen: () => namesOf(inputs.capsules),
    take: (capsules) => session.give({ capsules }),
  });
  const passphrase = textField('passphrase', { type: 'password' });
  const problem = () => (session.keys.problem ?? session.unlock.problem)?.code;
  watch(session, () => {
    capsule.hidden = problem() !== 'needs-capsule' && !inputs.capsules;
    if (problem()?.endsWith('-passphrase')) passphrase.input.focus();
    if (session.unlock.result) passphrase.input.value = '';
  }, () => [problem(), inputs.capsules, session.unlock.result]);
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
