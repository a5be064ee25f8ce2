// Reads responses that can be absent, paginated or streamed.
import { Limits } from "./call.js";
import { AtollError } from "./errors.js";
const RECONNECT_MS = 200;
/** A stream that has nothing to say sends an empty line every 20 s. */
const SILENCE_MS = 45_000;
/** A subscription has a heartbeat every 5 s. */
const SUBSCRIPTION_SILENCE_MS = 20_000;
export async function optional(regions, call) {
    try {
        return await regions.send(call);
    }
    catch (error) {
        if (error instanceof AtollError && error.reason === "NotFound")
            return undefined;
        throw error;
    }
}
/** Yields each body, and passes `next` as the parameter `token`. Without `limits`, the timeout restarts for each page. */
export async function* pages(regions, call, token, limits) {
    const query = { ...call.query };
    for (;;) {
        const page = JSON.parse((await regions.send({ ...call, query }, limits)).text);
        yield page;
        if (typeof page.next !== "string")
            return;
        query[token] = page.next;
    }
}
/** Adds up one member of all pages. */
export async function total(regions, call, member) {
    let sum = 0;
    for await (const page of pages(regions, call, "start", new Limits(call.options)))
        sum += page[member];
    return sum;
}
/**
 * Yields up to `limit` lines of JSON. After a lost connection, continues from the last cursor, if the route has cursors.
 * The signal ends the iteration without an error.
 */
export async function* stream(regions, call, limit) {
    const [query, { signal }] = [{ ...call.query }, call.options];
    const isSubscription = "snapshot" in query;
    while (limit > 0 && !signal?.aborted) {
        const answer = await regions.send({ ...call, query, reads: "stream" }).catch((error) => (signal?.aborted ? undefined : Promise.reject(error)));
        if (!answer)
            return;
        const cursor = answer.response.headers.get("atoll-cursor");
        if (cursor)
            query.since = cursor;
        // A subscription's cursor replaces the session, which would wait for the writes of a failed region.
        call = { ...call, omitsSession: isSubscription };
        const body = { isWhole: false };
        for await (const line of lines(answer.response, body, isSubscription ? SUBSCRIPTION_SILENCE_MS : SILENCE_MS, signal)) {
            const row = JSON.parse(line);
            if (row.cursor)
                query.since = row.cursor;
            yield row;
            if (--limit === 0 || signal?.aborted)
                return;
        }
        if (signal?.aborted || (body.isWhole && !query.follow && !isSubscription))
            return;
        regions.skip(answer.server);
        await new Limits({ signal }).sleep(RECONNECT_MS);
    }
}
/** The lines that are not empty, until the body ends, breaks off or falls silent. */
async function* lines(response, stream, silenceMs, signal) {
    const [reader, decoder] = [response.body.getReader(), new TextDecoder()];
    let [rest, isStopped] = ["", false];
    const stop = () => {
        isStopped = true;
        reader.cancel().catch(() => { });
    };
    signal?.addEventListener("abort", stop);
    try {
        while (!signal?.aborted) {
            const silence = setTimeout(stop, silenceMs);
            const chunk = await reader.read().catch(() => undefined);
            clearTimeout(silence);
            if (!chunk || chunk.done) {
                stream.isWhole = chunk !== undefined && !isStopped && !rest.startsWith("{");
                return;
            }
            const parts = decoder.decode(chunk.value, { stream: true }).split("\n");
            parts[0] = rest + parts[0];
            rest = parts.pop() ?? "";
            yield* parts.filter(Boolean);
        }
    }
    finally {
        signal?.removeEventListener("abort", stop);
        stop();
    }
}
