// Asks HTTP v1. All addresses are relative, so a proxy may add a prefix.
import { parse } from "./json.js";

const ANSWER_MS = 60_000;

export class Problem extends Error {
  /** @param {number} status 0 without an answer @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

export const connection = {
  /** The region that is asked, where `atoll console` reaches several. @type {string | undefined} */
  region: undefined,
  /** Has the person sign in, and answers whether they did. @type {() => Promise<boolean>} */
  signIn: async () => false,
};

/** @typedef {{query?: Record<string, string | number | boolean | undefined>, body?: unknown, region?: string, isQuiet?: boolean, withinMs?: number}} Options */

/**
 * A request that meets a session's end is made again once the person has signed in, unless it `isQuiet`.
 * @param {string} method @param {string} path below /v1/ @param {Options} options
 * @returns {Promise<Response>}
 */
export async function request(method, path, options = {}) {
  const { query = {}, body, region = connection.region, isQuiet, withinMs = ANSWER_MS } = options;
  const given = Object.entries(query).flatMap(([name, value]) => (value === undefined || value === "" ? [] : [`${name}=${encodeURIComponent(value)}`]));
  const address = `${region ? `../../${region}` : ".."}/v1/${path}${given.length > 0 ? "?" : ""}${given.join("&")}`;
  const headers = { "content-type": "application/json" };
  const response = await fetch(address, { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(withinMs) }).catch(() => {
    throw new Problem(0, method === "GET" ? "The node did not respond." : "The node did not respond. If you made a change, check whether the change was applied before you retry.");
  });
  if (response.ok) return response;
  if (response.status === 401 && !isQuiet && (await connection.signIn())) return request(method, path, options);
  const problem = await response.json().catch(() => ({}));
  throw new Problem(response.status, problem.detail ?? `The request failed with HTTP status ${response.status}.`);
}

/** The same with the answer's JSON. @param {string} method @param {string} path @param {Options} [options] @returns {Promise<any>} */
export async function ask(method, path, options) {
  const text = await (await request(method, path, options)).text();
  // Only values have numbers that must not be rounded.
  return text && (/^(read|conflicts\/\w+\/question|inspect\/(conflicts.*|copies)|collections\/[^/]+\/keys)$/.test(path) ? parse(text) : JSON.parse(text));
}

/** As `ask`, but undefined if the node is too old to have the route. @param {string} method @param {string} path @param {Options} [options] */
export const askIfSupported = (method, path, options) => ask(method, path, options).catch((error) => (error.status === 404 ? undefined : Promise.reject(error)));
