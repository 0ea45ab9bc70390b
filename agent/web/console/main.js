// Draws the frame, logs in, and keeps the current screen up to date.
//
// A screen has a `title`, the `scope` that it needs, perhaps `needsTenants`, `load` to read from the API, and `draw` to describe the result.
// A screen with `pagesTenants` has its own search for tenants, and does not wait for the list of all.

import { actionButton, closeDialogs } from './actions.js';
import { call, forgetSession, hasSecret, logIn, may, path, readSession, session } from './api.js';
import { button, command, errorWithHint, field, input, part, select, status, submitted } from './components.js';
import { h, patch } from './patch.js';
import * as access from './screens/access.js';
import * as audit from './screens/audit.js';
import * as deliveries from './screens/deliveries.js';
import * as log from './screens/log.js';
import * as overview from './screens/overview.js';
import * as requests from './screens/requests.js';
import * as runs from './screens/runs.js';
import * as snapshots from './screens/snapshots.js';
import * as tenants from './screens/tenants.js';
import { duration, language, t } from './text.js';
import { address, readTenants, view } from './view.js';

const SCREENS = { overview, runs, snapshots, deliveries, requests, tenants, log, audit, access };
/** Pauses between updates: while a job runs, and otherwise. */
const [BUSY_PAUSE_MS, IDLE_PAUSE_MS] = [1000, 10_000];
const root = document.documentElement;
const darkSystem = matchMedia('(prefers-color-scheme: dark)');
/** `turn` counts the updates, so that a slow answer cannot replace a newer one. */
const state = { loaded: null, loadedAt: 0, error: null, turn: 0, timer: 0 };

const isAllowed = ({ scope, needsTenants }) => (!scope || may(scope)) && (!needsTenants || session.hosted);
const allowedScreens = () => Object.keys(SCREENS).filter((name) => isAllowed(SCREENS[name]));
const focusVerdict = () => document.querySelector('h1').focus({ preventScroll: true });

async function followAddress() {
  const secret = /^#login=(.*)/.exec(location.hash)?.[1];
  closeDialogs();
  if (secret === undefined) return update();
  history.replaceState(null, '', location.pathname);
  return enter(secret);
}

async function enter(secret) {
  leave();
  try {
    await logIn(secret);
  } catch (error) {
    state.error = { message: error.message, hint: error.status === 401 ? t('`souverain serve login` prints a new link') : error.hint };
  }
  await update();
}

/** Drops everything that the last token has read. */
function leave() {
  Object.assign(view, { screen: '', tenants: [], hasMoreTenants: false, local: {} });
  Object.assign(state, { loaded: null, error: null, turn: state.turn + 1 });
  closeDialogs();
}

async function logOut() {
  try {
    // Other programs may still use a pasted token.
    if (session.token.session) await call('DELETE', path`/tokens/${session.token.id}`);
  } finally {
    forgetSession();
    leave();
  }
}

function readAddress() {
  const [name, search] = location.hash.slice(1).split('?');
  const screen = allowedScreens().includes(name) ? name : allowedScreens()[0];
  const previous = { ...view };
  Object.assign(view, { screen, parameters: Object.fromEntries(new URLSearchParams(search)) });
  if (screen === previous.screen && view.parameters.tenant === previous.parameters.tenant) return;
  view.local = {};
  Object.assign(state, { loaded: null, error: null });
  draw();
  scrollTo(0, 0);
  if (screen !== previous.screen) focusVerdict();
}

async function update() {
  const [turn, began] = [++state.turn, Date.now()];
  clearTimeout(state.timer);
  if (!hasSecret()) return draw();
  try {
    if (!session.token) await readSession();
    readAddress();
    const { pagesTenants, load } = SCREENS[view.screen];
    const loading = load();
    const [known, loaded] = await Promise.all([pagesTenants ? { tenants: [], hasMoreTenants: false } : readTenants(loading), loading]);
    if (turn !== state.turn) return;
    Object.assign(view, known);
    Object.assign(state, { loaded, loadedAt: Date.now(), error: null });
  } catch (error) {
    if (turn !== state.turn) return;
    if (error.status === 401) {
      forgetSession();
      leave();
    }
    state.error = error.status === 401 ? new Error(t('the token has expired or was revoked')) : error;
  }
  // A slow server gets longer pauses.
  const pause = state.loaded?.isBusy ? Math.min(IDLE_PAUSE_MS, BUSY_PAUSE_MS + 4 * (Date.now() - began)) : IDLE_PAUSE_MS;
  state.timer = setTimeout(() => document.hidden || update(), pause);
  draw();
}

function draw() {
  root.lang = localStorage.getItem('language') ?? (navigator.language.startsWith('fr') ? 'fr' : 'en');
  root.dataset.theme = localStorage.getItem('theme') ?? (darkSystem.matches ? 'dark' : 'light');
  root.dataset.times = localStorage.getItem('times') ?? 'ages';
  const { loaded, loadedAt, error } = state;
  const screen = session.token && SCREENS[view.screen];
  const placeholder = screen ? { verdict: screen.title(), summary: !error && t('Updating…') } : loginScreen();
  const { verdict, summary, content } = screen && loaded ? screen.draw(loaded) : placeholder;
  const stale = error && loaded && status('warn', t('Not updated for {time}', { time: duration((Date.now() - loadedAt) / 1000) }));
  const focused = document.activeElement;
  document.title = `${screen ? screen.title() : t('Log in')} – Souverain`;
  patch(document.getElementById('console'),
    h('header.bar', h('div',
      button(t('Skip to content'), focusVerdict, { look: 'skip' }),
      h('span.brand', 'Souverain', h('span.wide', location.host)), screen && navigation(), preferences())),
    h('main', { 'data-screen': view.screen, 'aria-busy': String(Boolean(screen && !loaded && !error)) },
      h('header.verdict', h('h1', { tabindex: -1 }, verdict), h('p.quiet', summary, ' ', stale),
        h('div', { role: 'alert' }, error && errorWithHint(error))),
      content));
  // An element loses the focus when its row moves or disappears.
  if (!focused.isConnected) focusVerdict();
  else if (focused !== document.activeElement) focused.focus({ preventScroll: true });
  // A screen marks an element that takes the focus once, when it appears.
  const fresh = document.querySelector('[data-focus]');
  fresh?.focus();
  if (fresh === document.activeElement) fresh.removeAttribute('data-focus');
}

function navigation() {
  const link = (name) => h('a', { href: address(name), 'aria-current': name === view.screen && 'page' }, SCREENS[name].title());
  return h('nav', { 'aria-label': t('Screens') }, h('ul', allowedScreens().map((name) => h('li', link(name)))));
}

function preferences() {
  const store = (name, value) => () => {
    localStorage.setItem(name, value);
    draw();
  };
  const toggle = (label, name, on, off) => {
    const isOn = root.dataset[name] === on;
    return button(label, store(name, isOn ? off : on), { look: 'plain', 'aria-pressed': String(isOn) });
  };
  const [lang, languageName] = language() === 'fr' ? ['en', 'English'] : ['fr', 'Français'];
  const onchange = ({ target }) => location.assign(address(view.screen, { tenant: target.value.trim() }));
  // The address can name a new tenant before the list has it. Without its option, the selector would show all tenants.
  const names = new Set([...view.tenants.map(({ name }) => name), view.parameters.tenant].filter(Boolean));
  const choices = [['', t('All tenants')], ...[...names].map((name) => [name])];
  const value = view.parameters.tenant ?? '';
  return [
    view.hasMoreTenants
      ? input('tenant', value, { key: `tenant ${value}`, 'aria-label': t('Tenant'), placeholder: t('All tenants'), onchange })
      : view.tenants.length > 1 && select({ 'aria-label': t('Tenant'), value, onchange }, choices),
    h('div.preferences',
      session.token && toggle(t('Exact times'), 'times', 'exact', 'ages'),
      toggle(t('Dark'), 'theme', 'dark', 'light'),
      button(languageName, store('language', lang), { look: 'plain', key: 'language', lang }),
      session.token && actionButton(t('Log out'), logOut, { look: 'plain' })),
  ];
}

function loginScreen() {
  const onsubmit = submitted((fields) => enter(fields.get('token').trim().replace(/.*#login=/, '')));
  return {
    verdict: t('Log in'),
    summary: t('The login is valid in this tab only.'),
    content: [
      part({ title: t('With a link') },
        h('div.stack', h('p', t('Run this command on the server, and open the link that it prints.')), command(['souverain serve login']))),
      part({ title: t('With a token') }, h('form.stack', { onsubmit },
        field(t('Token'), input('token', '', { type: 'password', required: true })), h('button.main', t('Log in')))),
    ],
  };
}

addEventListener('hashchange', followAddress);
addEventListener('refresh', update);
addEventListener('redraw', draw);
darkSystem.addEventListener('change', draw);
document.addEventListener('visibilitychange', () => document.hidden || update());
followAddress();
