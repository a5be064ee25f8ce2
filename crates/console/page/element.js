// Makes elements. Text is always text: nothing here parses markup.

const SHAPES = new Set(["svg", "g", "path", "circle", "text", "rect"]);
const HANDLERS = /** @type {const} */ (["onclick", "onchange", "onsubmit", "ontoggle"]);

/**
 * An attribute that is `false` or absent is left out, and a function is a handler.
 * @param {string} tag with classes: `p.muted`
 * @param {Record<string, unknown>} attributes
 * @param {Child[]} children
 * @returns {HTMLElement}
 */
export function element(tag, attributes = {}, ...children) {
  const [name = "", ...classes] = tag.split(".");
  const made = /** @type {HTMLElement} */ (SHAPES.has(name) ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name));
  if (classes.length > 0) made.classList.add(...classes.filter(Boolean));
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === "function") Object.assign(made, { [key]: value });
    else if (value !== false && value !== undefined) made.setAttribute(key, value === true ? "" : String(value));
  }
  made.append(...nodes(children));
  return made;
}

/** @param {Child[]} children @returns {Node[]} */
function nodes(children) {
  return children.flatMap((child) => {
    if (Array.isArray(child)) return nodes(child);
    if (child instanceof Node) return [child];
    return child === false || child === null || child === undefined ? [] : [new Text(String(child))];
  });
}

/** @param {Element} parent @param {Child[]} children */
export function fill(parent, ...children) {
  parent.replaceChildren(...nodes(children));
}

/**
 * As `fill`, but what is alike stays, with its focus and selection. Elements with a `data-key` are told apart by it.
 * @param {Element} parent @param {Child[]} children
 */
export function update(parent, ...children) {
  const kind = (/** @type {Node} */ node) => `${node.nodeName} ${node instanceof Element ? node.getAttribute("data-key") : ""}`;
  const unused = Map.groupBy([...parent.childNodes], kind);
  const wanted = nodes(children).map((fresh) => {
    const old = unused.get(kind(fresh))?.shift();
    if (old) adopt(old, fresh);
    return old ?? fresh;
  });
  for (const gone of [...unused.values()].flat()) gone.remove();
  wanted.forEach((node, at) => parent.childNodes[at] === node || parent.insertBefore(node, parent.childNodes[at] ?? null));
}

/** @param {Node} old @param {Node} fresh */
function adopt(old, fresh) {
  if (!(old instanceof Element && fresh instanceof Element)) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  // Whether something is unfolded is the reader's matter, and so is what they have unfolded.
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  for (const name of HANDLERS) Object.assign(old, { [name]: /** @type {HTMLElement} */ (fresh)[name] });
  if (!old.hasAttribute("data-keep")) update(old, ...fresh.childNodes);
}
