// The choice of a server, from the failures seen so far. No I/O: times are arguments, in monotonic milliseconds.
export const NEVER = -1;
/** Shared by all sessions of a client. A failed server is a last resort until a probe or request succeeds there. */
export class Servers {
    #servers;
    #returnAfterMs;
    constructor(regions, returnAfterMs) {
        this.#servers = (typeof regions === "string" ? [regions] : regions).flatMap((nodes, region) => [nodes].flat().map((address) => ({ address: address.replace(/\/$/, ""), region, failedAt: NEVER, leftAt: NEVER, probedUntil: NEVER })));
        if (this.#servers.length === 0 || !this.#servers.every(({ address }) => /^https?:\/\//.test(address))) {
            throw new TypeError("invalid regions: pass at least one URL, and start each URL with http:// or https://");
        }
        this.#returnAfterMs = returnAfterMs;
    }
    /** A healthy server of the first possible region, or else the server whose failure is oldest. */
    choose(skipped, region) {
        const possible = this.#servers.filter((server) => region === undefined || server.region === region);
        const order = (a, b) => failedAt(a, skipped) - failedAt(b, skipped) || a.region - b.region || a.leftAt - b.leftAt;
        return possible.reduce((best, server) => (order(server, best) < 0 ? server : best));
    }
    dueForProbe(skipped, now) {
        return this.#servers.filter((server) => failedAt(server, skipped) !== NEVER && failedAt(server, skipped) <= now - this.#returnAfterMs);
    }
}
function failedAt(server, skipped) {
    return Math.max(server.failedAt, skipped.get(server) ?? NEVER);
}
