import { Client } from "./client.js";
import type { Options } from "./regions.js";
/**
 * Of the binding in `$SERVICE_BINDING_ROOT`; where there are several, of the one with this name or user. Node.js trusts the
 * store's CA when `NODE_EXTRA_CA_CERTS` names the binding's `ca.crt`.
 */
export declare function bound(name?: string, options?: Options): Client;
