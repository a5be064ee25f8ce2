export declare const NEVER = -1;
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
export declare class Servers {
    #private;
    constructor(regions: readonly (string | readonly string[])[], returnAfterMs: number);
    /** A healthy server of the first possible region, or else the server whose failure is oldest. */
    choose(skipped: Skipped, region?: number): Server;
    dueForProbe(skipped: Skipped, now: number): Server[];
}
