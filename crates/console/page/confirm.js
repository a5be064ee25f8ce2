// The dialog that precedes a destructive action.
import { element } from "./element.js";

/**
 * Resolves to whether the user agreed. Cancel has the initial focus, so that a repeated Enter destroys nothing.
 * @param {Child} title a question
 * @param {string} verb the label of the confirming button
 * @param {Child[]} effects what the action affects; each string becomes a paragraph
 * @returns {Promise<boolean>}
 */
export function confirmAction(title, verb, ...effects) {
  return new Promise((resolve) => {
    const onclose = () => {
      dialog.remove();
      resolve(dialog.returnValue === "confirmed");
    };
    const content = [
      element("h2", { id: "confirm-title" }, title),
      element("div.stack", { id: "confirm-effects" }, effects.map((effect) => (typeof effect === "string" ? element("p", {}, effect) : effect))),
      element(
        "div.row",
        {},
        element("button", { type: "button", autofocus: true, onclick: () => dialog.close() }, "Cancel"),
        element("button.danger", { type: "button", onclick: () => dialog.close("confirmed") }, verb),
      ),
    ];
    const attributes = { role: "alertdialog", "aria-labelledby": "confirm-title", "aria-describedby": "confirm-effects", onclose };
    const dialog = /** @type {HTMLDialogElement} */ (element("dialog.card.confirm", attributes, content));
    document.body.appendChild(dialog).showModal();
  });
}
