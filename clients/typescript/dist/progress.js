// Ends a request that makes no progress. A slow transfer is not a failure.
/** Bounds the wait for an upload to a server that still responds to probes. */
const UPLOAD_MIN_BYTES_PER_MS = 4;
const SMALL_UPLOAD_BYTES = 1 << 15;
export class StallTimer {
    #ms;
    #onStall;
    #timer;
    constructor(ms, onStall) {
        this.#ms = ms;
        this.#onStall = onStall;
    }
    /** `fetch` does not report the progress of an upload, so a large one continues for as long as the server responds to probes. */
    start(uploadBytes, isAlive) {
        const timer = setTimeout(async () => {
            const continues = uploadBytes > SMALL_UPLOAD_BYTES && (await isAlive());
            if (this.#timer !== timer)
                return;
            if (continues)
                this.start(uploadBytes - this.#ms * UPLOAD_MIN_BYTES_PER_MS, isAlive);
            else
                this.#onStall();
        }, this.#ms);
        this.#timer = timer;
    }
    stop() {
        clearTimeout(this.#timer);
        this.#timer = undefined;
    }
    async text(response) {
        return isStream(response.body) ? new TextDecoder().decode(await this.bytes(response)) : response.text();
    }
    async bytes(response) {
        this.#restart();
        if (!isStream(response.body))
            return new Uint8Array(await response.arrayBuffer());
        const chunks = [];
        for await (const chunk of chunksOf(response.body)) {
            this.#restart();
            chunks.push(chunk);
        }
        const bytes = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
        let offset = 0;
        for (const chunk of chunks) {
            bytes.set(chunk, offset);
            offset += chunk.length;
        }
        return bytes;
    }
    #restart() {
        clearTimeout(this.#timer);
        this.#timer &&= setTimeout(this.#onStall, this.#ms);
    }
}
/** A replacement for `fetch` can have no body, or a plain buffer. */
function isStream(body) {
    return "getReader" in Object(body) || Symbol.asyncIterator in Object(body);
}
/** Some browsers cannot iterate over a stream, and the body of node-fetch has no reader. */
async function* chunksOf(body) {
    if (!("getReader" in body))
        return yield* body;
    const reader = body.getReader();
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read())
        yield chunk.value;
}
