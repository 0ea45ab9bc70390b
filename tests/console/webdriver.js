// Drives the WebKit and the Firefox of Debian, which Playwright cannot. Both take the commands of WebDriver.

import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { TIMEOUT_MS } from './browser.js';

const POLL_MS = 100;

/** Returns the first result of `attempt`, which throws until then. */
export async function eventually(attempt) {
  for (const deadline = Date.now() + TIMEOUT_MS; ; await setTimeout(POLL_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** Starts WebKit until the test ends. Its downloads go to `home`. */
export async function startWebKit(context, home) {
  const screen = start(context, ['Xvfb', '-displayfd', '1', '-nolisten', 'tcp', '-screen', '0', '1280x1024x24'], { home, stdout: 'pipe' });
  const display = `:${String(await once(screen.stdout, 'data')).trim()}`;
  const env = { DISPLAY: display, NO_AT_BRIDGE: '1', GSK_RENDERER: 'cairo', WEBKIT_DISABLE_COMPOSITING_MODE: '1' };
  const port = await freePort();
  start(context, ['WebKitWebDriver', `--port=${port}`], { home, env });
  const post = async (path, body) => {
    const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(TIMEOUT_MS) };
    const response = await fetch(`http://127.0.0.1:${port}/session${path}`, request);
    const { value } = await response.json();
    assert.ok(response.ok, `${JSON.stringify(value)} for ${request.body}`);
    return value;
  };
  const [binary] = execFileSync('sh', ['-c', 'ls /usr/lib/*/webkit*/MiniBrowser'], { encoding: 'utf8' }).split('\n');
  await eventually(() => fetch(`http://127.0.0.1:${port}/status`));
  const alwaysMatch = { 'webkitgtk:browserOptions': { binary, args: ['--automation'] } };
  const { sessionId } = await post('', { capabilities: { alwaysMatch } });
  // WebKit asks where to save, in a dialog that WebDriver does not reach.
  const accept = ['search', '--onlyvisible', '--name', '^Save', 'windowfocus', 'key', '--window', '0', 'Return'];
  const acceptDownload = () => spawnSync('xdotool', accept, { env: { PATH: process.env.PATH, ...env } });
  return new Tab((_, path, body) => post(`/${sessionId}/${path}`, body), acceptDownload);
}

/** Starts Firefox until the test ends. Its downloads go to `home`. */
export async function startFirefox(context, home) {
  const profile = join(home, 'profile');
  const preferences = {
    'marionette.port': 0,
    'browser.download.folderList': 2,
    'browser.download.dir': home,
    'browser.download.alwaysOpenPanel': false,
    'network.dns.disabled': true,
    'browser.newtab.preload': false,
    'dom.ipc.processPrelaunch.enabled': false,
  };
  mkdirSync(profile);
  writeFileSync(join(profile, 'user.js'), Object.entries(preferences).map((pair) => `user_pref(${pair.map(JSON.stringify)});\n`).join(''));
  start(context, ['firefox-esr', '--headless', '--marionette', '--no-remote', '--profile', profile], { home });
  const port = await eventually(() => JSON.parse(readFileSync(join(profile, 'MarionetteActivePort'), 'utf8')));
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  context.after(() => socket.destroy());
  const answers = marionetteMessages(socket);
  await answers.next();
  const send = async (name, _, body) => {
    const message = JSON.stringify([0, 0, `WebDriver:${name}`, body]);
    socket.write(`${Buffer.byteLength(message)}:${message}`);
    const [, , error, result] = (await answers.next()).value;
    assert.ok(!error, `${error?.message} for ${message}`);
    return result?.value;
  };
  await send('NewSession', '', {});
  return new Tab(send);
}

class Tab {
  /** `send` takes the name of a command in Marionette, its path in HTTP, and its parameters. */
  constructor(send, acceptDownload) {
    this.send = send;
    this.acceptDownload = acceptDownload;
  }

  visit = (url) => this.send('Navigate', 'url', { url });
  evaluate = (code, ...args) => this.send('ExecuteScript', 'execute/sync', { script: `return (${code})(...arguments)`, args });
  text = (selector) => this.evaluate((selector) => document.querySelector(selector).innerText, selector);
  sees = (pattern, selector = 'body') => eventually(async () => assert.match(await this.text(selector), pattern));

  /** Types a text, or chooses the files in its lines. */
  async type(selector, text) {
    const [id] = Object.values(await eventually(() => this.send('FindElement', 'element', { using: 'css selector', value: selector })));
    await this.send('ElementSendKeys', `element/${id}/value`, { id, text });
  }

  /** Clicks the first visible button whose name begins with a text. */
  press(name, selector = 'body') {
    return eventually(async () => {
      const [id] = Object.values(await this.evaluate((name, selector) => {
        const buttons = [...document.querySelectorAll(`${selector} :is(button:enabled, summary)`)].filter((button) => button.offsetParent);
        const found = buttons.find((button) => (button.getAttribute('aria-label') ?? button.textContent).startsWith(name));
        found.scrollIntoView({ block: 'center', inline: 'center' });
        return found;
      }, name, selector));
      await this.send('ElementClick', `element/${id}/click`, { id });
    });
  }
}

/** Starts a program in a process group of its own, which ends with the test. */
function start(context, [program, ...args], { home, env, stdout = 'ignore' }) {
  const environment = { PATH: process.env.PATH, HOME: home, TMPDIR: home, LANG: 'C.UTF-8', ...env };
  const child = spawn(program, args, { cwd: home, env: environment, detached: true, stdio: ['ignore', stdout, 'ignore'] });
  const exited = once(child, 'exit');
  const stop = () => child.exitCode === null && !child.signalCode && process.kill(-child.pid);
  process.on('exit', stop);
  context.after(() => stop() && exited);
  return child;
}

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

/** Yields the messages of Firefox, each of which is `LENGTH:JSON`. */
async function* marionetteMessages(socket) {
  let received = '';
  for await (const chunk of socket) {
    received += chunk;
    const start = received.indexOf(':') + 1;
    const end = start + parseInt(received);
    if (!start || received.length < end) continue;
    yield JSON.parse(Buffer.from(received.slice(start, end), 'latin1'));
    received = received.slice(end);
  }
}
