import type { CallOptions, ReadOptions } from "./options.js";
import type { WriteOptions } from "./shapes.js";
export interface Call {
    method: string;
    path: string;
    options: ReadOptions & WriteOptions;
    query?: Record<string, string>;
    body?: string | Uint8Array;
    mediaType?: string;
    writes?: boolean;
    /** Where a write that may have been applied can be sent again. Default: anywhere. */
    repeat?: "same region" | "never";
    /** How the response body is read. A stream is left to the caller. Default: as text. */
    reads?: "bytes" | "stream";
    omitsSession?: boolean;
}
/** The deadline and cancellation of one method call, which can make several requests. */
export declare class Limits {
    #private;
    constructor({ timeoutMs, signal }: CallOptions);
    get remainingMs(): number;
    check(): void;
    /** Stops waiting for `work` at the deadline or on cancellation. */
    race<T>(work: T | Promise<T>): Promise<T>;
    /** Returns early if the call is interrupted. */
    sleep(ms: number): Promise<void>;
}
/** Paces the attempts of a call until its own deadline, or else until the client's timeout. */
export declare class Backoff {
    #private;
    constructor(limits: Limits, clientTimeoutMs: number, firstPauseMs: number);
    get remainingMs(): number;
    /** For an outage of another region, which can hold up many calls while this region serves the rest. */
    pauseWithOthers(paused: Set<Backoff>): Promise<void>;
    pause(atLeastMs?: number): Promise<void>;
}
