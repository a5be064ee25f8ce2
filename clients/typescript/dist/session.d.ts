/** A token that covers both; `fresh` if either is of another store or version. */
export declare function merged(known: string | undefined, fresh: string): string;
