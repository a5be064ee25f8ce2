// Sends the requests of one session: retries, failover and background probes.
//
// Only a server's own failure affects other sessions. One caller's deadline, session token or cross-region write does not.
import { JSON_TYPE, checkNames, header, headersOf, milliseconds } from "./arguments.js";
import { Backoff, Limits } from "./call.js";
import { AtollError } from "./errors.js";
import { StallTimer } from "./progress.js";
import { NEVER, Servers } from "./servers.js";
import { merged } from "./session.js";
/** Nothing was done, and another server may do it. */
const ELSEWHERE = ["Unreachable", "NoLeader", "Overloaded", "Draining", "Joining", "ClockSkew", "SessionNotReached", "RolledBack", "DiskFull", "WrongState"];
/** Nothing was done, and no other server would do better. */
const LATER = ["HomeAway", "NotInForce", "IndexBuilding", "TooManyRequests"];
/** It may have been done. */
const UNKNOWN = ["OutcomeUnknown", "Internal", "StorageFailed"];
/** What Node.js says when no connection was made. Browsers do not tell. */
const UNSENT = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"];
/** A node waits so long for a session, and again for a write concern. */
const WAIT_MS = 5000;
/** For the start of a response, and then for each chunk. */
const STALL_MS = 12_000;
const PROBE_MS = 3000;
/** Unlike /readyz, an empty read also shows whether the region has caught up with the session. */
const PROBE = { method: "POST", path: "/v1/read", options: { consistency: "leader" }, body: '{"keys":[]}' };
export class Regions {
    session;
    pool;
    #credentials;
    #sessionByRegion;
    #skipped = new Map();
    /** Longer pauses delay recovery, so only `withSession` enables them. */
    #spreadsRetries;
    static of(regions, options) {
        checkNames(options, "session", "onMove", "timeoutMs", "returnAfterMs", "fetch", "token", "user");
        const onMove = options.onMove ?? "wait";
        if (onMove !== "wait" && onMove !== "continue")
            throw new TypeError(`onMove must be "wait" or "continue", not ${JSON.stringify(onMove)}`);
        const send = options.fetch ?? fetch;
        if (typeof send !== "function")
            throw new TypeError("fetch must be a function");
        const servers = new Servers(regions, milliseconds("returnAfterMs", options.returnAfterMs ?? 30_000));
        const timeoutMs = milliseconds("timeoutMs", options.timeoutMs ?? 30_000);
        return new Regions({ servers, onMove, timeoutMs, fetch: send, paused: new Set() }, options.session, options);
    }
    constructor(pool, session, { token, user }, { spreadsRetries = false } = {}) {
        if (user != null && token == null)
            throw new TypeError("user is set without a password: pass the password as token");
        if (session && typeof session !== "string")
            throw new TypeError("session must be a string");
        this.pool = pool;
        this.#spreadsRetries = spreadsRetries;
        this.#credentials = { token, user: user ?? undefined };
        this.session = session ?? undefined;
        this.#sessionByRegion = [this.session];
    }
    withSession(session, credentials) {
        checkNames(credentials, "token", "user");
        if (Object.keys(credentials).length === 0)
            return new Regions(this.pool, session, this.#credentials, { spreadsRetries: true });
        if (!credentials.token)
            throw new TypeError("token is missing: omit token and user to use the client's own credentials");
        return new Regions(this.pool, session, credentials, { spreadsRetries: true });
    }
    /** Retries until there is a response, a permanent error, or no time left. */
    async send(call, limits = new Limits(call.options)) {
        const backoff = new Backoff(limits, this.pool.timeoutMs, 50);
        const tried = new Set();
        const skipped = new Map();
        let server = this.pool.servers.choose(this.#skipped);
        let unknownAt, error;
        do {
            try {
                const answer = await this.#attempt(call, server, Math.max(backoff.remainingMs, 100), limits);
                this.#stayAt(server, skipped);
                return answer;
            }
            catch (refusal) {
                if (!(refusal instanceof AtollError))
                    throw refusal;
                error = refusal;
            }
            if (call.writes && UNKNOWN.includes(error.reason))
                unknownAt = server;
            if (!isPassing(error) || (unknownAt && call.repeat === "never"))
                break;
            if (!LATER.includes(error.reason))
                skipped.set(server, performance.now());
            tried.add(server);
            server = this.pool.servers.choose(new Map([...this.#skipped, ...skipped]), call.repeat === "same region" ? unknownAt?.region : undefined);
            if (tried.has(server))
                await (this.#spreadsRetries && error.reason === "HomeAway" ? backoff.pauseWithOthers(this.pool.paused) : backoff.pause());
        } while (backoff.remainingMs > 0);
        if (!isPassing(error))
            this.#stayAt(server, skipped);
        if (unknownAt && !["WriteConcernTimeout", "OutcomeUnknown"].includes(error.reason)) {
            throw new AtollError("OutcomeUnknown", `${unknownAt.address} may have applied the write. Last error: ${error.message}`, {}, error);
        }
        throw error;
    }
    /** Makes this session prefer other servers. */
    skip(server) {
        this.#skipped.set(server, performance.now());
    }
    /** The session stays with the server that has its latest write, also after an error such as `WriteConcernTimeout`. */
    #stayAt(server, skipped) {
        for (const [other, at] of skipped)
            if (other !== server && other.failedAt === NEVER)
                this.#skipped.set(other, at);
    }
    async #attempt(call, server, ms, limits) {
        const credentials = await this.#authorization(limits);
        limits.check();
        for (const other of this.pool.servers.dueForProbe(this.#skipped, performance.now())) {
            if (other !== server)
                void this.#probe(other, credentials);
        }
        const answer = await this.#exchange(call, server, credentials, ms, limits);
        const fresh = answer.response.headers.get("atoll-session");
        // The session of a region that is behind or failing would only make the others wait.
        if (fresh && !(answer.refusal && isPassing(answer.refusal))) {
            this.session = merged(this.session, fresh);
            this.#sessionByRegion[server.region] = merged(this.#sessionByRegion[server.region], fresh);
        }
        if (answer.refusal)
            throw answer.refusal;
        return answer;
    }
    async #authorization(limits) {
        const { token, user } = this.#credentials;
        if (token == null)
            return {};
        const secret = typeof token === "function" ? await limits.race(token()) : token;
        if (typeof secret !== "string")
            throw new TypeError("token must be a string, or a function that returns one");
        return { authorization: header("token", authorization(user, secret), "Unauthorized") };
    }
    /** Makes one request, and records what the result shows about the server. */
    async #exchange(call, server, credentials, ms, limits) {
        const headers = new Headers({ "atoll-timeout": `${Math.floor(Math.min(WAIT_MS, ms / 2))}ms`, ...headersOf(call.options), ...credentials });
        if (call.body !== undefined)
            headers.set("content-type", call.mediaType ?? JSON_TYPE);
        const session = this.pool.onMove === "wait" ? this.session : this.#sessionByRegion[server.region];
        if (session && !call.omitsSession)
            headers.set("atoll-session", header("session", session, "InvalidToken"));
        const [abort, started] = [new AbortController(), performance.now()];
        // The call's own deadline must expire before this timer, which counts against the server.
        const timer = new StallTimer(limits.remainingMs === Infinity ? Math.min(STALL_MS, ms + 1000) : STALL_MS, () => abort.abort());
        timer.start(call.body?.length ?? 0, () => this.#isAlive(server, credentials));
        try {
            const answer = await limits.race(request(this.pool.fetch, call, server, headers, abort.signal, timer));
            this.#record(call, answer, started);
            return answer;
        }
        catch (error) {
            if (error instanceof AtollError) {
                // The caller stopped waiting. A probe decides whether the server is at fault.
                abort.abort();
                void this.#probe(server, credentials);
                throw call.writes ? new AtollError("OutcomeUnknown", `${server.address} may have applied the write: ${error.detail}`, {}, error) : error;
            }
            server.failedAt = server.leftAt = performance.now();
            const code = error.cause?.code ?? "";
            const reason = call.writes && !UNSENT.includes(code) ? "OutcomeUnknown" : "Unreachable";
            throw new AtollError(reason, `no response from ${server.address}: ${code || String(error)}`, {}, error);
        }
        finally {
            timer.stop();
        }
    }
    #record(call, { response, server, refusal }, started) {
        if (response.headers.has("atoll-follower"))
            server.leftAt = performance.now();
        if (refusal && (isServerFailure(refusal) || (call === PROBE && refusal.reason === "UnexpectedAnswer"))) {
            server.failedAt = server.leftAt = performance.now();
            return;
        }
        if (refusal?.reason === "SessionNotReached")
            this.skip(server);
        else if ((this.#skipped.get(server) ?? NEVER) <= started)
            this.#skipped.delete(server);
        if (server.failedAt <= started)
            server.failedAt = NEVER;
    }
    async #probe(server, credentials) {
        if (server.probedUntil > performance.now())
            return;
        server.probedUntil = performance.now() + STALL_MS;
        await this.#isAlive(server, credentials);
        server.probedUntil = NEVER;
    }
    async #isAlive(server, credentials) {
        // The exchange records a failure, and no caller is waiting for the error.
        await this.#exchange(PROBE, server, credentials, PROBE_MS, new Limits({})).catch(() => { });
        return server.failedAt === NEVER;
    }
}
async function request(send, call, server, headers, signal, timer) {
    const query = String(new URLSearchParams(call.query));
    const response = await send(server.address + call.path + (query && `?${query}`), { method: call.method, headers, body: call.body, signal });
    if (!response.ok && !(response.status === 300 && response.headers.has("atoll-context"))) {
        const text = await timer.text(response);
        return { response, text, server, refusal: refusalOf(response.status, text, call, server) };
    }
    if (call.reads === "bytes")
        return { response, text: "", bytes: await timer.bytes(response), server };
    return { response, text: call.reads === "stream" ? "" : await timer.text(response), server };
}
/** A healthy server reports the two exceptions when it cannot reach another region. */
function isServerFailure({ reason, problem }) {
    return [...ELSEWHERE, ...UNKNOWN].includes(reason) && problem.reason !== "SessionNotReached" && problem.reason !== "OutcomeUnknown";
}
function authorization(user, secret) {
    if (user === undefined)
        return `Bearer ${secret.trim()}`;
    return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${secret}`)))}`;
}
function isPassing({ reason }) {
    return [ELSEWHERE, LATER, UNKNOWN].some((reasons) => reasons.includes(reason));
}
function refusalOf(status, text, call, server) {
    try {
        const problem = JSON.parse(text);
        if (typeof problem.reason === "string" && typeof problem.detail === "string")
            return new AtollError(problem.reason, problem.detail, problem);
    }
    catch {
        // Not the store's: a proxy's, which may have passed the request on.
    }
    const reason = status < 500 ? "UnexpectedAnswer" : call.writes ? "OutcomeUnknown" : "Unreachable";
    return new AtollError(reason, `${server.address} returned HTTP ${status}: ${JSON.stringify(text.slice(0, 200))}`, { status });
}
