/**
 * Why a call has failed. A write may have happened after `OutcomeUnknown`, has happened after `WriteConcernTimeout`, and has not
 * after any other reason. `deletePrefix` and `settle` make several writes, so any error can leave them partly done.
 */
export class AtollError extends Error {
    reason;
    detail;
    problem;
    name = "AtollError";
    constructor(
    /** The store's word, such as `PreconditionFailed`, or the client's own: `Unreachable`, `Cancelled`, `Siblings`. */
    reason, detail, 
    /** All that the store said, such as `status` and a batch's `operation`. */
    problem = {}, cause) {
        super(`${reason}: ${detail}`, { cause });
        this.reason = reason;
        this.detail = detail;
        this.problem = problem;
    }
}
