// The reader: opens a snapshot in a browser, without a server.

import { element, fill } from '../common/dom.js';
import { Viewer } from '../viewer/viewer.js';
import { Problem } from './calls.js';
import { acceptDrops, acceptHandOver } from './dropped.js';
import { startIsolatedWorker } from './isolation.js';
import { Session } from './session.js';
import { Explorer } from './tables/explorer.js';
import { currentLanguage, inEachLanguage, lasting, say, setLanguage } from './text.js';
import { aboutView } from './views/about.js';
import { changesView } from './views/changes.js';
import { erasuresView } from './views/erasures.js';
import { filesView } from './views/files.js';
import { inputsView } from './views/inputs.js';
import { navigationView } from './views/navigation.js';
import { button, problemView, watch } from './views/parts.js';
import { Saves } from './views/saves.js';
import { signatureView } from './views/signature.js';
import { tablesView } from './views/tables.js';
import { verdictView } from './views/verdict.js';

const main = element('main');
const languageButton = button(lasting('otherLanguage'), () => setLanguage(otherLanguage()), { class: 'plain' });
// Loading the page again ends the worker, and with it the key.
const closeButton = button(lasting('closeSnapshot'), () => location.reload(), { class: 'plain', hidden: true });

function otherLanguage() {
  return currentLanguage() === 'en' ? 'fr' : 'en';
}

/** @param {Session} session */
function show(session) {
  const saves = new Saves(session);
  const inputs = inputsView(session);
  const viewer = new Viewer(session, saves);
  const explorer = new Explorer(session, viewer);
  const contents = element('div', {},
    tablesView(explorer, saves),
    changesView(session, saves),
    filesView(session, saves, viewer),
    erasuresView(session),
    signatureView(session),
    aboutView(session, saves));
  contents.prepend(navigationView(explorer, contents));
  watch(session, () => {
    const open = session.unlock.result !== undefined;
    inputs.hidden = open;
    contents.hidden = closeButton.hidden = !open;
    document.body.classList.toggle('open', open);
  });
  fill(main, verdictView(session, saves), inputs, contents, saves.node);
  acceptDrops(session);
  acceptHandOver(session);
}

inEachLanguage(() => {
  document.documentElement.lang = currentLanguage();
  document.title = say('title');
  languageButton.lang = otherLanguage();
});
const brand = element('p', { class: 'brand' }, 'Souverain ', element('span', {}, lasting('reader')));
document.body.append(element('header', { class: 'bar' }, element('div', {}, brand, element('div', { class: 'view' }, closeButton, languageButton))), main);
startIsolatedWorker().then((worker) => show(new Session(worker)), (error) => {
  const problem = new Problem('old-browser', String(error));
  inEachLanguage(() => fill(main, element('div', { class: 'verdict stack' }, element('h1', {}, say('notOpen')), problemView(problem))));
});
