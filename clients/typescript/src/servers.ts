// The choice of a server, from the failures seen so far. No I/O: times are arguments, in monotonic milliseconds.

export const NEVER = -1;

export interface Server {
  address: string;
  region: number;
  failedAt: number;
  /** When the server last failed, or forwarded a write to its leader. */
  leftAt: number;
  /** Reserves the server for one probe. The reservation expires, because serverless runtimes discard background work. */
  probedUntil: number;
}

/** Servers that failed for only one session or call, and when. */
export type Skipped = Map<Server, number>;

/** Shared by all sessions of a client. A failed server is a last resort until a probe or request succeeds there. */
export class Servers {
  readonly #servers: Server[];
  readonly #returnAfterMs: number;

  constructor(regions: readonly (string | readonly string[])[], returnAfterMs: number) {
    this.#servers = (typeof regions === "string" ? [regions] : regions).flatMap((nodes, region) =>
      [nodes].flat().map((address) => ({ address: address.replace(/\/$/, ""), region, failedAt: NEVER, leftAt: NEVER, probedUntil: NEVER })),
    );
    if (this.#servers.length === 0 || !this.#servers.every(({ address }) => /^https?:\/\//.test(address))) {
      throw new TypeError("invalid regions: pass at least one URL, and start each URL with http:// or https://");
    }
    this.#returnAfterMs = returnAfterMs;
  }

  /** A healthy server of the first possible region, or else the server whose failure is oldest. */
  choose(skipped: Skipped, region?: number): Server {
    const possible = this.#servers.filter((server) => region === undefined || server.region === region);
    const order = (a: Server, b: Server) => failedAt(a, skipped) - failedAt(b, skipped) || a.region - b.region || a.leftAt - b.leftAt;
    return possible.reduce((best, server) => (order(server, best) < 0 ? server : best));
  }

  dueForProbe(skipped: Skipped, now: number): Server[] {
    return this.#servers.filter((server) => failedAt(server, skipped) !== NEVER && failedAt(server, skipped) <= now - this.#returnAfterMs);
  }
}

function failedAt(server: Server, skipped: Skipped): number {
  return Math.max(server.failedAt, skipped.get(server) ?? NEVER);
}
