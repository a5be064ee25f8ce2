// Requests of the inspection API.
import { queryOf } from "./arguments.js";
import { READ } from "./options.js";
export const SEARCH = [...READ, "kind", "state", "key", "search", "detectedFrom", "detectedTo", "order", "since", "limit"];
export const PREVIEW = [...SEARCH, "take", "delete", "field", "ids"];
export async function inspect(regions, route, options) {
    const { detectedFrom, detectedTo, ...query } = queryOf(options);
    if (detectedFrom !== undefined)
        query.from = detectedFrom;
    if (detectedTo !== undefined)
        query.to = detectedTo;
    return JSON.parse((await regions.send({ method: "GET", path: `/v1/inspect/${route}`, options, query })).text);
}
