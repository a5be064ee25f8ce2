// A request, and the limits on waiting for its response.
import { milliseconds } from "./arguments.js";
import { AtollError } from "./errors.js";
/** A longer timer would fire immediately. */
const TIMER_MAX_MS = 2 ** 31 - 1;
/** Hundreds of calls that each retry every second would occupy the process, so pauses grow with the number of paused calls. */
const PAUSE_PER_CALL_MS = 50;
const PAUSE_MAX_MS = 8000;
/** The deadline and cancellation of one method call, which can make several requests. */
export class Limits {
    #deadline;
    #signal;
    constructor({ timeoutMs, signal }) {
        if (signal != null && typeof signal.addEventListener !== "function")
            throw new TypeError("signal must be an AbortSignal");
        if (timeoutMs === Infinity)
            throw new TypeError("timeoutMs must be finite");
        this.#deadline = timeoutMs == null ? Infinity : performance.now() + milliseconds("timeoutMs", timeoutMs);
        this.#signal = signal;
    }
    get remainingMs() {
        return this.#deadline - performance.now();
    }
    check() {
        if (this.#signal?.aborted || this.remainingMs <= 0)
            throw this.#error();
    }
    /** Stops waiting for `work` at the deadline or on cancellation. */
    async race(work) {
        let stop = () => { };
        const stopped = new Promise((_, reject) => (stop = () => reject(this.#error())));
        const timer = this.remainingMs <= TIMER_MAX_MS ? setTimeout(stop, Math.max(this.remainingMs, 0)) : undefined;
        this.#signal?.addEventListener("abort", stop);
        if (this.#signal?.aborted)
            stop();
        try {
            return await Promise.race([work, stopped]);
        }
        finally {
            clearTimeout(timer);
            this.#signal?.removeEventListener("abort", stop);
        }
    }
    /** Returns early if the call is interrupted. */
    async sleep(ms) {
        let timer;
        await this.race(new Promise((wake) => (timer = setTimeout(wake, ms)))).catch(() => clearTimeout(timer));
    }
    #error() {
        if (this.#signal?.aborted)
            return new AtollError("Cancelled", "the call was cancelled", {}, this.#signal.reason);
        return new AtollError("Timeout", "the call did not finish within its timeout");
    }
}
/** Paces the attempts of a call until its own deadline, or else until the client's timeout. */
export class Backoff {
    #limits;
    #end;
    #pauseMs;
    constructor(limits, clientTimeoutMs, firstPauseMs) {
        const ms = limits.remainingMs;
        // An attempt that the deadline interrupts would turn a definite rejection into an unknown outcome, so retries stop earlier.
        this.#end = performance.now() + (ms === Infinity ? clientTimeoutMs : ms - Math.min(ms / 5, 1000));
        this.#limits = limits;
        this.#pauseMs = firstPauseMs;
    }
    get remainingMs() {
        return Math.max(this.#end - performance.now(), 0);
    }
    /** For an outage of another region, which can hold up many calls while this region serves the rest. */
    async pauseWithOthers(paused) {
        await this.pause(Math.min(PAUSE_PER_CALL_MS * paused.add(this).size, PAUSE_MAX_MS, this.remainingMs / 2));
        paused.delete(this);
    }
    async pause(atLeastMs = 0) {
        await this.#limits.sleep(Math.min((Math.max(this.#pauseMs, atLeastMs) * (1 + Math.random())) / 2, this.remainingMs));
        this.#pauseMs = Math.min(2 * this.#pauseMs, 1000);
    }
}
