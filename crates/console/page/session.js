// Who looks, what they may do, and what was last heard of the store.
import { Problem, ask, connection } from "./api.js";
import { element, fill } from "./element.js";
import { input, labelled } from "./parts.js";
import { signInWith, ssoIssuers } from "./sso.js";

const ANSWER_MS = 8000;

export const session = {
  /** What `atoll console` says of itself; a node says nothing. @type {{regions?: string[], isDev?: boolean}} */
  host: {},
  /** @type {Me} */
  me: { by: "anonymous", users: [], permissions: [], closed: true },
  /** @type {Overview | undefined} */
  overview: undefined,
  /** The region of the node that serves the page. @type {string | undefined} */
  region: undefined,
  heardAt: 0,
  /** Why the overview is not current. @type {Error | undefined} */
  silence: undefined,
  /** When each region last answered, and with what. @type {Map<string, {status: Status, at: number}>} */
  known: new Map(),
  /** Is called when somebody else has signed in. */
  onNewPerson() {},
};

export async function hear() {
  try {
    const options = { isQuiet: true, withinMs: ANSWER_MS };
    if (!currentRegion()) session.region = (await ask("GET", "status", options)).region;
    session.overview = /** @type {Overview} */ (await ask("GET", "overview", options));
    [session.heardAt, session.silence] = [Date.now(), undefined];
    for (const { region, status } of session.overview.regions) if (status) session.known.set(region, { status, at: session.heardAt });
  } catch (error) {
    session.silence = /** @type {Error} */ (error);
  }
}

/** The region that serves reads and writes. */
export const currentRegion = () => connection.region ?? session.region;
export const regionNames = () => session.overview?.regions.map(({ region }) => region).join(", ");

export const isSignedOut = () => session.silence instanceof Problem && session.silence.status === 401;

/** Those that the person may use. */
export const collections = () => [...new Map([...session.known.values()].flatMap(({ status }) => status.collections).map((one) => [one.name, one])).values()];

/** The beginnings of the keys with which this may be done. @param {"Read" | "Write"} verb @param {string} collection */
export function prefixes(verb, collection) {
  const has = (/** @type {string} */ pattern) => (pattern.endsWith("*") ? collection.startsWith(pattern.slice(0, -1)) : pattern === collection);
  return session.me.permissions.filter((one) => one.verbs.includes(verb) && one.collections.some(has)).map((one) => one.keys ?? "");
}

export const mayWrite = (/** @type {string} */ collection, /** @type {string} */ key) => prefixes("Write", collection).some((prefix) => key.startsWith(prefix));

/** @type {Promise<boolean> | undefined} */
let signingIn;

/** Asks above the page, which stays as it is. */
export function signIn() {
  signingIn ??= new Promise((resolve) => {
    const [user, password] = [input({ autocomplete: "username" }), input({ type: "password", autocomplete: "current-password", required: true })];
    const [failure, before] = [element("p.failure", { role: "alert" }), session.me.name];
    const closing = new AbortController();
    const finish = async (/** @type {Promise<Me>} */ login) => {
      try {
        session.me = await login;
        await hear();
        dialog.close("signed in");
        if (session.me.name !== before) session.onNewPerson();
      } catch (error) {
        fill(failure, /** @type {Error} */ (error).message);
      }
    };
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      return finish(ask("POST", "access/session", { body: { user: user.value, password: password.value }, isQuiet: true }));
    };
    const ssoButton = (/** @type {string} */ issuer) => element("button", { type: "button", onclick: () => finish(signInWith(issuer, closing.signal)) }, `Sign in with ${issuer}`);
    const onclose = () => {
      closing.abort();
      dialog.remove();
      signingIn = undefined;
      resolve(dialog.returnValue !== "");
    };
    const fields = [labelled("User", user), labelled("Password or token", password), failure, element("button.primary", {}, "Sign in")];
    const title = element("h2", { id: "sign-in" }, before ? "Your session has ended" : "Sign in");
    const dialog = /** @type {HTMLDialogElement} */ (element("dialog.card", { "aria-labelledby": "sign-in", onclose }, title, element("form", { onsubmit }, fields)));
    document.body.appendChild(dialog).showModal();
    ssoIssuers().then((issuers) => dialog.append(...issuers.map(ssoButton)));
  });
  return signingIn;
}

export async function begin() {
  session.host = await (await fetch("host.json")).json();
  connection.region = session.host.regions?.[0];
  // `atoll console` has its caller's credentials, and takes no others.
  if (!session.host.regions) connection.signIn = signIn;
  session.me = await ask("GET", "access/me").catch(() => session.me);
  await hear();
}
