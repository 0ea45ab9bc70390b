// Dialogs and buttons that change something on the server.

import { call, may, path } from './api.js';
import { button, errorWithHint, field, input, submitted } from './components.js';
import { h, patch } from './patch.js';
import { t } from './text.js';
import { address, announce, refresh } from './view.js';

/** Scopes of the jobs that have no scope of their own name. */
const JOB_SCOPES = { prove: 'log', archive_log: 'log', audit: 'log', preview: 'plans', subject_export: 'subject', subject_erase: 'subject' };

/**
 * Opens a dialog. `accept` and `dismiss` label its buttons. `run` gets the fields; if it fails, the dialog stays and shows the error.
 * With `confirmation`, the user must first type that word. A `content` that is a function is called again for each `redraw`.
 * @param {{title: string, content: unknown, accept?: string, dismiss?: string, run?: (fields: FormData) => unknown, look?: string,
 *   confirmation?: string, extra?: unknown, isWide?: boolean, onclose?: () => void}} options
 */
export function openDialog({ title, content, accept, dismiss = t('Close'), run, look = 'main', confirmation, extra, isWide, onclose }) {
  const dialog = document.body.appendChild(document.createElement('dialog'));
  const state = { isBusy: false, error: null, typed: '' };
  async function submit(fields) {
    if (state.isBusy) return;
    draw({ isBusy: true, error: null });
    try {
      await run(fields);
      dialog.close();
    } catch (error) {
      if (dialog.open) draw({ isBusy: false, error });
      else showError(title, error);
    }
    refresh();
  }
  function draw(changes) {
    const { isBusy, error, typed } = Object.assign(state, changes);
    const oninput = ({ target }) => draw({ typed: target.value });
    patch(dialog, h('form', { onsubmit: submitted(submit) },
      h('h2', title), typeof content === 'function' ? content() : content,
      confirmation && field(t('Type {name} to confirm', { name: confirmation }), input('confirmation', '', { oninput })),
      h('div.foot', { key: 'foot' },
        h('div', { role: 'alert' }, error && errorWithHint(error), isBusy && h('p.quiet', t('Waiting for the server…'))),
        h('div.row', extra, button(isBusy ? t('Close') : dismiss, () => dialog.close()),
          accept && h(`button.${look}`, { disabled: typed !== (confirmation ?? '') }, accept)))));
  }
  dialog.setAttribute('aria-label', title);
  dialog.classList.toggle('large', Boolean(isWide));
  dialog.onclose = () => {
    dialog.remove();
    onclose?.();
  };
  draw();
  dialog.showModal();
  return { redraw: () => draw(), close: () => dialog.close() };
}

export function closeDialogs() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
}

export const showError = (title, error) => openDialog({ title, content: errorWithHint(error) });

/** Shows a button that calls the API. A double click counts once. */
export function actionButton(label, run, attributes) {
  return button(label, async ({ currentTarget: element, detail: clicks }) => {
    if (element.ariaDisabled || clicks > 1) return;
    // `disabled` would take the focus away.
    element.ariaDisabled = 'true';
    await run().catch((error) => showError(label, error));
    element.ariaDisabled = null;
    refresh();
  }, attributes);
}

export const mayStart = ({ command }) => may(JOB_SCOPES[command] ?? command);

export async function startJob(tenant, request) {
  const job = await call('POST', path`/tenants/${tenant}/jobs`, request);
  announce(t('The run is queued.'));
  return job;
}

/** Shows the buttons that repeat a failed request. */
export function retryButtons({ tenant, request, failure }) {
  if (!mayStart(request)) return [];
  // A job does not record the person, so it cannot be repeated.
  if (JOB_SCOPES[request.command] === 'subject') return [h('a.button', { href: address('requests') }, t('Requests'))];
  const isPlan = request.command === 'run';
  const ask = (title, text, changes) => () => openDialog({
    title, content: h('p', text), accept: title, look: 'danger', run: () => startJob(tenant, { ...request, ...changes }),
  });
  if (request.command === 'forget') return [button(t('Retry…'), ask(t('Retry now'), t('This run deletes snapshots on this server.')))];
  const warning = t('First check that no data was lost. The plan may then forget older snapshots that still contain the data.');
  return [
    // Consent to a smaller size is valid for one run only.
    actionButton(t('Retry now'), () => startJob(tenant, isPlan ? { ...request, accept_smaller: false } : request), { look: 'main' }),
    isPlan && failure.hint?.includes('--accept-smaller')
      && button(t('Accept smaller size…'), ask(t('Accept smaller size'), warning, { accept_smaller: true })),
  ];
}
