// Sessions are merged and never replaced, because answers to concurrent requests come in any order.
//
// A token is: version 1, kind and store (10 bytes), a count (1), so many pairs of replica and sequence (8 each), and a CRC32C.
import { fromBase64 } from "./shapes.js";
const HEAD_BYTES = 10;
const PAIR_BYTES = 16;
/** A token that covers both; `fresh` if either is of another store or version. */
export function merged(known, fresh) {
    if (known === undefined || known === fresh)
        return fresh;
    const [one, other] = [read(known), read(fresh)];
    if (!one || !other || one.head.join() !== other.head.join())
        return fresh;
    for (const [replica, sequence] of other.sequences) {
        if (sequence > (one.sequences.get(replica) ?? 0n))
            one.sequences.set(replica, sequence);
    }
    return one.sequences.size > 255 ? fresh : write(one);
}
function read(token) {
    if (!/^[\w-]+$/.test(token) || token.length % 4 === 1)
        return undefined;
    const bytes = fromBase64(token.replaceAll("-", "+").replaceAll("_", "/"));
    const end = HEAD_BYTES + 1 + PAIR_BYTES * (bytes[HEAD_BYTES] ?? 0);
    if (bytes[0] !== 1 || bytes.length !== end + 4)
        return undefined;
    const [view, sequences] = [new DataView(bytes.buffer), new Map()];
    for (let at = HEAD_BYTES + 1; at < end; at += PAIR_BYTES)
        sequences.set(view.getBigUint64(at), view.getBigUint64(at + 8));
    return { head: bytes.subarray(0, HEAD_BYTES), sequences };
}
function write({ head, sequences }) {
    const bytes = new Uint8Array(HEAD_BYTES + 1 + PAIR_BYTES * sequences.size + 4);
    const view = new DataView(bytes.buffer);
    bytes.set([...head, sequences.size]);
    let at = HEAD_BYTES + 1;
    for (const [replica, sequence] of sequences) {
        view.setBigUint64(at, replica);
        view.setBigUint64(at + 8, sequence);
        at += PAIR_BYTES;
    }
    view.setUint32(at, crc32c(bytes.subarray(0, at)));
    return btoa(String.fromCharCode(...bytes)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
function crc32c(bytes) {
    let crc = ~0;
    for (const byte of bytes) {
        crc ^= byte;
        for (let bit = 0; bit < 8; bit++)
            crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
    }
    return ~crc >>> 0;
}
