// A client from the files of a Service Binding. For Node.js only, so it is imported as "atoll-client/binding".
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { env } from "node:process";
import { Client } from "./client.js";
/**
 * Of the binding in `$SERVICE_BINDING_ROOT`; where there are several, of the one with this name or user. Node.js trusts the
 * store's CA when `NODE_EXTRA_CA_CERTS` names the binding's `ca.crt`.
 */
export function bound(name, options = {}) {
    const root = env.SERVICE_BINDING_ROOT;
    if (!root)
        throw new TypeError("SERVICE_BINDING_ROOT is not set: set it to the directory that contains the service bindings");
    const text = (binding, file) => (existsSync(join(root, binding, file)) ? readFileSync(join(root, binding, file), "utf8").trim() : "");
    const ours = readdirSync(root).filter((binding) => text(binding, "type") === "atoll");
    const isOfUser = (user) => name === undefined || name === user || name === user.replace(/^.*?\./, "");
    const [binding, other] = name !== undefined && ours.includes(name) ? [name] : ours.filter((one) => isOfUser(text(one, "username")));
    if (!binding || other)
        throw new TypeError(`cannot select an atoll service binding in ${root}: pass a name from ${JSON.stringify(ours)}`);
    // The token is read each time, since its file changes when it does.
    return new Client((text(binding, "endpoints") || text(binding, "uri")).split(","), { token: () => text(binding, "password"), ...options });
}
