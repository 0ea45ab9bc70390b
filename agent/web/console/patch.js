// Describes elements, and updates the page in place, so that focus, selections and typed text survive. Text never becomes HTML.

const SVG_TAGS = ['svg', 'use', 'rect'];
/** Description from which each node was last updated. */
const described = new WeakMap();

/** Describes an element such as `td.num.quiet`. Attributes are optional; `key` identifies an element among its siblings. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  return new Description(tag, { class: classes.join(' ').trim() || null, ...attributes }, children);
}

class Description {
  constructor(tag, { key, ...attributes }, children) {
    Object.assign(this, { tag, key, attributes, children });
  }
}

/** Makes the children of `parent` match the descriptions. Skips `false`, `null`, `undefined` and empty texts. */
export function patch(parent, ...children) {
  const old = new Map([...parent.childNodes].map((node) => [described.get(node)?.id ?? node, node]));
  const nodes = children.flat(Infinity).flatMap((child, position) => {
    if (!child && child !== 0) return [];
    const id = child.key === undefined ? `${child.tag} at ${position}` : `${child.tag} key ${child.key}`;
    const node = old.get(id) ?? create(child);
    old.delete(id);
    if (child instanceof Description) update(node, child);
    else if (node.data !== String(child)) node.data = child;
    described.set(node, { id, attributes: child.attributes });
    return [node];
  });
  for (const node of old.values()) node.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function create(child) {
  if (!(child instanceof Description)) return document.createTextNode('');
  const { tag } = child;
  return SVG_TAGS.includes(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
}

function update(element, { tag, attributes, children }) {
  const before = described.get(element)?.attributes ?? {};
  patch(element, children);
  for (const name of Object.keys({ ...before, ...attributes })) {
    const value = attributes[name] ?? false;
    if (attributes[name] === before[name]) continue;
    if (name.startsWith('on') || (tag === 'select' && name === 'value')) element[name] = attributes[name];
    else if (value === false) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? '' : value);
  }
}
