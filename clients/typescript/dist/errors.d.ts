/**
 * Why a call has failed. A write may have happened after `OutcomeUnknown`, has happened after `WriteConcernTimeout`, and has not
 * after any other reason. `deletePrefix` and `settle` make several writes, so any error can leave them partly done.
 */
export declare class AtollError extends Error {
    /** The store's word, such as `PreconditionFailed`, or the client's own: `Unreachable`, `Cancelled`, `Siblings`. */
    readonly reason: string;
    readonly detail: string;
    /** All that the store said, such as `status` and a batch's `operation`. */
    readonly problem: Record<string, unknown>;
    readonly name = "AtollError";
    constructor(
    /** The store's word, such as `PreconditionFailed`, or the client's own: `Unreachable`, `Cancelled`, `Siblings`. */
    reason: string, detail: string, 
    /** All that the store said, such as `status` and a batch's `operation`. */
    problem?: Record<string, unknown>, cause?: unknown);
}
