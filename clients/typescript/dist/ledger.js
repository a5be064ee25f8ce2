// The conflict ledger. Results have the members of the HTTP API.
import { checkNames, encoded, flag, limitOf, queryOf } from "./arguments.js";
import { Limits } from "./call.js";
import { BULK, PAGING, READ } from "./options.js";
import { optional, pages, stream } from "./responses.js";
export async function* conflicts(regions, options) {
    checkNames(options, READ, PAGING, "collection", "kind", "state", "since", "values", "follow");
    const { page, limit, values, ...filter } = options;
    const query = queryOf({ ...filter, limit: page });
    if (!flag("values", values ?? true))
        query.values = "false";
    const call = { method: "GET", path: "/v1/conflicts", options, query };
    let remaining = limitOf(limit);
    if (remaining === 0)
        return;
    if (query.follow)
        return yield* stream(regions, call, remaining);
    const cancellation = new Limits({ signal: options.signal });
    for await (const body of pages(regions, call, "since")) {
        for (const row of body.conflicts) {
            cancellation.check();
            yield row;
            if (--remaining === 0)
                return;
        }
    }
}
export async function lookUp(regions, path, options) {
    checkNames(options, READ);
    const answer = await optional(regions, { method: "GET", path, options });
    return answer && JSON.parse(answer.text);
}
export async function settle(regions, collection, options) {
    checkNames(options, BULK, "take", "value", "delete", "kind", "field", "places", "since", "page", "dryRun");
    const { take, value, kind, field, places, since, page } = options;
    if ("places" in options && !Array.isArray(places))
        throw new TypeError("places must be an array: omit it to resolve all conflicts of the collection");
    const [limits, dryRun] = [new Limits(options), flag("dryRun", options.dryRun)];
    const request = { collection, take, value, delete: flag("delete", options.delete), kind, field, places, since, limit: page, dryRun };
    const total = { settled: 0, places: [], skipped: [] };
    do {
        const call = { method: "POST", path: "/v1/conflicts/settle", options, body: encoded(request), writes: !dryRun, repeat: "never" };
        const body = JSON.parse((await regions.send(call, limits)).text);
        total.settled += body.settled;
        total.places.push(...body.places);
        total.skipped.push(...body.skipped);
        request.since = body.next;
    } while (request.since);
    return total;
}
