// Compares the requests that an SDK made with the OpenAPI document.

const TAGS = ["data", "conflicts", "inspect"];
/** These describe nodes and users, or serve only the console. */
const NOT_DATA = ["inspectNodes", "listPendingRemovals", "diffTexts"];
/** The SDKs read the feed as NDJSON, not as server-sent events. `validate` serves only the CLI. */
const EXEMPT = ["header last-event-id", "settleConflicts.validate"];
/** The bodies that an SDK builds. Values and `/ops` bodies are passed through. */
const BODIES = {
  batch: ["BatchOperation", (body) => body.operations],
  readKeys: ["ReadRequest", (body) => [body]],
  settleConflicts: ["SettleRequest", (body) => [body]],
};

/**
 * Lists the data operations, query parameters and body members that no successful request used. A header counts on any route.
 * @param {{ paths: object, components: object }} document
 * @param {{ method: string, url: string, headers: object, body: string, status?: number }[]} requests
 * @returns {string[]}
 */
export function uncovered({ paths, components }, requests) {
  const [required, used] = [new Set(), new Set(EXEMPT)];
  for (const [path, item] of Object.entries(paths)) {
    const pattern = new RegExp(`^${path.replaceAll(/\{\w+\}/g, "[^/?]+")}(\\?|$)`);
    for (const [method, { operationId: id, tags, parameters = [] }] of Object.entries(item)) {
      if (!tags?.some((tag) => TAGS.includes(tag)) || NOT_DATA.includes(id)) continue;
      const [schema, objectsOf] = BODIES[id] ?? [];
      required.add(id);
      for (const parameter of parameters) {
        const { name, in: place } = parameter.$ref ? components.parameters[parameter.$ref.split("/").at(-1)] : parameter;
        if (place !== "path") required.add(place === "header" ? `header ${name.toLowerCase()}` : `${id}?${name}`);
      }
      for (const name of schema ? Object.keys(components.schemas[schema].properties) : []) required.add(`${id}.${name}`);

      for (const { url, headers, body } of requests.filter((one) => one.status <= 300 && one.method === method.toUpperCase() && pattern.test(one.url))) {
        used.add(id);
        for (const name of Object.keys(headers)) used.add(`header ${name}`);
        for (const name of new URLSearchParams(url.split("?")[1]).keys()) used.add(`${id}?${name}`);
        for (const name of objectsOf?.(JSON.parse(body)).flatMap(Object.keys) ?? []) used.add(`${id}.${name}`);
      }
    }
  }
  return [...required].filter((name) => !used.has(name));
}
