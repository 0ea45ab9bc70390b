// The portal: the page of one tenant, behind a link that its application makes.

import { element, fill, status } from '../common/dom.js';
import { chooseLanguage } from '../common/language.js';
import { attempt, button, clearFeedback, explain, feedback, part, top } from './components.js';
import { copies } from './copies.js';
import { confirmLast, deliveries, deliveriesState, files, promise } from './deliveries.js';
import { keyButtons, keys } from './keys.js';
import { copyLines, offerPage, saveButton } from './own-copy.js';
import { RoundCheck } from './round.js';
import { Refusal, call, logIn, remember, remembered } from './session.js';
import { language, setLanguage, t } from './text.js';
import { verdict } from './verdict.js';

/** @import { Offer, Overview } from './types.js' */
/** @typedef {'expired' | 'ended' | 'loggedOut'} End */

/** Intervals for asking the server: while a delivery is made, and otherwise. */
const [BUSY_POLL_MS, POLL_MS] = [1000, 30_000];
const [bar, main] = ['.bar > div', 'main'].map((selector) => /** @type {HTMLElement} */ (document.querySelector(selector)));

/** @type {{link?: string, overview?: Overview, offer?: Offer, saved?: File, end?: End, error?: unknown}} */
let state = {};
let round = new RoundCheck();
let [drawn, asked, timer, isPressed] = ['', 0, 0, false];

/** Takes the secret out of the address, so that neither the history nor a bookmark has it. */
function start() {
  const fragment = new URLSearchParams(location.hash.slice(1));
  history.replaceState(null, '', location.pathname);
  setLanguage(chooseLanguage([fragment.get('language'), remembered().language, ...navigator.languages]));
  remember({ language });
  if (fragment.has('link') || fragment.has('download')) {
    // A link that fails must not show the tenant of an earlier one.
    const secret = fragment.get('download') ?? undefined;
    remember({ secret, application: undefined, onlyDownloads: secret !== undefined, isOperator: fragment.has('operator') });
  }
  document.querySelector('dialog')?.remove();
  clearFeedback();
  state = { link: fragment.get('link') ?? undefined };
  round = new RoundCheck();
  draw();
  update();
}

async function update() {
  const [{ link, end }, turn] = [state, ++asked];
  clearTimeout(timer);
  if (end || state.saved) return;
  /** @type {typeof state} */
  let next = { ...state };
  try {
    if (link) await logIn(link);
    delete next.link;
    next = remembered().onlyDownloads ? { offer: await call('GET', 'link/offer') } : { overview: await call('GET', 'overview') };
  } catch (error) {
    const reason = next.link || remembered().onlyDownloads ? 'expired' : 'ended';
    next = error instanceof Refusal && error.status === 401 ? { end: reason } : { ...next, error };
  }
  if (turn !== asked) return;
  state = next;
  remember({ application: (state.overview ?? state.offer ?? remembered()).application });
  draw();
  if (state.offer) return;
  if (state.overview && !state.overview.orders.running) round.update(state.overview);
  timer = window.setTimeout(update, state.overview?.orders.running ? BUSY_POLL_MS : POLL_MS);
}

/** Leaves the page alone if nothing has changed, and while a button is pressed, so that no selection or click is lost. */
function draw() {
  const { overview, offer, saved, end, error } = state;
  const facts = overview && [verdict(overview), { ...overview, now: '' }];
  const shown = JSON.stringify([language, end, String(error), deliveriesState(), facts, offer, saved?.name]);
  if (shown === drawn || isPressed) return;
  drawn = shown;
  const focused = document.activeElement?.getAttribute('data-id');
  document.documentElement.lang = language;
  if (end) document.querySelector('dialog')?.remove();
  drawBar();
  if (offer) fill(main, wayBack(), offerPage(offer, saved, keepFile));
  else fill(main, wayBack(), overview ? page(overview) : closed());
  const again = [...document.querySelectorAll('button'), ...document.links].find((one) => one.dataset.id === focused);
  if (focused && !document.querySelector('dialog')) (again ?? main.querySelector('h1'))?.focus({ preventScroll: true });
}

function drawBar() {
  const company = remembered().application?.company;
  const title = company ? t('titleAt', { company }) : t('title');
  const tenant = (state.overview ?? state.offer)?.tenant;
  document.title = title;
  const attributes = { type: 'button', class: 'plain', lang: language === 'en' ? 'fr' : 'en', 'data-id': 'language' };
  const other = element('button', { ...attributes, onclick: switchLanguage }, t('otherLanguage'));
  fill(bar, element('p', { class: 'brand' }, element('bdi', {}, title), tenant && element('span', {}, tenant)),
    element('div', { class: 'view' }, other, state.overview && button('logOut', logOut, { style: 'plain' })));
}

function wayBack() {
  const { company, return_url: href } = remembered().application ?? {};
  if (!href || !/^https?:\/\//.test(href)) return undefined;
  const label = company ? t('backTo', { company }) : t('back');
  return element('p', { class: 'back' }, element('a', { href, rel: 'noreferrer', 'data-id': 'back' }, label));
}

/**
 * Keeps the file of a used link, because the browser can still fail to save it.
 * @param {File} saved
 */
function keepFile(saved) {
  if (!state.offer) return;
  state = { offer: state.offer, saved };
  draw();
}

function closed() {
  const { end, error } = state;
  if (end && remembered().onlyDownloads) return top(t(end), element('p', {}, t('offerExpired')));
  if (end) return top(t(end), element('p', {}, t(end === 'expired' ? 'expiredText' : 'endedText')));
  if (!error) return top(t('loading'));
  const retry = element('div', { class: 'row' }, button('retry', update, { style: 'main' }));
  return top(t('notLoaded'), explain(error, { 409: 'failed' }), retry);
}

/** @param {Overview} overview */
function page(overview) {
  const { title, text, kind } = verdict(overview);
  const { recipients, subscribers, periods, suspended, leaving, unconfirmed } = overview;
  const needsKey = !recipients.length && !suspended && !leaving;
  const hasKeys = recipients.length > 0 || subscribers.length > 0;
  const isUsed = hasKeys || periods.length > 0;
  const buttons = [saveButton(overview), !suspended && unconfirmed.length > 0 && button('lastSaved', () => confirmLast(overview))];
  return [
    top(kind ? status(kind, title) : title, element('p', {}, text), ...copyLines(overview), round.alarm,
      state.error !== undefined && element('p', {}, status('warn', t('stale'))),
      needsKey && keyButtons(overview, true),
      buttons.some(Boolean) && element('div', { class: 'row' }, buttons),
      !hasKeys && feedback('keys'), feedback('copy'), feedback('page')),
    !isUsed && introduction(), isUsed && deliveries(overview), !leaving && promise(overview), isUsed && files(overview), hasKeys && keys(overview),
    copies(overview), isUsed && round.section(),
  ];
}

function introduction() {
  /** @type {(title: string, text: string) => HTMLElement} */
  const step = (title, text) => element('li', {}, element('h3', {}, title), element('p', {}, text));
  return part('how', 'howNote', element('ol', { class: 'steps' },
    step(t('howKey'), t('howKeyText')), step(t('howDeliver'), t('howDeliverText')), step(t('howOpen'), t('howOpenText'))));
}

function switchLanguage() {
  setLanguage(language === 'en' ? 'fr' : 'en');
  remember({ language });
  clearFeedback();
  draw();
}

function logOut() {
  attempt(feedback('page'), async () => {
    await call('DELETE', 'session');
    remember({ secret: undefined });
    state = { end: 'loggedOut' };
    draw();
  });
}

/** Waits for the click, which follows in the same task. */
function release() {
  setTimeout(() => {
    isPressed = false;
    draw();
  });
}

addEventListener('pointerdown', ({ target, button }) => (isPressed = button === 0 && target instanceof HTMLButtonElement));
for (const name of ['pointerup', 'pointercancel', 'blur']) addEventListener(name, release);
addEventListener('refresh', update);
addEventListener('hashchange', start);
document.addEventListener('visibilitychange', () => !document.hidden && state.overview && update());
start();
