// The frame: the header, the page that the address names, and hearing the store while somebody looks.
import { ask, connection } from "./api.js";
import { backups } from "./backups.js";
import { conflicts } from "./conflicts.js";
import { data } from "./data.js";
import { element, fill, update } from "./element.js";
import { nodes } from "./nodes.js";
import { button, labelled, muted, notify, select } from "./parts.js";
import { people } from "./people.js";
import { begin, currentRegion, hear, isSignedOut, session, signIn } from "./session.js";
import { relaySsoResponse } from "./sso.js";
import { health, store } from "./store.js";

const HEARD_EVERY_MS = 2000;
/** @type {Map<string, Page>} */
const PAGES = new Map(Object.entries({ Store: store, Conflicts: conflicts, Data: data, Nodes: nodes, Backups: backups, Users: people }));
const [header, main] = /** @type {[HTMLElement, HTMLElement]} */ ([document.querySelector("header"), document.querySelector("main")]);
let current = "Store";
/** @type {ReturnType<Page>} */
let refresh;

function showHeader() {
  const { host, me, known } = session;
  const storeName = [...known.values()][0]?.status.store;
  const link = (/** @type {string} */ page) => element("a", { href: `#${page}`, "aria-current": page === current && "page" }, page);
  const choose = (/** @type {string} */ region) => ((connection.region = region), show());
  const regions = host.regions && select(Object.fromEntries(host.regions.map((name) => [name, name])), connection.region ?? "", choose);
  const signOut = async () => {
    await ask("DELETE", "access/session", { isQuiet: true }).catch((error) => alert(`Signing out is not confirmed: ${error.message}`));
    location.reload();
  };
  const maySignIn = !host.regions && (isSignedOut() || (me.closed && !me.name));
  document.title = [current, storeName, currentRegion(), "Atoll"].filter(Boolean).join(" · ");
  update(
    header,
    element("div.brand", {}, element("img", { src: "icon.svg", alt: "", width: 26, height: 26 }), "Atoll", storeName && element("span.muted", {}, storeName)),
    element("nav", { "aria-label": "Pages" }, [...PAGES.keys()].map(link)),
    element(
      "div.tools",
      {},
      health(),
      regions ? labelled("Region", regions) : session.region && element("span", {}, element("span.muted", {}, "Region "), element("strong", {}, session.region)),
      maySignIn ? button("Sign in", signIn, "primary") : me.by === "cookie" || me.by === "jwt" ? button(`Sign out ${me.name}`, signOut) : false,
    ),
  );
}

function show() {
  const [page = "", query] = location.hash.slice(1).split("?");
  // Links from 0.3.0 call the Users page "People".
  current = PAGES.has(page) ? page : page === "People" ? "Users" : "Store";
  const content = element("div.stack");
  // A confirmation must not outlive the page that asked for it.
  for (const dialog of document.querySelectorAll("dialog")) if (dialog.role === "alertdialog") dialog.close();
  fill(main, element("h1", { tabindex: -1 }, current), content);
  refresh = PAGES.get(current)?.(content, new URLSearchParams(query));
  showHeader();
}

const findings = () => session.overview?.findings.map(({ name, subject }) => `${name} ${subject}`) ?? [];

/** Only new findings are announced. @param {string[]} told */
async function listen(told) {
  if (!document.hidden) {
    const hadNothing = !session.overview;
    await hear();
    const fresh = session.overview?.findings[findings().findIndex((name) => !told.includes(name))];
    if (fresh) notify(`New finding: ${fresh.summary}`, "warn");
    if (hadNothing && session.overview) show();
    showHeader();
    refresh?.();
  }
  setTimeout(listen, HEARD_EVERY_MS, findings());
}

if (relaySsoResponse()) {
  fill(main, muted("You can close this window, and return to the console."));
} else if ("rawJSON" in JSON) {
  await begin();
  session.onNewPerson = show;
  addEventListener("hashchange", () => (show(), main.querySelector("h1")?.focus()));
  show();
  setTimeout(listen, HEARD_EVERY_MS, findings());
} else {
  fill(main, muted("This browser is not supported, because it would round large numbers. Use a browser from 2025 or later."));
}
