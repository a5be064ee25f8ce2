// A client for Atoll that keeps a session, retries safely and moves between regions.
export { Client } from "./client.js";
export { AtollError } from "./errors.js";
