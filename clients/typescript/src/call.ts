// A request, and the limits on waiting for its response.
import { milliseconds } from "./arguments.js";
import { AtollError } from "./errors.js";
import type { CallOptions, ReadOptions } from "./options.js";
import type { WriteOptions } from "./shapes.js";

/** A longer timer would fire immediately. */
const TIMER_MAX_MS = 2 ** 31 - 1;
/** Hundreds of calls that each retry every second would occupy the process, so pauses grow with the number of paused calls. */
const PAUSE_PER_CALL_MS = 50;
const PAUSE_MAX_MS = 8000;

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
export class Limits {
  readonly #deadline: number;
  readonly #signal?: AbortSignal;

  constructor({ timeoutMs, signal }: CallOptions) {
    if (signal != null && typeof signal.addEventListener !== "function") throw new TypeError("signal must be an AbortSignal");
    if (timeoutMs === Infinity) throw new TypeError("timeoutMs must be finite");
    this.#deadline = timeoutMs == null ? Infinity : performance.now() + milliseconds("timeoutMs", timeoutMs);
    this.#signal = signal;
  }

  get remainingMs(): number {
    return this.#deadline - performance.now();
  }

  check(): void {
    if (this.#signal?.aborted || this.remainingMs <= 0) throw this.#error();
  }

  /** Stops waiting for `work` at the deadline or on cancellation. */
  async race<T>(work: T | Promise<T>): Promise<T> {
    let stop = () => {};
    const stopped = new Promise<never>((_, reject) => (stop = () => reject(this.#error())));
    const timer = this.remainingMs <= TIMER_MAX_MS ? setTimeout(stop, Math.max(this.remainingMs, 0)) : undefined;
    this.#signal?.addEventListener("abort", stop);
    if (this.#signal?.aborted) stop();
    try {
      return await Promise.race([work, stopped]);
    } finally {
      clearTimeout(timer);
      this.#signal?.removeEventListener("abort", stop);
    }
  }

  /** Returns early if the call is interrupted. */
  async sleep(ms: number): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    await this.race(new Promise((wake) => (timer = setTimeout(wake, ms)))).catch(() => clearTimeout(timer));
  }

  #error(): AtollError {
    if (this.#signal?.aborted) return new AtollError("Cancelled", "the call was cancelled", {}, this.#signal.reason);
    return new AtollError("Timeout", "the call did not finish within its timeout");
  }
}

/** Paces the attempts of a call until its own deadline, or else until the client's timeout. */
export class Backoff {
  readonly #limits: Limits;
  readonly #end: number;
  #pauseMs: number;

  constructor(limits: Limits, clientTimeoutMs: number, firstPauseMs: number) {
    const ms = limits.remainingMs;
    // An attempt that the deadline interrupts would turn a definite rejection into an unknown outcome, so retries stop earlier.
    this.#end = performance.now() + (ms === Infinity ? clientTimeoutMs : ms - Math.min(ms / 5, 1000));
    this.#limits = limits;
    this.#pauseMs = firstPauseMs;
  }

  get remainingMs(): number {
    return Math.max(this.#end - performance.now(), 0);
  }

  /** For an outage of another region, which can hold up many calls while this region serves the rest. */
  async pauseWithOthers(paused: Set<Backoff>): Promise<void> {
    await this.pause(Math.min(PAUSE_PER_CALL_MS * paused.add(this).size, PAUSE_MAX_MS, this.remainingMs / 2));
    paused.delete(this);
  }

  async pause(atLeastMs = 0): Promise<void> {
    await this.#limits.sleep(Math.min((Math.max(this.#pauseMs, atLeastMs) * (1 + Math.random())) / 2, this.remainingMs));
    this.#pauseMs = Math.min(2 * this.#pauseMs, 1000);
  }
}
