// The portal: the page of one tenant, behind a link that its application makes.

import { element, fill, status } from '../common/dom.js';
import { chooseLanguage } from '../common/language.js';
import { attempt, button, clearFeedback, explain, feedback, part } from './components.js';
import { copies } from './copies.js';
import { confirmLast, deliveries, deliveriesState, files, promise } from './deliveries.js';
import { keyButtons, keys } from './keys.js';
import { RoundCheck } from './round.js';
import { Refusal, call, logIn, remember, rememberedLanguage } from './session.js';
import { language, setLanguage, t } from './text.js';
import { verdict } from './verdict.js';

/** @import { Child } from '../common/dom.js' */
/** @import { Overview } from './types.js' */
/** @typedef {'expired' | 'ended' | 'loggedOut'} End */

/** Intervals for asking the server: while a delivery is made, and otherwise. */
const [BUSY_POLL_MS, POLL_MS] = [1000, 30_000];
const [bar, main] = ['.bar > div', 'main'].map((selector) => /** @type {HTMLElement} */ (document.querySelector(selector)));

/** @type {{link?: string, overview?: Overview, end?: End, error?: unknown}} */
let state = {};
let round = new RoundCheck();
let [drawn, asked, timer, isPressed] = ['', 0, 0, false];

/** Takes the secret out of the address, so that neither the history nor a bookmark has it. */
function start() {
  const fragment = new URLSearchParams(location.hash.slice(1));
  history.replaceState(null, '', location.pathname);
  setLanguage(chooseLanguage([fragment.get('language'), rememberedLanguage(), ...navigator.languages]));
  remember({ language });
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
  if (end) return;
  /** @type {typeof state} */
  let next = { ...state };
  try {
    if (link) await logIn(link);
    delete next.link;
    next = { overview: await call('GET', 'overview') };
  } catch (error) {
    next = error instanceof Refusal && error.status === 401 ? { end: next.link ? 'expired' : 'ended' } : { ...next, error };
  }
  if (turn !== asked) return;
  state = next;
  draw();
  if (state.overview && !state.overview.orders.running) round.update(state.overview);
  timer = window.setTimeout(update, state.overview?.orders.running ? BUSY_POLL_MS : POLL_MS);
}

/** Leaves the page alone if nothing has changed, and while a button is pressed, so that no selection or click is lost. */
function draw() {
  const { overview, end, error } = state;
  const shown = JSON.stringify([language, end, String(error), deliveriesState(), overview && [verdict(overview), { ...overview, now: '' }]]);
  if (shown === drawn || isPressed) return;
  drawn = shown;
  const focused = document.activeElement?.getAttribute('data-id');
  document.documentElement.lang = language;
  document.title = t('title');
  if (end) document.querySelector('dialog')?.remove();
  const other = element('button', { type: 'button', class: 'plain', lang: language === 'en' ? 'fr' : 'en', 'data-id': 'language', onclick: switchLanguage }, t('otherLanguage'));
  fill(bar, element('p', { class: 'brand' }, t('title'), overview && element('span', {}, overview.tenant)),
    element('div', { class: 'view' }, other, overview && button('logOut', logOut, { style: 'plain' })));
  fill(main, overview ? page(overview) : closed());
  const again = [...document.querySelectorAll('button')].find((one) => one.dataset.id === focused);
  if (focused && !document.querySelector('dialog')) (again ?? main.querySelector('h1'))?.focus({ preventScroll: true });
}

/**
 * @param {Child} title
 * @param {Child[]} children
 */
const top = (title, ...children) => element('div', { class: 'verdict' }, element('h1', { tabindex: -1 }, title), children);

function closed() {
  const { end, error } = state;
  if (end) return top(t(end), element('p', {}, t(end === 'expired' ? 'expiredText' : 'endedText')));
  return error ? top(t('notLoaded'), explain(error), element('div', { class: 'row' }, button('retry', update, { style: 'main' }))) : top(t('loading'));
}

/** @param {Overview} overview */
function page(overview) {
  const { title, text, kind } = verdict(overview);
  const { recipients, subscribers, periods, suspended, leaving, unconfirmed } = overview;
  const needsKey = !recipients.length && !suspended && !leaving;
  const hasKeys = recipients.length > 0 || subscribers.length > 0;
  const isUsed = hasKeys || periods.length > 0;
  return [
    top(kind ? status(kind, title) : title, element('p', {}, text), round.alarm,
      state.error !== undefined && element('p', {}, status('warn', t('stale'))),
      needsKey && keyButtons(overview, true),
      !suspended && unconfirmed.length > 0 && element('div', { class: 'row' }, button('lastSaved', () => confirmLast(overview))),
      !hasKeys && feedback('keys'), feedback('page')),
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
