// Single sign-on in a second window, so that the page keeps unsaved input. The PKCE verifier stays in this page's memory.
import { ask } from "./api.js";

const channelOf = (/** @type {string} */ state) => new BroadcastChannel(`atoll-sso-${state}`);

/** The names of the issuers that offer single sign-on. @returns {Promise<string[]>} */
export const ssoIssuers = () => ask("GET", "access/session/sso", { isQuiet: true }).then(({ issuers }) => issuers, () => []);

/**
 * Must be called during a click, or browsers block the window. Never settles if the login is abandoned.
 * @param {string} issuer @param {AbortSignal} signal @returns {Promise<Me>}
 */
export async function signInWith(issuer, signal) {
  const popup = open("", "_blank", "popup,width=520,height=700");
  if (!popup) throw new Error("The browser blocked the sign-in window. Allow pop-ups for this site.");
  const login = { issuer, redirectUri: new URL(".", location.href).href };
  const { url, state, verifier } = await ask("POST", "access/session/sso", { body: login, isQuiet: true }).catch((error) => {
    popup.close();
    throw error;
  });
  const channel = channelOf(state);
  signal.addEventListener("abort", () => channel.close());
  popup.opener = null;
  popup.location.replace(url);
  /** @type {Record<string, string | undefined>} */
  const { code, iss, error, error_description: description } = await new Promise((resolve) => (channel.onmessage = ({ data }) => resolve(data)));
  channel.postMessage("received");
  channel.close();
  if (!code) throw new Error(`The provider rejected the sign-in: ${description ?? error ?? "no reason given"}`);
  return ask("POST", "access/session/sso/callback", { body: { ...login, verifier, code, iss }, isQuiet: true });
}

/** If a provider redirected to this window, passes the response to the page that started the login. @returns {boolean} */
export function relaySsoResponse() {
  const response = Object.fromEntries(new URLSearchParams(location.search));
  if (!response.state) return false;
  history.replaceState(null, "", location.pathname);
  const channel = channelOf(response.state);
  channel.onmessage = () => close();
  channel.postMessage(response);
  return true;
}
