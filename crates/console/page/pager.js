// Results that are shown one page at a time. The cursors are in the history entry, so Back and Reload return to the same page.
import { element, fill } from "./element.js";
import { button, failure, later } from "./parts.js";

/** Makes the next pager begin with its first page. @param {string} address replaces the current one */
export const resetPager = (address = location.hash) => history.replaceState(null, "", address);

/**
 * @template Cursor
 * @param {(cursor: Cursor | undefined) => Promise<{content: Child, next?: Cursor}>} load
 */
export function pager(load) {
  const box = element("div.stack", { tabindex: -1 });
  const show = async (/** @type {Cursor[]} */ cursors) => {
    const { content, next } = await load(cursors.at(-1)).catch((error) => ({ content: failure(error), next: undefined }));
    const turn = (/** @type {string} */ label, /** @type {Cursor[]} */ to) =>
      button(label, async () => {
        history.replaceState({ cursors: to }, "");
        await show(to);
        box.focus();
      });
    const controls = [
      cursors.length > 1 && turn("First page", []),
      cursors.length > 0 && turn("Previous page", cursors.slice(0, -1)),
      next !== undefined && turn("Next page", [...cursors, next]),
    ];
    fill(box, content, controls.some(Boolean) && element("div.bar", {}, element("span.muted", {}, `Page ${cursors.length + 1}`), element("div.row", {}, controls)));
    return box;
  };
  return later(() => show(history.state?.cursors ?? []));
}
