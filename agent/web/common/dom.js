// Builds elements. Strings always become text, never markup.

/** @typedef {Node | string | null | undefined | false} Child */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

const COPIED_MS = 2000;
/** Time that a browser gets to read the file of a download. */
const DOWNLOAD_MS = 600_000;
const CIRCLE = 'M7 1.5a5.5 5.5 0 1 0 0 11a5.5 5.5 0 1 0 0-11';
/** Paths of the shape of each status, with their classes. */
const SHAPES = {
  ok: [['M2 7.5l3.5 3.5L12 3.5', '']],
  bad: [['M1 1h12v12H1z', 'solid'], ['M4.5 4.5l5 5m0-5l-5 5', 'cut-out']],
  warn: [['M7 .5L14 13H0z', 'solid'], ['M7 5v4m0 1v1.5', 'cut-out']],
  running: [[CIRCLE, ''], ['M7 1.5a5.5 5.5 0 0 1 0 11z', 'solid']],
  none: [[CIRCLE, 'dashed']],
};

/**
 * Returns a new element. A function in `attributes`, such as `onclick`, becomes a listener.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
export function element(tag, attributes = {}, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') node.addEventListener(name.slice(2), value);
    else if (value !== undefined && value !== false) node.setAttribute(name, value === true ? '' : String(value));
  }
  fill(node, ...children);
  return node;
}

/**
 * Replaces the children of an element.
 * @param {Element} parent
 * @param {(Child | Child[])[]} children
 */
export function fill(parent, ...children) {
  parent.replaceChildren(...children.flat().filter((child) => child !== null && child !== undefined && child !== false));
}

/**
 * Returns a shape with its word.
 * @param {keyof typeof SHAPES} kind
 * @param {string} text
 */
export function status(kind, text) {
  /** @type {(tag: string, attributes: Record<string, string>) => Element} */
  const shape = (tag, attributes) => {
    const node = document.createElementNS('http://www.w3.org/2000/svg', tag);
    for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
    return node;
  };
  const icon = shape('svg', { viewBox: '0 0 14 14', 'aria-hidden': 'true' });
  icon.append(...SHAPES[kind].map(([path, name]) => shape('path', { d: path, class: name })));
  return element('span', { class: `st ${kind}` }, icon, element('span', {}, text));
}

/**
 * Returns a text in monospace, with a button that copies it. Without a clipboard, the button selects the text.
 * @param {string} text
 * @param {{copy: string, copied: string}} words
 */
export function copyable(text, words) {
  const code = element('code', {}, text);
  const button = element('button', { type: 'button', onclick: copy }, words.copy);
  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      button.textContent = words.copied;
      setTimeout(() => (button.textContent = words.copy), COPIED_MS);
    } catch {
      getSelection()?.selectAllChildren(code);
    }
  }
  return element('div', { class: 'cmd' }, code, button);
}

/**
 * Hands a file to the downloads of the browser.
 * @param {Blob} blob
 * @param {string} name
 */
export function download(blob, name) {
  const href = URL.createObjectURL(blob);
  element('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}
