export declare class StallTimer {
    #private;
    constructor(ms: number, onStall: () => void);
    /** `fetch` does not report the progress of an upload, so a large one continues for as long as the server responds to probes. */
    start(uploadBytes: number, isAlive: () => Promise<boolean>): void;
    stop(): void;
    text(response: Response): Promise<string>;
    bytes(response: Response): Promise<Uint8Array>;
}
