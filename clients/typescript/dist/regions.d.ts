import { Backoff, type Call, Limits } from "./call.js";
import { AtollError } from "./errors.js";
import { type Server, Servers } from "./servers.js";
export interface Options {
    /** In another region, `wait` (the default) waits until all that this client has seen is there; `continue` goes on with what is there. */
    onMove?: "wait" | "continue";
    /** Another client's session. */
    session?: string;
    /** How long a call tries. Default: 30,000. */
    timeoutMs?: number;
    /** How long after a failure a server is probed. Default: 30,000. */
    returnAfterMs?: number;
    /** In place of the global one, such as with certificates. */
    fetch?: typeof fetch;
    /** A token or a JWT, or a function that gives the present one; with `user`, that user's password. */
    token?: string | (() => string | Promise<string>);
    user?: string;
}
export type Credentials = Pick<Options, "token" | "user">;
/** What all sessions of a client share. */
interface Pool extends Required<Pick<Options, "onMove" | "timeoutMs" | "fetch">> {
    servers: Servers;
    paused: Set<Backoff>;
}
export interface Answer {
    response: Response;
    /** Set instead of `text` if the call reads bytes. */
    bytes?: Uint8Array;
    text: string;
    server: Server;
    refusal?: AtollError;
}
export declare class Regions {
    #private;
    session: string | undefined;
    readonly pool: Pool;
    static of(regions: readonly (string | readonly string[])[], options: Options): Regions;
    private constructor();
    withSession(session: string | null | undefined, credentials: Credentials): Regions;
    /** Retries until there is a response, a permanent error, or no time left. */
    send(call: Call, limits?: Limits): Promise<Answer>;
    /** Makes this session prefer other servers. */
    skip(server: Server): void;
}
export {};
